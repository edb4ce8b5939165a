package staticpod

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// ManifestFile is where the documentation puts the manifest.
const ManifestFile = "/etc/kubernetes/manifests/leasehold.yaml"

// Local is what commands need to reach the static Pod on their own host.
type Local struct {
	DataDir       string
	CA, Cert, Key string // files that Leasehold and etcd both accept
	Hosts         []string
	EtcdEndpoints []string
	EtcdPrefix    string
}

// Find returns the Pod in which this process runs, or else that of ManifestFile. It returns nil if there is none.
func Find() *Local {
	if local := fromVariables(os.Getenv); local != nil {
		return local
	}
	return fromManifest(ManifestFile)
}

func fromManifest(file string) *Local {
	var pod corev1.Pod
	if data, err := smallfile.Read(file); err != nil || yaml.Unmarshal(data, &pod) != nil || len(pod.Spec.Containers) == 0 {
		return nil
	}
	variables := make(map[string]string)
	for _, variable := range pod.Spec.Containers[0].Env {
		variables[variable.Name] = variable.Value
	}
	return fromVariables(func(name string) string { return variables[name] })
}

func fromVariables(lookup func(string) string) *Local {
	value := func(flag string) string { return lookup(setting.Variable(flag)) }
	list := func(flag string) []string { return strings.Fields(strings.ReplaceAll(value(flag), ",", " ")) }
	local := &Local{
		DataDir: value("data-dir"), CA: value("peer-ca-file"), Cert: value("peer-cert-file"), Key: value("peer-key-file"),
		EtcdEndpoints: list("move-etcd-endpoints"), EtcdPrefix: value("etcd-prefix"),
	}
	if value("shared-ca") != "true" || local.CA == "" || local.Cert == "" || local.Key == "" {
		return nil
	}
	for _, peer := range list("join") {
		if host, _, err := net.SplitHostPort(peer); err == nil {
			local.Hosts = append(local.Hosts, host)
		}
	}
	return local
}

// KubernetesCA returns the file of the CA that signs kube-apiserver's serving certificate.
func (l *Local) KubernetesCA() string { return filepath.Join(l.CA, "../../ca.crt") }

// Kubeconfig returns a kubeconfig for the local node, as node-1, and for the other hosts.
func (l *Local) Kubeconfig() api.Config {
	config := api.NewConfig()
	config.CurrentContext = "node-1"
	config.AuthInfos["host"] = &api.AuthInfo{ClientCertificate: l.Cert, ClientKey: l.Key}
	for i, host := range append([]string{"127.0.0.1"}, l.Hosts...) {
		name := fmt.Sprint("node-", i+1)
		// Each of kubeadm's peer certificates names localhost, but not every name of its host.
		config.Clusters[name] = &api.Cluster{Server: "https://" + net.JoinHostPort(host, apiPort), CertificateAuthority: l.CA, TLSServerName: "localhost"}
		config.Contexts[name] = &api.Context{Cluster: name, AuthInfo: "host", LocationOfOrigin: ManifestFile}
	}
	return *config
}
