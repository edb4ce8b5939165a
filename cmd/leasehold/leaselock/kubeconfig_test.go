//go:build go1.25

package leaselock

import (
	"encoding/base64"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func (s *scene) edit(from, to string) {
	require.Contains(s.t, s.files["kubeconfig"], from)
	s.files["kubeconfig"] = strings.Replace(s.files["kubeconfig"], from, to, 1)
}

func TestOnlyNodesOfTheSameClusterAreUsed(t *testing.T) {
	s := newScene(t)
	s.files["other.crt"] = newKeyPair(t, "ca").cert
	plain := kubeconfigOf("cluster", "https://lb", "node-0", "https://a") + "- {name: v, user: {token: x}}\n"
	for file, want := range map[string]int{
		plain: 2,
		strings.Replace(plain, "node-0, user: u", "node-0, user: v", 1):                                          1,
		strings.Replace(plain, "ca.crt", "other.crt", 1):                                                         1,
		kubeconfigOf("cluster", "https://lb/x", "node-0", "https://a/y"):                                         1,
		kubeconfigOf("cluster", "https://lb", "node-0", "http://a"):                                              1,
		kubeconfigOf("prod", "https://lb", "node-0", "https://a"):                                                2,
		kubeconfigOf("prod", "https://lb", "test", "https://other", "node-0", "https://a"):                       1,
		kubeconfigOf("cluster", "https://lb", "test", "https://other", "node-0", "https://a"):                    2,
		kubeconfigOf("prod", "https://b", "test", "https://other", "node-0", "https://a", "node-1", "https://b"): 2,
	} {
		s.files["kubeconfig"] = file
		c, err := readCluster(s.project(), "")
		require.NoError(t, err)
		assert.Len(t, c.servers, want, file)
	}
}

func TestTheLocalProxyIsUsedOnlyWithoutNodes(t *testing.T) {
	s := newScene(t)
	for file, want := range map[string]string{
		kubeconfigOf("cluster", "https://127.0.0.1:7493", "node-0", "https://a"): "a",
		kubeconfigOf("cluster", "https://localhost:6443", "node-0", "https://a"): "a",
		kubeconfigOf("cluster", "https://localhost:7493"):                        "localhost",
	} {
		s.files["kubeconfig"] = file
		c, err := readCluster(s.project(), "")
		require.NoError(t, err)
		require.Len(t, c.order(nil), 1, file)
		assert.Equal(t, want, c.order(nil)[0].url.Hostname())
	}
}

var badFiles = map[string]func(*scene){
	"no such file":               func(s *scene) { delete(s.files, "kubeconfig") },
	"current-context is not set": func(s *scene) { s.files["kubeconfig"] = "" },
	"yaml":                       func(s *scene) { s.files["kubeconfig"] = "a: [" },
	`user "u" not found`:         func(s *scene) { s.edit("name: u", "name: v") },
	`cluster "x" not found`:      func(s *scene) { s.edit("cluster: node-0", "cluster: x") },
	`context "node-1"`:           func(s *scene) { s.edit("cluster: node-1", "cluster: x") },
	`ca.crt" is empty`:           func(s *scene) { s.files["ca.crt"] = "" },
	"does not match":             func(s *scene) { s.files["tls.key"] = s.ca.key },
}

func TestBadFilesFailToLoadAndAreNotReloaded(t *testing.T) {
	_, err := LoadConfig("")
	assert.ErrorContains(t, err, "the path is empty")
	for cause, spoil := range badFiles {
		t.Run(cause, func(t *testing.T) {
			s := newScene(t).connect()
			spoil(s)
			_, err := LoadConfig(s.project())
			assert.ErrorContains(t, err, cause)
			s.reload()
			s.a.kill()
			assert.Equal(t, "alice@b", s.must("GET"))
		})
	}
}

func TestRequestsPickUpRenewedFilesAndWatchesContinue(t *testing.T) {
	s := newScene(t).connect()
	event := make(chan string, 1)
	s.a.serve(func(w http.ResponseWriter, _ *http.Request) {
		w.(http.Flusher).Flush()
		_, _ = io.WriteString(w, <-event)
	})
	watch, err := s.client.Get().Stream(t.Context())
	require.NoError(t, err)
	defer watch.Close()
	s.a.handler.Store(nil)

	s.issue("renewed")
	s.project()
	require.Eventually(t, func() bool { return strings.HasPrefix(s.must("PUT"), "renewed@") }, patience, 20*time.Millisecond)
	event <- "event"
	got, err := io.ReadAll(watch)
	require.NoError(t, err)
	assert.Equal(t, "event", string(got))
}

func TestAClientThatOnlyWatchesPicksUpRenewedFiles(t *testing.T) {
	s := newScene(t).connect()
	s.a.serve(func(w http.ResponseWriter, r *http.Request) {
		for ; r.Context().Err() == nil; time.Sleep(stagger) {
			_, _ = io.WriteString(w, "event")
			w.(http.Flusher).Flush()
		}
	})
	watch, err := s.client.Get().Stream(t.Context())
	require.NoError(t, err)
	defer watch.Close()
	go func() { _, _ = io.Copy(io.Discard, watch) }()
	s.reload() // so that no reload of the request is still to come

	s.files["ca.crt"] += newKeyPair(t, "next").cert
	s.project()
	f := s.config.Transport.(*failover)
	require.Eventually(t, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.cluster.servers[0].cas) == 2
	}, patience, 20*time.Millisecond)
}

func TestEachKindOfCredentialIsReloaded(t *testing.T) {
	s := newScene(t).connect()
	pair, encode := newKeyPair(t, "embedded"), base64.StdEncoding.EncodeToString
	embedded := "client-certificate-data: " + encode([]byte(pair.cert)) + ", client-key-data: " + encode([]byte(pair.key))
	s.edit(userFiles, embedded)
	s.reload()
	assert.Contains(t, s.must("GET"), "embedded@")

	s.edit(embedded, "tokenFile: token")
	for _, token := range []string{"one", "two"} {
		s.files["token"] = token + "\n"
		s.reload()
		assert.Contains(t, s.must("GET"), "Bearer "+token+"@")
	}

	s.edit("tokenFile: token", `exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: echo, args: [
  '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "plugin"}}']}`)
	s.reload()
	assert.Contains(t, s.must("GET"), "Bearer plugin@")
}

func TestReloadFollowsACARotationAndReplacedMembers(t *testing.T) {
	s := newScene(t).connect()
	next := newKeyPair(t, "next")
	c, d := startNode(t, "c", next), startNode(t, "d", next)
	s.files["ca.crt"], s.files["kubeconfig"] = next.cert+s.ca.cert, kubeconfigOf("node-0", s.a.URL, "node-2", c.URL)
	s.reload()
	s.files["ca.crt"], s.files["kubeconfig"] = next.cert, kubeconfigOf("node-2", c.URL, "node-3", d.URL)
	s.reload()
	c.kill()
	assert.Equal(t, "alice@d", s.must("GET"))
}

func TestReloadIgnoresAnotherClusterAndRejectedCredentials(t *testing.T) {
	for name, change := range map[string]func(*scene){
		"another CA": func(s *scene) {
			ca := newKeyPair(s.t, "ca")
			s.files["ca.crt"] = ca.cert
			s.edit(s.b.URL, startNode(s.t, "other", ca).URL)
		},
		"the same CA and proxy": func(s *scene) { s.edit(s.a.URL, startNode(s.t, "other", s.ca).URL) },
		"another current context": func(s *scene) {
			s.files["kubeconfig"] = kubeconfigOf("other", startNode(s.t, "other", s.ca).URL, "node-0", s.a.URL)
		},
		"no credentials":       func(s *scene) { s.edit(userFiles, "") },
		"rejected credentials": func(s *scene) { s.issue("revoked") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			s.files["kubeconfig"] = kubeconfigOf("cluster", s.b.URL, "node-0", s.a.URL)
			s.connect().issue("bob")
			change(s)
			s.reload()
			assert.Equal(t, "alice@a", s.must("PUT"))
		})
	}
}
