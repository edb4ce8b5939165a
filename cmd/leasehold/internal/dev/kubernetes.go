package dev

import (
	"path/filepath"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/kubernetes"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// What --kubernetes adds to the cluster's directory.
const (
	apiServerDir        = "kube-apiserver"
	apiServerFlagsFile  = "kube-apiserver.flags"
	apiServerKubeconfig = "kube-apiserver.kubeconfig"
	aggregatedFile      = "aggregated.yaml"
)

// apiServerPort is the default of kube-apiserver's --secure-port.
const apiServerPort = 6443

// prepareKubernetes writes the files for a kube-apiserver on this machine. The paths in them are absolute.
func (l Layout) prepareKubernetes(now time.Time) (err error) {
	if l.Dir, err = filepath.Abs(l.Dir); err != nil {
		return err
	}
	authority := ca.KeyPairAt(l.Path("ca"))
	if err := l.apiServerFiles().Make(authority, now); err != nil {
		return err
	}
	aggregated := kubernetes.DefaultAPI()
	aggregated.Addresses, aggregated.CAFile = []string{l.balancer()}, authority.Cert
	manifests, err := aggregated.Manifests()
	if err != nil {
		return err
	}
	if err := durable.WriteSecret(l.Path(aggregatedFile), manifests); err != nil {
		return err
	}
	if err := l.writeAPIServerKubeconfig(authority.Cert); err != nil {
		return err
	}
	return durable.WriteSecret(l.Path(apiServerFlagsFile), []byte(strings.Join(l.apiServerFlags(authority.Cert), "\n")+"\n"))
}

func (l Layout) apiServerFiles() setup.APIServerFiles {
	return setup.APIServerFilesAt(l.Path(apiServerDir))
}

// apiServerFlags returns all that a kube-apiserver needs but --etcd-servers. They leave room for the user's flags:
// --cert-dir yields to --tls-cert-file, and since kube-apiserver refuses a repeated issuer or authorization mode, the
// issuer is unusual and no mode is set.
func (l Layout) apiServerFlags(caFile string) []string {
	servers, files := "https://"+l.etcdBalancer(), l.apiServerFiles()
	return []string{
		"--etcd-servers-overrides=coordination.k8s.io/leases#" + servers + ",coordination.k8s.io/leasecandidates#" + servers,
		"--etcd-cafile=" + caFile,
		"--etcd-certfile=" + files.EtcdClient.Cert,
		"--etcd-keyfile=" + files.EtcdClient.Key,
		"--proxy-client-cert-file=" + files.ProxyClient.Cert,
		"--proxy-client-key-file=" + files.ProxyClient.Key,
		"--requestheader-client-ca-file=" + files.ProxyCA.Cert,
		"--requestheader-allowed-names=" + setup.ProxyClientName,
		"--requestheader-username-headers=X-Remote-User",
		"--requestheader-group-headers=X-Remote-Group",
		"--requestheader-extra-headers-prefix=X-Remote-Extra-",
		"--bind-address=127.0.0.1",
		"--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", // the others refuse a loopback address
		"--cert-dir=" + l.Path(apiServerDir),
		"--client-ca-file=" + caFile,
		"--service-account-issuer=https://dev.leasehold.invalid",
		"--service-account-key-file=" + files.ServiceAccountKey,
		"--service-account-signing-key-file=" + files.ServiceAccountKey,
	}
}

// writeAPIServerKubeconfig uses the administrator's certificate, which leaves --token-auth-file to the user.
func (l Layout) writeAPIServerKubeconfig(caFile string) error {
	const name = "kube-apiserver"
	admin := ca.KeyPairAt(l.Path("admin"))
	data, err := clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{name: {Server: "https://" + Loopback(apiServerPort), CertificateAuthority: caFile}},
		AuthInfos:      map[string]*api.AuthInfo{"admin": {ClientCertificate: admin.Cert, ClientKey: admin.Key}},
		Contexts:       map[string]*api.Context{name: {Cluster: name, AuthInfo: "admin"}},
		CurrentContext: name,
	})
	if err != nil {
		return err
	}
	return durable.WriteSecret(l.Path(apiServerKubeconfig), data)
}

// kubernetesServeFlags make node k accept that kube-apiserver as a client of etcd and as a proxy.
func (l Layout) kubernetesServeFlags(k int, certs setup.Files) []string {
	server := certs.Nodes[l.ID(k)].Server
	return []string{
		"--etcd-listen", l.etcd(k),
		"--etcd-cert-file", server.Cert,
		"--etcd-key-file", server.Key,
		"--etcd-client-ca-file", l.apiServerFiles().EtcdCA.Cert,
		"--etcd-client-names", setup.EtcdClientName,
		"--requestheader-client-ca-file", l.apiServerFiles().ProxyCA.Cert,
		"--requestheader-allowed-names", setup.ProxyClientName,
	}
}

func (d *devCluster) sayKubernetesSteps() {
	kubectl := "kubectl --kubeconfig " + d.layout.shellPath(apiServerKubeconfig)
	d.say("start your own etcd, then run: kube-apiserver $(cat %s) --etcd-servers=http://127.0.0.1:2379", d.layout.shellPath(apiServerFlagsFile))
	d.say("query that kube-apiserver with: %s get leases --all-namespaces", kubectl)
	d.say("to register Leasehold as an aggregated API: %s apply -f %s", kubectl, d.layout.shellPath(aggregatedFile))
}
