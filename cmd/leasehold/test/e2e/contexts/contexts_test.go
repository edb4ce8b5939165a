// Package contexts checks that leaselock.LoadConfig and leasehold lock choose the same servers from a kubeconfig, and warn alike.
package contexts

import (
	"bytes"
	"cmp"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/cmd/internal/ignored"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

// write returns the path of a kubeconfig. Each word of contexts is NAME=PORT[/PATH][,user=USER][,ca=CA], and the first is the current one.
// The plugin of the user "plugin" creates the file "ran".
func write(t *testing.T, cas map[string][]byte, contexts string) string {
	dir, file := t.TempDir(), api.NewConfig()
	file.AuthInfos = map[string]*api.AuthInfo{"me": {Token: "a"}, "you": {Token: "b"}, "plugin": {Exec: &api.ExecConfig{
		APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: "Never", Command: "touch", Args: []string{filepath.Join(dir, "ran")}}}}
	t.Cleanup(func() { assert.NoFileExists(t, filepath.Join(dir, "ran")) })
	for name, data := range cas {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	for word := range strings.FieldsSeq(contexts) {
		name, _, _ := strings.Cut(word, "=")
		values, err := url.ParseQuery(strings.ReplaceAll(word, ",", "&"))
		require.NoError(t, err)
		file.CurrentContext = cmp.Or(file.CurrentContext, name)
		file.Contexts[name] = &api.Context{Cluster: name, AuthInfo: cmp.Or(values.Get("user"), "me")}
		file.Clusters[name] = &api.Cluster{Server: "https://127.0.0.1:" + values.Get(name)}
		if ca := cmp.Or(values.Get("ca"), "ours"); ca != "system" {
			file.Clusters[name].CertificateAuthority = ca
		}
	}
	path := filepath.Join(dir, "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*file, path))
	return path
}

func newCAs(t *testing.T) map[string][]byte {
	ours, _, err := cert.GenerateSelfSignedCertKey("ours", nil, nil)
	require.NoError(t, err)
	theirs, _, err := cert.GenerateSelfSignedCertKey("theirs", nil, nil)
	require.NoError(t, err)
	return map[string][]byte{"ours": ours, "theirs": theirs, "both": bytes.Join([][]byte{ours, theirs}, nil)}
}

func portsIn(text string) string {
	var ports []string
	for _, match := range regexp.MustCompile(`127\.0\.0\.1:(\d+)`).FindAllStringSubmatch(text, -1) {
		ports = append(ports, match[1])
	}
	slices.Sort(ports)
	return strings.Join(ports, " ")
}

func lock(t *testing.T, path string) (ports, warning string) {
	config, err := kubeconfig.Load(path)
	require.NoError(t, err)
	contexts, err := config.SameCluster("")
	require.NoError(t, err)
	var names, urls []string
	for _, context := range contexts {
		names, urls = append(names, context.Name), append(urls, context.URL)
	}
	return portsIn(fmt.Sprint(urls)), ignored.Warning(config, names)
}

func library(t *testing.T, path string) (ports, warning string) {
	klog.SetLogger(funcr.New(func(_, line string) { ports += portsIn(line) }, funcr.Options{RenderBuiltinsHook: func(fields []any) []any {
		if message := fields[slices.Index(fields, any("msg"))+1].(string); message != "Loaded the kubeconfig" {
			warning = strings.TrimSpace(strings.TrimPrefix(message, fmt.Sprintf("Kubeconfig %q:", path)))
		}
		return fields
	}}))
	defer klog.ClearLogger()
	_, err := leaselock.LoadConfig(path)
	require.NoError(t, err)
	return ports, warning
}

func TestLoadConfigAndLockWarnAlikeAboutLostFailover(t *testing.T) {
	cas := newCAs(t)
	for name, c := range map[string]struct{ contexts, ports, warning string }{
		"init":                       {"cluster=1 node-1=1 node-2=2", "1 2", ""},
		"a load balancer":            {"cluster=9 node-1=1 node-2=2", "1 2 9", ""},
		"a preferred node":           {"node-2=2 cluster=9 node-1=1", "1 2", ""},
		"the only node":              {"node-1=1 cluster=9", "1", ""},
		"one server":                 {"cluster=9", "9", ""},
		"a renamed load balancer":    {"node-1=1 prod-cluster=9 node-2=2", "1 2", ""},
		"another name for a node":    {"cluster=9 node-1=1 first=1/ yours=1,user=you", "1 9", ""},
		"unrelated clusters":         {"cluster=1 node-2=2 a=7,ca=theirs b=8,ca=theirs,user=plugin c=6,ca=missing", "1 2", ""},
		"Kubernetes is current":      {"kube=7,ca=theirs,user=you cluster=9 node-1=1", "7", ""},
		"public CAs":                 {"a=7,ca=system b=8,ca=system", "7", ""},
		"the CA of an organization":  {"cluster=1 node-2=2 kube=7,user=plugin", "1 2", ""},
		"clusters behind a gateway":  {"a=7/a b=7/b", "7", ""},
		"prefixed names":             {"a-cluster=1 a-node-1=1 a-node-2=2 a-node-3=3", "1", `"a-node-2", "a-node-3" (the context name does not start with node-;`},
		"one renamed node":           {"cluster=1 node-2=2 third=3", "1 2", `to "third" (the context name`},
		"a prefix and another user":  {"a-cluster=1,user=you a-node-2=2", "1", `to "a-node-2" (the context name`},
		"another user":               {"cluster=1 node-1=1,user=plugin node-2=2,user=plugin", "1", `to "node-2" (the user differs from the current context's;`},
		"a CA rotation in one entry": {"cluster=1,ca=both node-2=2", "1", `to "node-2" (the CAs differ from the current context's;`},
		"no common CA":               {"cluster=1,ca=system node-2=2", "1", `to "node-2" (the CAs differ from the current context's;`},
		"another path":               {"cluster=1 node-2=2/x", "1", `to "node-2" (the scheme or path`},
		"a rival":                    {"prod=9 test=8 node-1=1", "9", `to "node-1" (context "test" has the same user and CAs, so it is unclear which cluster the nodes belong to; select a node-* context, or rename the current context to "cluster" to mark it as the nodes' load balancer).`},
		"two causes":                 {"cluster=1 b=2 node-3=3,user=you", "1", `rename the context) or "node-3" (the user`},
		"a control character":        {"cluster=1 \x1b[2J=2", "1", `to "\x1b[2J" (`},
	} {
		t.Run(name, func(t *testing.T) {
			path := write(t, cas, c.contexts)
			ports, warning := lock(t, path)
			assert.Equal(t, c.ports, ports)
			assert.Contains(t, warning, c.warning)
			assert.Equal(t, c.warning == "", warning == "", warning)
			libraryPorts, libraryWarning := library(t, path)
			assert.Equal(t, ports, libraryPorts)
			assert.Equal(t, warning, libraryWarning)
		})
	}
}

func TestAnUnreadableNodeIsAWarningOfLockAndAnErrorOfLoadConfig(t *testing.T) {
	path := write(t, newCAs(t), "cluster=1 node-2=2,ca=missing")
	_, warning := lock(t, path)
	assert.Contains(t, warning, `to "node-2" (the context is invalid;`)
	_, err := leaselock.LoadConfig(path)
	assert.ErrorContains(t, err, `context "node-2"`)
}

func TestLockWarnsAboutAnotherFileOnlyIfItHasTheSameCA(t *testing.T) {
	cas := newCAs(t)
	t.Setenv("KUBECONFIG", write(t, cas, "cluster=1")+string(os.PathListSeparator)+write(t, cas, "node-2=2 node-3=3,ca=theirs"))
	_, warning := lock(t, "")
	assert.Contains(t, warning, `to "node-2" (the context is in another kubeconfig file; put all contexts in one file).`)
}

func TestLoadConfigWarnsAfterAReload(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	cas := map[string][]byte{"ours": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})}
	current := "cluster=" + portsIn(server.URL)
	path := write(t, cas, current)
	config, err := leaselock.LoadConfig(path)
	require.NoError(t, err)

	lines := make(chan string, 2)
	klog.SetLogger(funcr.New(func(_, line string) { lines <- line }, funcr.Options{}))
	defer klog.ClearLogger()
	require.NoError(t, os.Rename(write(t, cas, current+" second=2"), path))
	response, err := (&http.Client{Transport: config.Transport}).Get(config.Host)
	require.NoError(t, err)
	response.Body.Close()
	for _, want := range []string{`"servers"=["` + server.Listener.Addr().String(), "will not fail over to"} {
		select {
		case line := <-lines:
			assert.Contains(t, line, want)
		case <-time.After(time.Minute):
			t.Fatalf("no message with %q", want)
		}
	}
}
