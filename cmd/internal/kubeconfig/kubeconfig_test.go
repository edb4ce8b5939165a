package kubeconfig

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// apiServer starts a server that answers each request with its path and credentials. It returns the server's URL and authority.
func apiServer(t *testing.T) (url string, ca []byte) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL.Path, " ", r.Header.Get("Authorization"))
	}))
	t.Cleanup(server.Close)
	return server.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
}

func write(t *testing.T, path, format string, args ...any) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	return path
}

// ask sends a request through a context and returns the answer.
func ask(t *testing.T, context Context) (string, error) {
	t.Helper()
	way, err := context.Transport(&http.Transport{DisableKeepAlives: true})
	require.NoError(t, err)
	response, err := (&http.Client{Transport: way}).Get(context.URL + "/x")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	said, err := io.ReadAll(response.Body)
	return string(said), err
}

// one sends a request through the only node, or the current context, of the kubeconfig that Load returns.
func one(t *testing.T, path string) (string, error) {
	t.Helper()
	config, err := Load(path)
	if err != nil {
		return "", err
	}
	nodes, err := config.Nodes()
	if err != nil {
		return "", err
	}
	require.Len(t, nodes, 1)
	return ask(t, nodes[0])
}

func TestAWrittenFileReachesItsServers(t *testing.T) {
	url, ca := apiServer(t)
	data, err := Encode([]Server{{"cluster", url}, {"node-1", "https://127.0.0.1:2"}, {"node-2", url}}, ca, "admin", "secret")
	require.NoError(t, err)
	config, err := Load(write(t, filepath.Join(t.TempDir(), "config"), "%s", data))
	require.NoError(t, err)
	current, err := config.Context("")
	require.NoError(t, err)
	assert.Equal(t, "cluster", current.Name)
	said, err := ask(t, current)
	require.NoError(t, err)
	assert.Equal(t, "/x Bearer secret", said)
	nodes, err := config.Nodes()
	require.NoError(t, err)
	require.Len(t, nodes, 2)
	assert.Equal(t, "https://127.0.0.1:2", nodes[0].URL)
	_, err = config.Context("elsewhere")
	assert.ErrorContains(t, err, `no context "elsewhere"`)
}

// kubectl merges the files in KUBECONFIG: the first that sets something wins, missing files are skipped, relative paths start at the
// directory of the file that has them.
func TestFilesOfTheEnvironmentAreMerged(t *testing.T) {
	url, ca := apiServer(t)
	dir := t.TempDir()
	write(t, dir+"/a/ca.crt", "%s", ca)
	write(t, dir+"/b/token", "from-file\n")
	a := write(t, dir+"/a/config", `{clusters: [{name: c, cluster: {server: "%s/", certificate-authority: ca.crt}}], current-context: here}`, url)
	b := write(t, dir+"/b/config", `
current-context: elsewhere
contexts: [{name: here, context: {cluster: c, user: u}}]
users: [{name: u, user: {tokenFile: token}}]`)
	t.Setenv("KUBECONFIG", strings.Join([]string{dir + "/missing", "", a, b}, ":"))
	said, err := one(t, "")
	require.NoError(t, err)
	assert.Equal(t, "/x Bearer from-file", said)

	t.Setenv("KUBECONFIG", dir+"/missing")
	_, err = Load("")
	require.ErrorIs(t, err, ErrNone)
	assert.ErrorContains(t, err, dir+"/missing")
	_, err = Load(dir + "/missing")
	assert.ErrorContains(t, err, dir+"/missing")
}

func TestWithoutVariableTheClusterOfTheDirectoryGoesFirst(t *testing.T) {
	url, _ := apiServer(t)
	t.Setenv("KUBECONFIG", "")
	t.Chdir(t.TempDir())
	file := `{current-context: a, contexts: [{name: a, context: {cluster: c, user: u}}],
		clusters: [{name: c, cluster: {server: "%s", insecure-skip-tls-verify: true}}], users: [{name: u, user: {%s}}]}`
	write(t, DevFile, file, url, "token: dev")
	said, err := one(t, "")
	require.NoError(t, err)
	assert.Equal(t, "/x Bearer dev", said)

	write(t, "secret", "mine")
	for _, user := range []string{`tokenFile: ../secret`, `exec: {command: touch, args: [ran], apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never}`} {
		write(t, DevFile, file, url, user)
		_, err = one(t, "")
		assert.ErrorContains(t, err, "select this kubeconfig explicitly with --kubeconfig or KUBECONFIG")
		assert.NoFileExists(t, "ran")
	}
	t.Setenv("KUBECONFIG", DevFile)
	_, err = one(t, "")
	require.ErrorContains(t, err, "get credentials")
	assert.FileExists(t, "ran")
}

func TestOnlyThePluginOfTheContextInUseRuns(t *testing.T) {
	url, ca := apiServer(t)
	dir := t.TempDir()
	write(t, dir+"/ca.crt", "%s", ca)
	plugin := write(t, dir+"/plugin", `#!/bin/sh
echo run >> %s/runs
echo '{"apiVersion": "client.authentication.k8s.io/v1beta1", "kind": "ExecCredential", "status": {"token": "'$SAY'"}}'`, dir)
	require.NoError(t, os.Chmod(plugin, 0o700))
	path := write(t, dir+"/config", `
current-context: eks
contexts:
- {name: eks, context: {cluster: eks, user: eks}}
- {name: node-1, context: {cluster: c, user: u}}
clusters:
- {name: eks, cluster: {server: "https://127.0.0.1:1", certificate-authority: /gone/ca.crt}}
- {name: c, cluster: {server: "%s", certificate-authority: ca.crt}}
users:
- {name: eks, user: {exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: no-such-plugin}}}
- {name: u, user: {exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: ./plugin, env: [{name: SAY, value: signed-in}]}}}`, url)
	said, err := one(t, path)
	require.NoError(t, err)
	assert.Equal(t, "/x Bearer signed-in", said)
	runs, err := os.ReadFile(dir + "/runs")
	require.NoError(t, err)
	assert.Equal(t, "run\n", string(runs))

	config, err := Load(path)
	require.NoError(t, err)
	_, err = config.Context("")
	assert.ErrorContains(t, err, "context eks")
}

func TestRequestsUseTheAddressesThatResolveFound(t *testing.T) {
	url, ca := apiServer(t)
	dir := t.TempDir()
	write(t, dir+"/ca.crt", "%s", ca)
	plugin := write(t, dir+"/plugin", `#!/bin/sh
echo '{"apiVersion": "client.authentication.k8s.io/v1beta1", "kind": "ExecCredential", "status": {"token": "secret"}}'`)
	require.NoError(t, os.Chmod(plugin, 0o700))
	for _, user := range []string{"token: secret", "exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: ./plugin}"} {
		config, err := Load(write(t, dir+"/config", `{current-context: a, contexts: [{name: a, context: {cluster: c, user: u}}], users: [{name: u, user: {%s}}],
			clusters: [{name: c, cluster: {server: "%s", certificate-authority: ca.crt, tls-server-name: example.com}}]}`, user, strings.Replace(url, "127.0.0.1", "node.invalid", 1)))
		require.NoError(t, err)
		at, err := config.Context("")
		require.NoError(t, err)
		at.transport.Proxy = http.ProxyURL(nil) // ignore the environment
		var failing atomic.Bool
		at.dialer.Lookup = func(context.Context, string) ([]net.IPAddr, error) {
			if failing.Load() {
				return nil, &net.DNSError{IsTimeout: true}
			}
			return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, nil
		}
		at.Resolve(t.Context())
		failing.Store(true)
		said, err := ask(t, at)
		require.NoError(t, err, user)
		assert.Equal(t, "/x Bearer secret", said)
	}
}

func TestAddressesAreNotRememberedForAServerThatIsNotVerified(t *testing.T) {
	for _, cluster := range []string{`server: "https://node.invalid", insecure-skip-tls-verify: true`, `server: "http://node.invalid"`} {
		config, err := Load(write(t, t.TempDir()+"/config",
			`{current-context: a, contexts: [{name: a, context: {cluster: c}}], clusters: [{name: c, cluster: {%s}}]}`, cluster))
		require.NoError(t, err)
		at, err := config.Context("")
		require.NoError(t, err)
		at.dialer.Lookup = func(context.Context, string) ([]net.IPAddr, error) {
			t.Errorf("%s: the address was looked up to be remembered", cluster)
			return nil, nil
		}
		at.Resolve(t.Context())
	}
}

func TestProxyAndServerNameAreHeeded(t *testing.T) {
	url, ca := apiServer(t)
	var tunnels atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tunnels.Add(1)
		server, err := net.Dial("tcp", strings.TrimPrefix(url, "https://")) // whatever name was asked for
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(server, client); server.Close() }()
		go func() { _, _ = io.Copy(client, server); client.Close() }()
	}))
	defer proxy.Close()
	dir := t.TempDir()
	write(t, dir+"/ca.crt", "%s", ca)
	file := `{current-context: a, contexts: [{name: a, context: {cluster: c, user: u}}], users: [{name: u, user: {}}],
		clusters: [{name: c, cluster: {server: "https://node.invalid:7443", proxy-url: "%s", certificate-authority: ca.crt%s}}]}`
	said, err := one(t, write(t, dir+"/config", file, proxy.URL, ", tls-server-name: example.com"))
	require.NoError(t, err)
	assert.Equal(t, "/x ", said)
	assert.EqualValues(t, 1, tunnels.Load())
	_, err = one(t, write(t, dir+"/config", file, proxy.URL, ""))
	assert.ErrorContains(t, err, "node.invalid")
}

func TestNodesOfTwoClustersAreNotMixed(t *testing.T) {
	dir := t.TempDir()
	cluster := func(name, current string, nodes ...string) string {
		text := "clusters: [{name: " + name + ", cluster: {server: \"https://" + name + ":1\"}}]\nusers: [{name: u, user: {}}]\ncurrent-context: " + current + "\ncontexts:\n"
		for _, node := range nodes {
			text += "- {name: " + node + ", context: {cluster: " + name + ", user: u}}\n"
		}
		return write(t, filepath.Join(dir, name), "%s", text)
	}
	small := cluster("small", `""`, "node-1", "node-2")
	large := cluster("large", "large", "node-1", "node-2", "node-3", "node-10", "large")
	for path, want := range map[string][]string{
		small:               {"node-1 small", "node-2 small"},
		large:               {"node-1 large", "node-2 large", "node-3 large", "node-10 large"},
		large + ":" + small: {"node-1 large", "node-2 large", "node-3 large", "node-10 large"},
	} {
		t.Setenv("KUBECONFIG", path)
		config, err := Load("")
		require.NoError(t, err)
		nodes, err := config.Nodes()
		require.NoError(t, err)
		var got []string
		for _, node := range nodes {
			got = append(got, node.Name+" "+strings.TrimSuffix(strings.TrimPrefix(node.URL, "https://"), ":1"))
		}
		assert.Equal(t, want, got, path)
	}
}

func TestAServerWithoutSchemeIsRefusedByName(t *testing.T) {
	_, err := one(t, write(t, filepath.Join(t.TempDir(), "config"), `{current-context: a, contexts: [{name: a, context: {cluster: c, user: u}}],
		clusters: [{name: c, cluster: {server: "host1:7443"}}], users: [{name: u, user: {token: x}}]}`))
	assert.ErrorContains(t, err, `server "host1:7443" must start with https://`)
}

func TestAFileOfPowerShellIsRead(t *testing.T) {
	url, _ := apiServer(t)
	text := fmt.Sprintf("current-context: a\r\ncontexts: [{name: a, context: {cluster: c, user: u}}]\r\nusers: [{name: u, user: {token: x}}]\r\n"+
		"clusters: [{name: c, cluster: {server: \"%s\", insecure-skip-tls-verify: true}}]\r\n", url)
	data := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		data = append(data, byte(unit), byte(unit>>8))
	}
	for _, content := range []string{string(data), "\ufeff" + text} {
		said, err := one(t, write(t, filepath.Join(t.TempDir(), "config"), "%s", content))
		require.NoError(t, err)
		assert.Equal(t, "/x Bearer x", said)
	}
}
