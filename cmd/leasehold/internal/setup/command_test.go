package setup

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func TestIssuedCertificatesAreGoodForWhatTheyAreMadeFor(t *testing.T) {
	dir := t.TempDir()
	at := func(names ...string) string { return filepath.Join(append([]string{dir}, names...)...) }
	program.MustRun(t, "pki", "init", "--dir", dir)
	printed := program.MustRun(t, "pki", "node", "--dir", dir, "--id", "n1", "--name", "host1", "--name", "10.1.2.3, *.example.com")
	for _, name := range []string{"server.crt", "server.key", "peer.crt", "peer.key", "ca.crt", "peer-ca.crt"} {
		assert.Contains(t, printed, at("n1", name)+"\n")
	}
	program.MustRun(t, "pki", "user", "--dir", dir, "--user", "alice", "--group", "ops", "--group", "system:masters")

	server, peer, alice := ca.KeyPairAt(at("n1", "server")), ca.KeyPairAt(at("n1", "peer")), ca.KeyPairAt(at("users", "alice"))
	for _, name := range []string{"host1", "10.1.2.3", "a.example.com", "localhost", "127.0.0.1"} {
		seen := handshake(t, server, at("ca.crt"), alice, at("ca.crt"), name)
		assert.Equal(t, "alice", seen.Subject.CommonName)
		assert.ElementsMatch(t, []string{"ops", "system:masters"}, seen.Subject.Organization)
	}
	assert.Equal(t, "n1", handshake(t, peer, at("peer-ca.crt"), peer, at("peer-ca.crt"), "n1").Subject.CommonName)
	assert.Error(t, tryHandshake(t, server, at("ca.crt"), alice, at("ca.crt"), "host2"))
	assert.Error(t, tryHandshake(t, server, at("ca.crt"), server, at("ca.crt"), "host1"), "a server's is no client's")
	assert.Error(t, tryHandshake(t, peer, at("peer-ca.crt"), alice, at("peer-ca.crt"), "n1"), "a client's is no peer's")

	modes(t, dir)
}

// modes checks that other users can read certificates and no other files.
func modes(t *testing.T, dir string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		require.NoError(t, err)
		info, err := entry.Info()
		require.NoError(t, err)
		switch {
		case path == dir:
		case entry.IsDir():
			assert.Equal(t, fs.FileMode(0o700), info.Mode().Perm(), path)
		case filepath.Ext(path) == ".crt", entry.Name() == ".gitignore":
			assert.Equal(t, fs.FileMode(0o644), info.Mode(), path)
		default:
			assert.Equal(t, fs.FileMode(0o600), info.Mode(), path)
		}
		return nil
	}))
}

func TestNothingIsOverwrittenUnlessItIsSaid(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	require.NoError(t, os.Remove(filepath.Join(dir, "peer-ca.crt")))
	before, err := os.ReadFile(filepath.Join(dir, "ca.key"))
	require.NoError(t, err)
	_, err = program.Run(t, "pki", "init", "--dir", dir)
	require.ErrorContains(t, err, "ca.key")
	require.ErrorContains(t, err, "--force")
	after, err := os.ReadFile(filepath.Join(dir, "ca.key"))
	require.NoError(t, err)
	assert.Equal(t, before, after)
	assert.NoFileExists(t, filepath.Join(dir, "peer-ca.crt"), "all or nothing")
	program.MustRun(t, "pki", "init", "--dir", dir, "--force")
	after, err = os.ReadFile(filepath.Join(dir, "ca.key"))
	require.NoError(t, err)
	assert.NotEqual(t, before, after)
	modes(t, dir)
}

// ownAuthority writes an authority that pki init did not make: a root with an RSA key and, below it, an intermediate with an Ed25519 key.
func ownAuthority(t *testing.T, dir string) (root string, own ca.KeyPair) {
	rootKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	template := func(name string) *x509.Certificate {
		return &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(30 * ca.Day),
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	}
	rootDER, err := x509.CreateCertificate(rand.Reader, template("root"), template("root"), rootKey.Public(), rootKey)
	require.NoError(t, err)
	rootCert, err := x509.ParseCertificate(rootDER)
	require.NoError(t, err)
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	der, err := x509.CreateCertificate(rand.Reader, template("below"), rootCert, public, rootKey)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	encode := func(kind string, der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}) }
	own, root = ca.KeyPairAt(filepath.Join(dir, "own")), filepath.Join(dir, "root.crt")
	for path, data := range map[string][]byte{
		own.Cert: append(encode("CERTIFICATE", der), encode("CERTIFICATE", rootDER)...), own.Key: encode("PRIVATE KEY", keyDER), root: encode("CERTIFICATE", rootDER),
	} {
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
	return root, own
}

// TestOnesOwnAuthorityCanSign uses clients that trust only the root, so the intermediate must come with each certificate.
func TestOnesOwnAuthorityCanSign(t *testing.T) {
	dir := t.TempDir()
	root, own := ownAuthority(t, dir)
	pki := filepath.Join(dir, "pki")
	flags := []string{"--dir", pki, "--ca-cert", own.Cert, "--ca-key", own.Key}
	program.MustRun(t, append([]string{"pki", "init"}, flags...)...)
	assert.NoFileExists(t, filepath.Join(pki, "ca.key"))
	program.MustRun(t, append([]string{"pki", "node", "--id", "n1", "--name", "host1", "--days", "20"}, flags...)...)
	program.MustRun(t, append([]string{"pki", "user", "--user", "bob", "--days", "20"}, flags...)...)
	handshake(t, ca.KeyPairAt(filepath.Join(pki, "n1", "server")), root, ca.KeyPairAt(filepath.Join(pki, "users", "bob")), root, "host1")
}

func TestWhatCannotBeIssuedIsRefusedByName(t *testing.T) {
	dir := t.TempDir()
	_, own := ownAuthority(t, dir)
	pki := filepath.Join(dir, "pki")
	_, err := program.Run(t, "pki", "user", "--dir", pki, "--user", "alice")
	require.ErrorContains(t, err, "leasehold pki init")
	program.MustRun(t, "pki", "init", "--dir", pki)
	program.MustRun(t, "pki", "user", "--dir", pki, "--user", "carol")
	carol, encrypted := filepath.Join(pki, "users", "carol"), filepath.Join(dir, "encrypted.key")
	require.NoError(t, os.WriteFile(encrypted, []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----\nMIGH\n-----END ENCRYPTED PRIVATE KEY-----\n"), 0o600))
	for want, args := range map[string][]string{
		"--days: 0":                 {"pki", "user", "--user", "alice", "--days", "0"},
		"specify at most 29":        {"pki", "user", "--user", "alice", "--ca-cert", own.Cert, "--ca-key", own.Key},
		"--ca-cert and --ca-key":    {"pki", "user", "--user", "alice", "--ca-cert", own.Cert},
		"--user is required":        {"pki", "user"},
		"--group must not be empty": {"pki", "user", "--user", "alice", "--group", ""},
		"--out is required":         {"pki", "user", "--user", "../alice"},
		"--name is required":        {"pki", "node", "--id", "n1"},
		`--name: "a b"`:             {"pki", "node", "--id", "n1", "--name", "a b"},
		`--id: "../n1"`:             {"pki", "node", "--id", "../n1", "--name", "host1"},
		`--id: ""`:                  {"pki", "node", "--name", "host1"},
		"separate CA for peers":     {"pki", "node", "--id", "n1", "--name", "host1", "--peer-ca-cert", pki + "/ca.crt", "--peer-ca-key", pki + "/ca.key"},
		"not a CA certificate":      {"pki", "user", "--user", "alice", "--ca-cert", carol + ".crt", "--ca-key", carol + ".key"},
		"does not match the key":    {"pki", "user", "--user", "alice", "--ca-cert", own.Cert, "--ca-key", pki + "/ca.key"},
		"is encrypted":              {"pki", "user", "--user", "alice", "--ca-cert", own.Cert, "--ca-key", encrypted},
		"--server is required":      {"kubeconfig", "--user", "alice"},
		"not an https URL":          {"kubeconfig", "--user", "alice", "--server", "http://host1:7443"},
	} {
		before := len(contentsOf(t, dir))
		_, err := program.Run(t, append(args, "--dir", pki)...)
		assert.ErrorContains(t, err, want, "%v", args)
		assert.Len(t, contentsOf(t, dir), before, "%v", args)
	}
}

func contentsOf(t *testing.T, dir string) (paths []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	}))
	return paths
}

func TestKubeconfigHoldsItsCertificate(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	program.MustRun(t, "pki", "node", "--dir", dir, "--id", "n1", "--name", "host1")
	path := filepath.Join(dir, "config")
	program.MustRun(t, "kubeconfig", "--dir", dir, "--user", "alice", "--group", "ops", "--out", path, "--server", "https://host1:7443,https://host2:7443")
	info, err := os.Stat(path)
	require.NoError(t, err)
	assert.Equal(t, fs.FileMode(0o600), info.Mode())
	file, err := kubeconfig.Load(path)
	require.NoError(t, err)
	nodes, err := file.Nodes()
	require.NoError(t, err)
	assert.Len(t, nodes, 2)
	current, err := file.Context("")
	require.NoError(t, err)
	assert.Equal(t, "https://host1:7443", current.URL)
	leaf := current.Certificate()
	assert.Equal(t, "alice", leaf.Subject.CommonName)
	_, err = leaf.Verify(x509.VerifyOptions{Roots: pool(t, filepath.Join(dir, "ca.crt")), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	assert.NoError(t, err)
	_, err = program.Run(t, "kubeconfig", "--dir", dir, "--user", "alice", "--out", path, "--server", "https://host1:7443")
	assert.ErrorContains(t, err, "--force")
}

func TestAnIssuersFileMayHoldItsKeyAndTextBesideItsCertificates(t *testing.T) {
	dir := t.TempDir()
	cert, key, err := ca.NewAuthority("ours", 10, time.Now())
	require.NoError(t, err)
	above, _, err := ca.NewAuthority("above", 10, time.Now())
	require.NoError(t, err)
	path := filepath.Join(dir, "ca.pem")
	combined := "\ufeffBag Attributes\n" + string(key) + string(cert) + string(above)
	require.NoError(t, os.WriteFile(path, []byte(strings.ReplaceAll(combined, "\n", "\r\n")), 0o600))
	opened, err := ca.OpenAuthority(ca.KeyPair{Cert: path, Key: path})
	require.NoError(t, err)
	assert.Equal(t, string(cert)+string(above), string(opened.PEM), "what clients are told to trust has no key in it")
}
