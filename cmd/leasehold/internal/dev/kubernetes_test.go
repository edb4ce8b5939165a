package dev

import (
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/util/keyutil"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

func verify(t *testing.T, cert, key, ca, name string) error {
	pair, _, err := certfile.ReadPair(cert, key)
	require.NoError(t, err)
	roots, err := certfile.ReadAuthorities(ca)
	require.NoError(t, err)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots.Pool(), DNSName: name, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err
}

func TestKubernetesIsAddedToAnExistingDirectory(t *testing.T) {
	l := Layout{Dir: t.TempDir(), BasePort: 20000, Nodes: 2}
	certs, err := l.prepare(time.Now())
	require.NoError(t, err)
	assert.NoFileExists(t, l.Path(apiServerFlagsFile))
	assert.NotContains(t, l.ServeFlags(2, certs, nil), "--etcd-listen")

	l.Kubernetes = true
	certs, err = l.prepare(time.Now())
	require.NoError(t, err)
	assert.FileExists(t, l.Path(aggregatedFile))
	assert.Contains(t, l.ServeFlags(2, certs, nil), "127.0.0.1:20201")
	server := certs.Nodes["node-2"].Server
	assert.NoError(t, verify(t, server.Cert, server.Key, certs.CA.Cert, "leasehold.kube-system.svc"))
	flags, client := l.ServeFlags(2, certs, nil), l.apiServerFiles().EtcdClient
	etcdCA := flags[slices.Index(flags, "--etcd-client-ca-file")+1]
	assert.NoError(t, verify(t, client.Cert, client.Key, etcdCA, ""))
	assert.Error(t, verify(t, certs.Admin.Cert, certs.Admin.Key, etcdCA, ""), "a user is no etcd client")
}

func TestKubernetesFlagsWorkFromAnyDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	l := Layout{Dir: ".", BasePort: 20000, Nodes: 2, Kubernetes: true}
	_, err := l.prepare(time.Now())
	require.NoError(t, err)
	text, err := os.ReadFile(apiServerFlagsFile)
	require.NoError(t, err)
	flags := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		flags[name] = value
	}

	t.Chdir(t.TempDir())
	assert.Contains(t, flags["--etcd-servers-overrides"], "coordination.k8s.io/leases#https://127.0.0.1:20199,")
	proxyCA := flags["--requestheader-client-ca-file"]
	assert.NoError(t, verify(t, flags["--proxy-client-cert-file"], flags["--proxy-client-key-file"], proxyCA, ""))
	assert.Error(t, verify(t, flags["--etcd-certfile"], flags["--etcd-keyfile"], flags["--client-ca-file"], ""), "the etcd client is no user")
	assert.Error(t, verify(t, flags["--etcd-certfile"], flags["--etcd-keyfile"], proxyCA, ""), "the proxy has an authority of its own")
	_, err = keyutil.PublicKeysFromFile(flags["--service-account-key-file"])
	assert.NoError(t, err)
}

func TestTheEtcdBalancerForwardsToEachNodeAndKnowsTheElectionTimeout(t *testing.T) {
	l := Layout{BasePort: 20000, Nodes: 2, Kubernetes: true}
	for _, extra := range []string{"--election-timeout 2s", "--election-timeout=2s"} {
		flags := strings.Join(l.etcdProxyFlags(setup.Files{}, strings.Fields("--log-level debug "+extra+" --prefer-http2")), " ")
		assert.Contains(t, flags, "--backends 127.0.0.1:20000,127.0.0.1:20001 ")
		assert.Contains(t, flags, extra+" --forward-port 20200,20201")
	}
}

func TestKubernetesNeedsRoomForTheEtcdPorts(t *testing.T) {
	assert.NoError(t, Layout{Dir: "d", BasePort: 65333, Nodes: 3, Kubernetes: true}.Validate())
	assert.Error(t, Layout{Dir: "d", BasePort: 65334, Nodes: 3, Kubernetes: true}.Validate())
}
