package staticpod

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/settings"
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

	file string   // the manifest; "" inside the Pod
	args []string // of its container
}

// Find returns the Pod in which this process runs, or else that of ManifestFile, or nil and no error if there is none. It returns both a
// Pod and an error if an invalid manifest still has the settings: commands can then reach the other hosts.
func Find() (*Local, error) {
	if local, err := fromSettings(func(flag string) string { return os.Getenv(settings.Variable(flag)) }); err == nil {
		return local, nil
	}
	return fromManifest(ManifestFile)
}

func fromSettings(value func(flag string) string) (*Local, error) {
	list := func(flag string) []string { return strings.Fields(strings.ReplaceAll(value(flag), ",", " ")) }
	local := &Local{
		DataDir: value("data-dir"), CA: value("peer-ca-file"), Cert: value("peer-cert-file"), Key: value("peer-key-file"),
		EtcdEndpoints: list("move-etcd-endpoints"), EtcdPrefix: value("etcd-prefix"),
	}
	if !slices.Contains([]string{"true", "t", "1", "yes", "y", "on"}, strings.ToLower(value("shared-ca"))) {
		return nil, fmt.Errorf("%s is not set to true", settings.Variable("shared-ca"))
	}
	for _, flag := range []string{"peer-ca-file", "peer-cert-file", "peer-key-file"} {
		if value(flag) == "" {
			return nil, fmt.Errorf("%s is not set", settings.Variable(flag))
		}
	}
	for _, peer := range list("join") {
		if host, _, err := net.SplitHostPort(peer); err == nil {
			local.Hosts = append(local.Hosts, host)
		}
	}
	return local, nil
}

// KubernetesCA returns the file of the CA that signs kube-apiserver's serving certificate. For nil it is kubeadm's default.
func (l *Local) KubernetesCA() string {
	if l == nil {
		return filepath.Join(Default().CertDir, "ca.crt")
	}
	return filepath.Join(l.CA, "../../ca.crt")
}

// Nodes returns the contexts of Kubeconfig.
func (l *Local) Nodes() ([]kubeconfig.Context, error) {
	nodes, err := kubeconfig.New(l.Kubeconfig(), ManifestFile).NodesOfOneCluster()
	if err != nil { // these errors name the file, and no context
		_, badCA := certfile.ReadAuthorities(l.CA)
		_, _, badPair := certfile.ReadPair(l.Cert, l.Key)
		return nil, l.Explain(cmp.Or(badCA, badPair, err))
	}
	return nodes, nil
}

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

// Help ends the help of a command that connects to Leasehold.
const Help = "\n\nOn a control plane host with the static Pod, no connection flags are needed."
