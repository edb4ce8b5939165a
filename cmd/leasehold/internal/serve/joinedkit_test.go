package serve

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// joined is a node with an etcd port and a front proxy. Its authorities are "ca", "peer-ca", "etcd-ca" and "proxy-ca".
type joined struct {
	Config
	t   *testing.T
	log stopLog
}

func newJoined(t *testing.T) *joined {
	j := &joined{Config: alone(t), t: t}
	j.Etcd = EtcdConfig{
		Listen: "127.0.0.1:0", CertFile: j.TLSCertFile, KeyFile: j.TLSKeyFile,
		ClientCAFile: j.newAuthority("etcd-ca"), ClientNames: []string{"apiserver"},
	}
	j.RequestHeader.ClientCAFile, j.RequestHeader.Names = j.newAuthority("proxy-ca"), []string{"proxy"}
	return j
}

func (j *joined) path(name string) string { return filepath.Join(filepath.Dir(j.DataDir), name) }

func (j *joined) write(name string, data []byte) string {
	require.NoError(j.t, os.WriteFile(j.path(name), data, 0o600))
	return j.path(name)
}

func (j *joined) newAuthority(name string) (file string) {
	cert, key, err := ca.NewAuthority(name, 100, time.Now())
	require.NoError(j.t, err)
	j.write(name+".key", key)
	return j.write(name+".crt", cert)
}

// start runs the node until the test ends.
func (j *joined) start() {
	require.NoError(j.t, j.Validate())
	serving, ended := make(chan struct{}), make(chan error, 1)
	j.log.serving = func() { close(serving) }
	go func() { ended <- serve(j.t.Context(), j.Config, nil, nil, j.log.logger()) }()
	select {
	case <-serving:
		j.t.Cleanup(func() { require.NoError(j.t, <-ended) })
	case err := <-ended:
		j.t.Fatal(err)
	}
}

// address returns where the port of a flag listens.
func (j *joined) address(flag string) string {
	return regexp.MustCompile(`listening: flag=--` + flag + ` address="?([0-9.:]+)`).FindStringSubmatch(j.log.String())[1]
}

// client returns a client with a certificate that it always sends, or with none if authority is "".
func (j *joined) client(authority, name string, groups ...string) *tls.Config {
	roots, err := certfile.ReadAuthorities(j.path("ca.crt"))
	require.NoError(j.t, err)
	config := &tls.Config{RootCAs: roots.Pool()}
	if authority == "" {
		return config
	}
	signer, err := ca.OpenAuthority(ca.KeyPairAt(j.path(authority)))
	require.NoError(j.t, err)
	cert, key, err := signer.Issue(x509.Certificate{
		Subject: pkix.Name{CommonName: name, Organization: groups}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, 1, time.Now())
	require.NoError(j.t, err)
	pair, err := tls.X509KeyPair(cert, key)
	require.NoError(j.t, err)
	config.Certificates = []tls.Certificate{pair}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config
}

// get sends a request to the API port, with a user and groups in the headers of a front proxy.
func (j *joined) get(client *tls.Config, path, user string, groups ...string) (code int, body string) {
	request, err := http.NewRequest("GET", "https://"+j.address("listen")+path, nil)
	require.NoError(j.t, err)
	request.Header = http.Header{"X-Remote-User": {user}, "X-Remote-Group": groups}
	response, err := (&http.Transport{TLSClientConfig: client, DisableKeepAlives: true}).RoundTrip(request)
	require.NoError(j.t, err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	require.NoError(j.t, err)
	return response.StatusCode, string(data)
}
