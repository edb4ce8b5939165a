package kubeconfig

import (
	"fmt"

	"k8s.io/client-go/tools/clientcmd/api"
)

// CredentialsAt returns a context that has the user and the proxy of the current one, but another server and other CAs, in PEM.
func (c *Config) CredentialsAt(server Server, cas []byte) (Context, error) {
	current := c.merged.Contexts[c.merged.CurrentContext]
	if current == nil || c.merged.Clusters[current.Cluster] == nil {
		return Context{}, fmt.Errorf("%s has no current context with a cluster", c.source)
	}
	cluster := &api.Cluster{Server: server.URL, CertificateAuthorityData: cas, ProxyURL: c.merged.Clusters[current.Cluster].ProxyURL}
	return New(api.Config{
		Contexts:  map[string]*api.Context{server.Name: {Cluster: server.Name, AuthInfo: current.AuthInfo, LocationOfOrigin: c.source}},
		Clusters:  map[string]*api.Cluster{server.Name: cluster},
		AuthInfos: c.merged.AuthInfos,
	}, c.source).Context(server.Name)
}
