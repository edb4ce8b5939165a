package setup

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func TestARenewedNodeKeepsTheNamesOfItsCertificate(t *testing.T) {
	dir := t.TempDir()
	server := ca.KeyPairAt(filepath.Join(dir, "n1", "server"))
	node := func(more ...string) string {
		return program.Messages(t, append([]string{"pki", "node", "--dir", dir, "--id", "n1"}, more...)...)
	}
	program.MustRun(t, "pki", "init", "--dir", dir)
	told := node("--name", "host1,lb.example.org,10.0.0.9", "--days", "90")
	assert.Contains(t, told, "server.crt is valid for localhost, host1, lb.example.org, 127.0.0.1, ::1, 10.0.0.9\n")
	assert.NotContains(t, told, "kept")
	before, err := os.ReadFile(server.Key)
	require.NoError(t, err)

	told = node("--name", "host1,new.example.org", "--force")
	assert.Contains(t, told, "kept the names of the previous certificate: lb.example.org, 10.0.0.9 (use --keep-names=false to drop them)\n")
	cert, err := ca.ReadCertificate(server.Cert)
	require.NoError(t, err)
	for _, name := range []string{"host1", "new.example.org", "lb.example.org", "10.0.0.9", "localhost"} {
		assert.NoError(t, cert.VerifyHostname(name))
	}
	assert.WithinDuration(t, time.Now().Add(90*ca.Day), cert.NotAfter, time.Hour, "as many days as before")
	after, err := os.ReadFile(server.Key)
	require.NoError(t, err)
	assert.NotEqual(t, before, after)

	node("--force", "--days", "30")
	cert, err = ca.ReadCertificate(server.Cert)
	require.NoError(t, err)
	assert.Equal(t, []string{"localhost", "host1", "new.example.org", "lb.example.org"}, cert.DNSNames)
	assert.WithinDuration(t, time.Now().Add(30*ca.Day), cert.NotAfter, time.Hour)

	whole, err := os.ReadFile(server.Cert)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(server.Cert, append(before, whole...), 0o600)) // key and certificate in one file
	assert.Contains(t, node("--force"), "new.example.org")
	require.NoError(t, os.WriteFile(server.Cert, []byte("damaged"), 0o600))
	assert.Contains(t, node("--force", "--name", "host1"), server.Cert+" contains no certificate")

	node("--force", "--keep-names=false", "--name", "host2")
	cert, err = ca.ReadCertificate(server.Cert)
	require.NoError(t, err)
	assert.Equal(t, []string{"localhost", "host2"}, cert.DNSNames)
	_, err = program.Run(t, "pki", "node", "--dir", dir, "--id", "n1", "--force", "--keep-names=false")
	assert.ErrorContains(t, err, "--name is required")
}

func TestARenewedUserKeepsItsGroupsUnlessOthersAreGiven(t *testing.T) {
	dir := t.TempDir()
	base := filepath.Join(dir, "users", "alice")
	groups := func() []string {
		cert, err := ca.ReadCertificate(base + ".crt")
		require.NoError(t, err)
		return cert.Subject.Organization
	}
	alice := []string{"pki", "user", "--dir", dir, "--user", "alice"}
	program.MustRun(t, "pki", "init", "--dir", dir)
	program.MustRun(t, append(alice, "--group", "ops", "--group", "dev")...)
	assert.Contains(t, program.Messages(t, append(alice, "--force")...), "dev, ops")
	assert.Equal(t, []string{"dev", "ops"}, groups())
	program.MustRun(t, append(alice, "--force", "--group", "dev")...)
	assert.Equal(t, []string{"dev"}, groups(), "rights that were taken back do not return")
	program.MustRun(t, "pki", "user", "--dir", dir, "--user", "bob", "--out", base, "--force")
	assert.Empty(t, groups(), "another user's groups")

	program.MustRun(t, append(alice, "--force", "--group", "system:masters")...)
	program.MustRun(t, "pki", "init", "--dir", dir, "--force")
	_, err := program.Run(t, append(alice, "--force")...)
	assert.ErrorContains(t, err, "another CA")
}

func TestARenewedKubeconfigKeepsItsServersAndGroups(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "kubeconfig")
	program.MustRun(t, "pki", "init", "--dir", dir)
	alice := []string{"kubeconfig", "--dir", dir, "--user", "alice", "--out", file}
	program.MustRun(t, append(alice, "--group", "ops", "--server", "https://a,https://b")...)
	before, err := clientcmd.LoadFromFile(file)
	require.NoError(t, err)
	program.MustRun(t, append(alice, "--force")...)
	after, err := clientcmd.LoadFromFile(file)
	require.NoError(t, err)
	assert.Equal(t, before.Contexts, after.Contexts)
	assert.Equal(t, before.CurrentContext, after.CurrentContext)
	assert.Equal(t, "https://b", after.Clusters[after.Contexts["node-2"].Cluster].Server)
	assert.NotEqual(t, before.AuthInfos, after.AuthInfos)

	where, err := program.Run(t, append(alice, "--force", "--server", "https://c")...)
	require.NoError(t, err)
	assert.Equal(t, file+"\n", where)
	after, err = clientcmd.LoadFromFile(file)
	require.NoError(t, err)
	assert.Len(t, after.Contexts, 1)
}

func TestReplacedFilesKeepOwnerModeAndLinks(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	program.MustRun(t, "pki", "node", "--dir", dir, "--id", "n1", "--name", "host1")
	key := filepath.Join(dir, "n1", "server.key")
	elsewhere := filepath.Join(dir, "elsewhere.key")
	require.NoError(t, os.Rename(key, elsewhere))
	require.NoError(t, os.Symlink(elsewhere, key))
	require.NoError(t, os.Chmod(elsewhere, 0o640))
	root := os.Geteuid() == 0
	if root {
		require.NoError(t, os.Chown(elsewhere, 1234, 1235))
	}
	program.MustRun(t, "pki", "node", "--dir", dir, "--id", "n1", "--force")
	link, err := os.Lstat(key)
	require.NoError(t, err)
	assert.Equal(t, fs.ModeSymlink, link.Mode().Type())
	info, err := os.Stat(key)
	require.NoError(t, err)
	assert.Equal(t, fs.FileMode(0o640), info.Mode())
	if root {
		assert.EqualValues(t, 1234, info.Sys().(*syscall.Stat_t).Uid)
		assert.EqualValues(t, 1235, info.Sys().(*syscall.Stat_t).Gid)
	}
	load(t, ca.KeyPairAt(filepath.Join(dir, "n1", "server")))
}

func TestDevKeepsTheNamesOfItsServers(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	_, err := Make(dir, []string{"node-1"}, now)
	require.NoError(t, err)
	program.MustRun(t, "pki", "node", "--dir", dir, "--id", "node-1", "--name", "host1", "--force")
	for _, at := range []time.Time{now, now.Add(certificateLifetime - ca.Day)} {
		pki, err := Make(dir, []string{"node-1"}, at)
		require.NoError(t, err)
		cert, err := ca.ReadCertificate(pki.Nodes["node-1"].Server.Cert)
		require.NoError(t, err)
		assert.Equal(t, []string{"localhost", "host1"}, cert.DNSNames)
	}
}

func TestANameIsInACertificateOnce(t *testing.T) {
	server, _, err := ca.NodeTemplates("n1", []string{"localhost", "127.0.0.1", "host1", "host1"}, nil)
	require.NoError(t, err)
	assert.Equal(t, []string{"localhost", "host1"}, server.DNSNames)
	assert.Len(t, server.IPAddresses, 2)
}

func TestRenewalDoesNotChangeAKubeconfigUnderItsReader(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	before := fileData(t, adminFile)
	reader, err := os.Open(adminFile)
	require.NoError(t, err)
	defer reader.Close()
	assert.Contains(t, program.Messages(t, "kubeconfig", "--user", "admin", "--force"), "expires on")
	read, err := io.ReadAll(reader)
	require.NoError(t, err)
	assert.Equal(t, before, read)
	assert.NotEqual(t, before, fileData(t, adminFile))
}
