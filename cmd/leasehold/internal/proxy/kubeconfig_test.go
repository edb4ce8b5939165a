package proxy

import (
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// listing returns a kubeconfig like that of the Helm chart. The user's files do not exist.
func listing(addresses ...string) string {
	clusters := "- {name: cluster, cluster: {server: 'https://127.0.0.1:7493', certificate-authority: ca.crt}}\n"
	contexts := "- {name: cluster, context: {cluster: cluster, user: u}}\n"
	for i, address := range addresses {
		clusters += fmt.Sprintf("- {name: node-%d, cluster: {server: 'https://%s', certificate-authority: ca.crt}}\n", i, address)
		contexts += fmt.Sprintf("- {name: node-%d, context: {cluster: node-%[1]d, user: u}}\n", i)
	}
	return "current-context: cluster\nusers: [{name: u, user: {client-certificate: tls.crt, client-key: tls.key}}]\n" +
		"clusters:\n" + clusters + "contexts:\n" + contexts
}

// mount replaces the files in dir/data by swapping a symbolic link, as the kubelet does, and returns the path of the kubeconfig.
func mount(t *testing.T, dir string, trust *node, content string) string {
	next := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: trust.Certificate().Raw})
	require.NoError(t, os.WriteFile(filepath.Join(next, "ca.crt"), ca, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(next, "kubeconfig"), []byte(content), 0o600))
	require.NoError(t, os.Symlink(next, filepath.Join(dir, "next")))
	require.NoError(t, os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "data")))
	return filepath.Join(dir, "data", "kubeconfig")
}

func TestBackendsFollowTheKubeconfig(t *testing.T) {
	a, b, dir := startNode(t, "a"), startNode(t, "b"), t.TempDir()
	file := &nodeFile{path: mount(t, dir, a, listing(a.address()))}
	config := Config{Timeout: patience, Patience: patience}
	require.NoError(t, file.configure(&config))
	p, err := New(config)
	require.NoError(t, err)
	address := run(t, p)
	change := func(content string) {
		mount(t, dir, a, content)
		file.reload(p)
	}
	conn := connectTo(t, a, address)

	change(listing(a.address(), b.address()))
	require.Eventually(t, func() bool { name, _ := ask(t, a, address); return name == "b" }, patience, time.Millisecond)
	change(listing(a.address(), "no host:1"))
	assert.Len(t, p.backends.all(), 2, "an invalid file changes nothing")
	_, err = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	require.NoError(t, err)
	_, err = conn.Read(make([]byte, 1))
	require.NoError(t, err, "a node that stays keeps its connections")

	change(listing(b.address()))
	_, err = io.Copy(io.Discard, conn)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "a removed node loses its connections")
	for range 3 {
		name, err := ask(t, a, address)
		require.NoError(t, err)
		assert.Equal(t, "b", name)
	}
}

func TestAReloadNeverSwitchesToAnotherCluster(t *testing.T) {
	a, b, dir := startNode(t, "a"), startNode(t, "b"), t.TempDir()
	two := strings.Replace(listing(a.address(), b.address()), "node-1, user: u", "node-1, user: v", 1)
	file, config := &nodeFile{path: mount(t, dir, a, two)}, Config{Timeout: patience, Patience: patience}
	require.NoError(t, file.configure(&config))
	p, err := New(config)
	require.NoError(t, err)
	address := run(t, p)
	for _, content := range []string{strings.Replace(two, "current-context: cluster", "current-context: node-1", 1), listing(b.address())} {
		mount(t, dir, a, content)
		file.reload(p)
		reached, err := ask(t, a, address)
		require.NoError(t, err)
		assert.Equal(t, "a", reached)
	}
}

func TestOnlyTheNodesOfTheCurrentClusterAreBackends(t *testing.T) {
	a, two := startNode(t, "a"), listing("a:1", "b")
	for content, want := range map[string][]string{
		two: {"a:1", "b:443"},
		strings.Replace(two, "127.0.0.1:7493", "a:1", 1):                   {"a:1", "b:443"},
		strings.Replace(two, "node-1, user: u", "node-1, user: v", 1):      {"a:1"},
		strings.Replace(two, "b', certificate-authority: ca.crt", "b'", 1): {"a:1"},
	} {
		nodes, err := readNodes(mount(t, t.TempDir(), a, content), "")
		require.NoError(t, err)
		assert.Equal(t, want, nodes.addresses(), content)
	}
}

func TestAnUnusableKubeconfigStopsTheStart(t *testing.T) {
	a, valid := startNode(t, "a"), listing("a:1")
	for says, given := range map[string][]string{
		"has no current context":      {""},
		"error loading config file":   {"{"},
		"has no node-* contexts":      {listing()},
		`"0" is not a port`:           {listing("a:0")},
		"must start with https://":    {strings.Replace(valid, "https://a", "a", 1)},
		"missing.crt":                 {strings.ReplaceAll(valid, "ca.crt", "missing.crt")},
		"authority-data is required":  {strings.ReplaceAll(valid, "certificate-authority: ca.crt", "insecure-skip-tls-verify: true")},
		"combined with --backends":    {valid, "--backends=a:1"},
		`has no context "other"`:      {valid, "--context=other"},
		"or --ca-file":                {valid, "--ca-file=ca.crt"},
		"--forward-port: specify one": {listing("a:1", "b:1"), "--forward-port=1,2"},
	} {
		command := Command()
		command.SilenceErrors, command.SilenceUsage = true, true
		command.SetArgs(append(given[1:], "--kubeconfig", mount(t, t.TempDir(), a, given[0])))
		assert.ErrorContains(t, command.ExecuteContext(t.Context()), says)
	}
}
