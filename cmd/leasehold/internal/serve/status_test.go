package serve

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

func TestStatusAndCheckReportTheAPICertificateOnTheEtcdPort(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	program.MustRun(t, "pki", "init", "--dir", filepath.Join(dir, "etcd"))
	program.MustRun(t, "pki", "node", "--dir", dir, "--id", "node-1", "--name", "host1")
	at := func(name string) string { return filepath.Join(dir, "node-1", name) }
	config := Config{ID: "node-1", TLSCertFile: at("server.crt"), TLSKeyFile: at("server.key"), ClientCAFile: at("ca.crt"), TLSMinVersion: "VersionTLS13",
		PeerCertFile: at("peer.crt"), PeerKeyFile: at("peer.key"), PeerCAFile: at("peer-ca.crt"),
		Etcd: EtcdConfig{CertFile: at("server.crt"), KeyFile: at("server.key"), ClientCAFile: filepath.Join(dir, "etcd", "ca.crt")}}
	keeper, who, err := loadReloadableFiles(config, hclog.NewNullLogger())
	require.NoError(t, err)
	self := newStatusReporter(config, keeper, who)
	self.node.Store(clustertest.New(t, 1, clustertest.Options{Memory: true}).Node(1))
	status, err := self.status()
	require.NoError(t, err)
	require.Len(t, status.CertificateProblems, 1)
	assert.Equal(t, "etcd", status.CertificateProblems[0].Name)

	var report strings.Builder
	_ = checkStart(pflag.NewFlagSet("", pflag.ContinueOnError), &config, &report) // the configuration is incomplete
	assert.Contains(t, report.String(), "warning: "+status.CertificateProblems[0].Reason)
}

// With a digest of a token file, a user who may read the status could find short tokens by trying.
func TestReadersOfTheStatusGetNoDigests(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	program.MustRun(t, "pki", "node", "--dir", dir, "--id", "node-1", "--name", "host1")
	at := func(name string) string { return filepath.Join(dir, "node-1", name) }
	config := Config{ID: "node-1", TLSCertFile: at("server.crt"), TLSKeyFile: at("server.key"), ClientCAFile: at("ca.crt"), TLSMinVersion: "VersionTLS13",
		PeerCertFile: at("peer.crt"), PeerKeyFile: at("peer.key"), PeerCAFile: at("peer-ca.crt"), TokenAuthFile: at("tokens.csv")}
	require.NoError(t, os.WriteFile(config.TokenAuthFile, []byte("1234,alice,1\n"), 0o600))
	keeper, err := openTrust(config, hclog.NewNullLogger())
	require.NoError(t, err)
	who, err := loadAccessControl(config, hclog.NewNullLogger())
	require.NoError(t, err)
	self := newStatusReporter(config, keeper, who)
	_, err = self.status()
	require.ErrorIs(t, err, errOpening)
	c := clustertest.New(t, 1, clustertest.Options{Memory: true})
	c.WaitReady()
	self.node.Store(c.Node(1))

	// Another member differs in every file.
	theirs, err := json.Marshal(nodeSettings{Digest: map[string]string{"token-auth-file": "aa", "client-ca-file": "bb"}})
	require.NoError(t, err)
	self.peerSettings.compare(self.settings(), map[string]cluster.Answer{"n2": {Body: theirs}})
	status, err := self.status()
	require.NoError(t, err)
	told, err := json.Marshal(status)
	require.NoError(t, err)
	assert.Len(t, status.Certificates, 4)
	digests := self.settings().Digest
	assert.Len(t, digests, 2)
	for _, digest := range digests {
		assert.Len(t, digest, 64)
		assert.NotContains(t, string(told), digest)
	}
	told, err = self.handlePeerQuery(t.Context(), queryStatus)
	require.NoError(t, err)
	assert.NotContains(t, string(told), digests["token-auth-file"])
}
