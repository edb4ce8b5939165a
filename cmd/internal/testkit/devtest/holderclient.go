package devtest

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"
)

// holderClient is the client of a kubeconfig. It does not use client-go, which the module of the release tests would have to compile.
type holderClient struct {
	http    *http.Client
	servers []string
	token   string
	loaded  []byte // the kubeconfig
}

// kubeconfigEntry is an element of the lists contexts, clusters and users.
type kubeconfigEntry struct {
	Name                   string
	Context, Cluster, User map[string]any
}

// load reads the kubeconfig, and replaces the client if the file has changed.
func (c *holderClient) load(config HolderConfig) error {
	data, err := os.ReadFile(config.Kubeconfig)
	if err != nil || c.http != nil && bytes.Equal(data, c.loaded) {
		return err
	}
	var file struct {
		Current                   string `yaml:"current-context"`
		Contexts, Clusters, Users []kubeconfigEntry
	}
	if err := yaml.Unmarshal(data, &file); err != nil {
		return err
	}
	current := named(file.Contexts, file.Current).Context
	cluster, user := named(file.Clusters, field(current, "cluster")).Cluster, named(file.Users, field(current, "user")).User
	secure := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: field(cluster, "tls-server-name")}
	if !secure.RootCAs.AppendCertsFromPEM(embedded(cluster, "certificate-authority-data")) {
		return fmt.Errorf("%s embeds no CA for its current context", config.Kubeconfig)
	}
	if certificate := embedded(user, "client-certificate-data"); len(certificate) > 0 {
		pair, err := tls.X509KeyPair(certificate, embedded(user, "client-key-data"))
		if err != nil {
			return err
		}
		// Like client-go, it sends the certificate even if the server names other CAs.
		secure.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	servers := []string{config.Server}
	if config.Server == "" {
		servers = nil
		for _, entry := range file.Clusters {
			servers = append(servers, field(entry.Cluster, "server"))
		}
	}
	c.close()
	transport := &http.Transport{TLSClientConfig: secure, ForceAttemptHTTP2: true, DialContext: config.Dial}
	*c = holderClient{&http.Client{Transport: transport, Timeout: 10 * time.Second}, servers, field(user, "token"), data}
	return nil
}

func (c *holderClient) close() {
	if c.http != nil {
		c.http.CloseIdleConnections()
	}
}

func named(entries []kubeconfigEntry, name string) kubeconfigEntry {
	if i := slices.IndexFunc(entries, func(e kubeconfigEntry) bool { return e.Name == name }); i >= 0 {
		return entries[i]
	}
	return kubeconfigEntry{}
}

func field(object map[string]any, key string) string {
	text, _ := object[key].(string)
	return text
}

// embedded returns nil or a part of invalid data, which then fails to parse.
func embedded(object map[string]any, key string) []byte {
	data, _ := base64.StdEncoding.DecodeString(field(object, key))
	return data
}
