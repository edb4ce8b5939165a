package chart

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

type request struct {
	method, scheme, port, path, body string // port is the name of a port of the container
	header                           http.Header
	tls                              *tls.Config
}

// answers repeats a request until the answer has the status and contains the text.
func (p *pod) answers(t *testing.T, r request, status int, text string) {
	p.await(t, func() error { return p.answersOnce(t, r, status, text) })
}

func (p *pod) answersOnce(t *testing.T, r request, status int, text string) error {
	ports := p.spec.Containers[0].Ports
	i := slices.IndexFunc(ports, func(port corev1.ContainerPort) bool { return port.Name == r.port })
	require.NotEqual(t, -1, i, "no port %s", r.port)
	url := fmt.Sprintf("%s://%s:%d%s", r.scheme, p.address, ports[i].ContainerPort, r.path)
	client := http.Client{Timeout: patience / 4, Transport: &http.Transport{DialContext: p.cluster.hub.dial, TLSClientConfig: r.tls, DisableKeepAlives: true}}
	next, err := http.NewRequest(r.method, url, strings.NewReader(r.body))
	require.NoError(t, err)
	maps.Copy(next.Header, r.header)
	answer, err := client.Do(next)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if answer.StatusCode != status || !strings.Contains(string(body), text) {
		return fmt.Errorf("%s: want %d with %q, got %s: %.500s", url, status, text, answer.Status, body)
	}
	return err
}

// probe waits until a probe gets the status. Like a kubelet, it has no credentials and accepts any certificate.
func (p *pod) probe(t *testing.T, probe *corev1.Probe, status int) {
	get := probe.HTTPGet
	p.answers(t, request{scheme: string(get.Scheme), port: get.Port.String(), path: get.Path, tls: &tls.Config{InsecureSkipVerify: true}}, status, "")
}

// leases returns a request below the Leases of a namespace, from a client of the Service with the certificate in secret.
func leases(t *testing.T, secret files, path string) request {
	return request{
		scheme: "https", port: "https", path: "/apis/coordination.k8s.io/v1/namespaces/default/leases" + path,
		tls: clientTLS(t, name+"."+namespace+".svc", secret), header: http.Header{"Content-Type": {"application/json"}},
	}
}

func clientTLS(t *testing.T, serverName string, secret files) *tls.Config {
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(secret["ca.crt"]))
	return &tls.Config{ServerName: serverName, RootCAs: roots, Certificates: []tls.Certificate{pairIn(t, secret)}}
}
