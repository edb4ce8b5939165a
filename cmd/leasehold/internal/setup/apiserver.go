package setup

import (
	"crypto/x509"
	"path/filepath"
	"time"

	"k8s.io/client-go/util/keyutil"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// The common names of kube-apiserver's client certificates, as kubeadm chooses them.
const (
	EtcdClientName  = ca.EtcdClientName
	ProxyClientName = "front-proxy-client"
)

// APIServerFiles names the PEM files of a kube-apiserver beside a development cluster.
type APIServerFiles struct {
	Server            ca.KeyPair // has the names that kube-apiserver looks for in its --cert-dir
	EtcdCA            ca.KeyPair // signs only EtcdClient, so that no user is a client of the etcd port
	EtcdClient        ca.KeyPair
	ProxyCA           ca.KeyPair // signs only ProxyClient, which may speak for any user
	ProxyClient       ca.KeyPair
	ServiceAccountKey string
}

// APIServerFilesAt returns the paths of these files in dir.
func APIServerFilesAt(dir string) APIServerFiles {
	at := func(name string) ca.KeyPair { return ca.KeyPairAt(filepath.Join(dir, name)) }
	return APIServerFiles{
		Server: at("apiserver"), EtcdCA: at("etcd-client-ca"), EtcdClient: at("etcd-client"),
		ProxyCA: at("front-proxy-ca"), ProxyClient: at("front-proxy-client"),
		ServiceAccountKey: at("service-account").Key,
	}
}

// Make makes, keeps or renews the files as the function Make does. clusterCA signs Server.
func (f APIServerFiles) Make(clusterCA ca.KeyPair, now time.Time) error {
	authority, err := ca.OpenAuthority(clusterCA)
	if err != nil {
		return err
	}
	etcdCA, err := ca.MakeAuthority(f.EtcdCA, "etcd-client-ca", now)
	if err != nil {
		return err
	}
	proxyCA, err := ca.MakeAuthority(f.ProxyCA, "front-proxy-ca", now)
	if err != nil {
		return err
	}
	for _, one := range []struct {
		by       *ca.Authority
		files    ca.KeyPair
		template x509.Certificate
	}{
		{authority, f.Server, ca.ServerTemplate("kube-apiserver")},
		{etcdCA, f.EtcdClient, (&ca.Person{User: EtcdClientName}).Template()},
		{proxyCA, f.ProxyClient, (&ca.Person{User: ProxyClientName}).Template()},
	} {
		if _, err := one.by.KeepOrIssue(one.files, one.template, now); err != nil {
			return err
		}
	}
	_, _, err = keyutil.LoadOrGenerateKeyFile(f.ServiceAccountKey)
	return err
}
