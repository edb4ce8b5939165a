package pki

import (
	"crypto/x509"
	"path/filepath"
	"time"

	"k8s.io/client-go/util/keyutil"
)

// The common names of kube-apiserver's client certificates, as kubeadm chooses them.
const (
	EtcdClientName  = "kube-apiserver-etcd-client"
	ProxyClientName = "front-proxy-client"
)

// APIServerFiles names the PEM files of a kube-apiserver beside a development cluster.
type APIServerFiles struct {
	Server            KeyPair // has the names that kube-apiserver looks for in its --cert-dir
	EtcdCA            KeyPair // signs only EtcdClient, so that no user is a client of the etcd port
	EtcdClient        KeyPair
	ProxyCA           KeyPair // signs only ProxyClient, which may speak for any user
	ProxyClient       KeyPair
	ServiceAccountKey string
}

// APIServerFilesAt returns the paths of these files in dir.
func APIServerFilesAt(dir string) APIServerFiles {
	at := func(name string) KeyPair { return KeyPairAt(filepath.Join(dir, name)) }
	return APIServerFiles{
		Server: at("apiserver"), EtcdCA: at("etcd-client-ca"), EtcdClient: at("etcd-client"),
		ProxyCA: at("front-proxy-ca"), ProxyClient: at("front-proxy-client"),
		ServiceAccountKey: at("service-account").Key,
	}
}

// Make makes, keeps or renews the files as the function Make does. clusterCA signs Server.
func (f APIServerFiles) Make(clusterCA KeyPair, now time.Time) error {
	ca, err := OpenAuthority(clusterCA)
	if err != nil {
		return err
	}
	etcdCA, err := makeAuthority(f.EtcdCA, "etcd-client-ca", now)
	if err != nil {
		return err
	}
	proxyCA, err := makeAuthority(f.ProxyCA, "front-proxy-ca", now)
	if err != nil {
		return err
	}
	for _, one := range []struct {
		by       *Authority
		files    KeyPair
		template x509.Certificate
	}{
		{ca, f.Server, serverTemplate("kube-apiserver")},
		{etcdCA, f.EtcdClient, (&person{user: EtcdClientName}).template()},
		{proxyCA, f.ProxyClient, (&person{user: ProxyClientName}).template()},
	} {
		if _, err := one.by.keepOrIssue(one.files, one.template, now); err != nil {
			return err
		}
	}
	_, _, err = keyutil.LoadOrGenerateKeyFile(f.ServiceAccountKey)
	return err
}
