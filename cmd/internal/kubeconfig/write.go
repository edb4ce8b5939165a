package kubeconfig

import (
	"encoding/pem"
	"errors"

	"k8s.io/client-go/tools/clientcmd/api"
	clientcmd "k8s.io/client-go/tools/clientcmd/api/v1"
	"sigs.k8s.io/yaml"
)

// Server is one server of a file to be written.
type Server struct {
	Name string // of the context, and with a suffix of the cluster entry
	URL  string
}

// Encode returns a kubeconfig with a context for each server, the first one current, all for one user with a token.
func Encode(servers []Server, ca []byte, user, token string) ([]byte, error) {
	return encode("", servers, ca, user, clientcmd.AuthInfo{Token: token})
}

// EncodeCertificate works like Encode, for a user with a client certificate in PEM.
func EncodeCertificate(servers []Server, ca []byte, user string, cert, key []byte) ([]byte, error) {
	return EncodeCertificateIn("", servers, ca, user, cert, key)
}

// EncodeCertificateIn works like EncodeCertificate, and gives each context a namespace.
func EncodeCertificateIn(namespace string, servers []Server, ca []byte, user string, cert, key []byte) ([]byte, error) {
	return encode(namespace, servers, ca, user, clientcmd.AuthInfo{ClientCertificateData: cert, ClientKeyData: key})
}

func encode(namespace string, servers []Server, ca []byte, user string, by clientcmd.AuthInfo) ([]byte, error) {
	if block, _ := pem.Decode(ca); block == nil {
		return nil, errors.New("the CA certificate is not in PEM format")
	}
	clusters := map[string]*api.Cluster{}
	for _, server := range servers {
		clusters[server.Name] = &api.Cluster{Server: server.URL, CertificateAuthorityData: ca}
	}
	suffix := suffixFor(clusters)
	raw := clientcmd.Config{
		APIVersion:     "v1",
		Kind:           "Config",
		CurrentContext: servers[0].Name,
		AuthInfos:      []clientcmd.NamedAuthInfo{{Name: user + suffix, AuthInfo: by}},
	}
	for _, server := range servers {
		raw.Clusters = append(raw.Clusters, clientcmd.NamedCluster{
			Name:    server.Name + suffix,
			Cluster: clientcmd.Cluster{Server: server.URL, CertificateAuthorityData: ca},
		})
		raw.Contexts = append(raw.Contexts, clientcmd.NamedContext{
			Name:    server.Name,
			Context: clientcmd.Context{Cluster: server.Name + suffix, AuthInfo: user + suffix, Namespace: namespace},
		})
	}
	return yaml.Marshal(raw)
}
