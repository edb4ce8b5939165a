package leases

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"
)

var program = commandtest.Of(Command)

// create makes a Lease that is held for an hour, with its name as the label app.
func create(t *testing.T, config *rest.Config, namespace, name, holder string) {
	_, err := coordination.NewForConfigOrDie(config).Leases(namespace).Create(t.Context(), &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: &holder, RenewTime: new(metav1.NowMicro()), LeaseDurationSeconds: new(int32(3600))},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
}

// flagFor returns --kubeconfig with a file that has each server as a node.
func flagFor(t *testing.T, nodes ...*rest.Config) string {
	var servers []kubeconfig.Server
	for i, node := range nodes {
		servers = append(servers, kubeconfig.Server{Name: fmt.Sprint("node-", i+1), URL: node.Host})
	}
	data, err := kubeconfig.Encode(servers, nodes[0].CAData, "user", nodes[0].BearerToken)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, data, 0o600))
	return "--kubeconfig=" + file
}

func serve(t *testing.T, handler http.HandlerFunc) *rest.Config {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{CAData: authority}}
}

func proxyTo(t *testing.T, config *rest.Config) *httputil.ReverseProxy {
	target, err := url.Parse(config.Host)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.Transport, err = rest.TransportFor(config)
	require.NoError(t, err)
	return proxy
}

type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

// startWatch runs leases --watch until the test ends, and returns a function that waits for a pattern in its output.
func startWatch(t *testing.T, args ...string) (await func(pattern string)) {
	var out output
	command := program()
	command.SetArgs(append([]string{"leases", "--watch"}, args...))
	command.SetOut(&out)
	command.SetErr(io.Discard)
	ended := make(chan error)
	go func() { ended <- command.ExecuteContext(t.Context()) }()
	t.Cleanup(func() { assert.NoError(t, <-ended) })
	return func(pattern string) {
		t.Helper()
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			out.mu.Lock()
			defer out.mu.Unlock()
			assert.Regexp(t, pattern, out.text.String())
		}, time.Minute, 10*time.Millisecond)
	}
}

func TestOneLeaseIsShownWithoutThePermissionToList(t *testing.T) {
	t.Parallel()
	config := leaseholdtest.Start(t)
	proxy := proxyTo(t, config)
	flag := flagFor(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/leases") && !r.URL.Query().Has("watch") {
			http.Error(w, "{}", http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	await := startWatch(t, flag, "x")
	await("no lease is named default/x")
	create(t, config, "default", "x", "one")
	await("one +- +on time")
	out, err := program.Run(t, "leases", flag, "x")
	require.NoError(t, err)
	assert.Contains(t, out, "healthy: 1 lease")
}

func TestWatchNoticesAHangAndResumesWithoutLosingAChange(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	await := startWatch(t, flagFor(t, server.Config("viewer")))
	await("no leases yet")
	create(t, server.Config("admin"), "a", "x", "one")
	await("a/x +one +- +on time")
	undo := server.Hang("viewer")
	await("NOT LIVE since .* no response within")
	server.Depose("a", "x")() // a new list would miss this holder
	undo()
	await("(?s)a/x +leaseholdtest.*released")
	await("watch reconnected")
}

func TestWatchListsAgainIfItCannotResume(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]http.HandlerFunc{
		"410 as status": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) },
		"410 as event": func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintln(w, `{"type":"ERROR","object":{"kind":"Status","code":410}}`)
		},
		"server went back": func(http.ResponseWriter, *http.Request) {},
	} {
		t.Run(name, func(t *testing.T) {
			before, after := leaseholdtest.Start(t), leaseholdtest.Start(t)
			create(t, before, "a", "gone", "one")
			create(t, after, "a", "new", "two")
			if name == "server went back" {
				create(t, before, "a", "newest", "one")
			}
			steps := []http.Handler{proxyTo(t, before), answer, proxyTo(t, after)}
			var requests atomic.Int32
			await := startWatch(t, "-ojson", flagFor(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
				steps[min(requests.Add(1)-1, 2)].ServeHTTP(w, r)
			})))
			await(`"name":"gone".*"deleted":true`)
			await(`"name":"new"`)
		})
	}
}

func TestFiltersAddUpAcrossPages(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	config := server.Config("admin")
	create(t, config, "a", "x", "one")
	create(t, config, "a", "y", "y")
	create(t, config, "b", "x", "two")
	server.Expire("b", "x")
	proxy := proxyTo(t, config)
	file := flagFor(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "limit="+pageSize, "limit=1", 1)
		proxy.ServeHTTP(w, r)
	}))
	for flags, want := range map[string]string{
		"":                       `RENEWAL\nb/x .*expired.*\na/x .*\n\nand 1 node heartbeat`,
		"-n a":                   `^healthy: 2 leases, all renewed on time\n\n.*\nx .*\ny .*\n$`,
		"-n a -l app=x":          `RENEWAL\nx .*\n$`,
		"x":                      `RENEWAL\nb/x .*\na/x .*\n$`,
		"a/y":                    `RENEWAL\ny .*\n$`,
		"-n b y":                 `^no lease is named b/y\n$`,
		"--expired":              `RENEWAL\nb/x .*\n$`,
		"--expired --holder one": `^3 leases found, but none matches the filters\n$`,
		"--holder tw -o json":    `(?s)"resourceVersion": "\d+".*"state": "expired"`,
	} {
		assert.Regexp(t, want, program.MustRun(t, append([]string{"leases", file}, strings.Fields(flags)...)...), flags)
	}
}

func TestLeasesAreJudgedByTheClockOfTheServer(t *testing.T) {
	t.Parallel()
	config := leaseholdtest.Start(t)
	create(t, config, "a", "x", "one")
	proxy := proxyTo(t, config)
	proxy.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("Date", time.Now().Add(6*time.Hour).UTC().Format(http.TimeFormat))
		return nil
	}
	assert.Contains(t, program.MustRun(t, "leases", flagFor(t, serve(t, proxy.ServeHTTP))), "expired 5h ago")
}

func TestAnotherNodeAnswersUnlessAContextIsNamed(t *testing.T) {
	t.Parallel()
	broken := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	file := flagFor(t, broken, serve(t, proxyTo(t, leaseholdtest.Start(t)).ServeHTTP))
	assert.Equal(t, "no leases yet\n", program.MustRun(t, "leases", file))
	out, err := program.Run(t, "leases", file, "--context=node-1")
	assert.Contains(t, out, "NO RESPONSE")
	assert.ErrorContains(t, err, broken.Host)
}

func TestTheKubeconfigOfAnInstallOutlivesItsFirstNode(t *testing.T) {
	t.Parallel()
	frozen := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	up := serve(t, proxyTo(t, leaseholdtest.Start(t)).ServeHTTP)
	data, err := kubeconfig.Encode([]kubeconfig.Server{{Name: "cluster", URL: frozen.Host}, {Name: "node-1", URL: frozen.Host}, {Name: "node-2", URL: up.Host}}, up.CAData, "user", "")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, data, 0o600))
	assert.Equal(t, "no leases yet\n", program.MustRun(t, "leases", "--kubeconfig", file))
	startWatch(t, "--kubeconfig", file, "--context=cluster")("no leases yet")
}

func TestFailuresNameTheirCause(t *testing.T) {
	t.Parallel()
	config := leaseholdtest.Start(t)
	config.Impersonate.UserName = "guest"
	guest := flagFor(t, serve(t, proxyTo(t, config).ServeHTTP))
	listOnly := flagFor(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("watch") {
			fmt.Fprint(w, `{"kind":"LeaseList","metadata":{"resourceVersion":"1"}}`)
			return
		}
		http.Error(w, `{"message":"no watch\u001b"}`, http.StatusForbidden)
	}))
	other := flagFor(t, serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	for want, args := range map[string][]string{
		"at the cluster scope\nuse -n to select a namespace": {guest},

		`responded with 403: no watch\x1b`: {listOnly, "-w"},
		"is not a list of Leases":          {other},
		`table or json, not "yaml"`:        {guest, "-oyaml"},
		`invalid namespace "a/b"`:          {guest, "-na/b"},
		`invalid Lease name "x,y"`:         {guest, "x,y"},
		`does not match --namespace "a"`:   {guest, "-na", "b/x"},
		"--selector: ":                     {guest, "-la in"},
		`has no context "x"`:               {guest, "--context=x"},
	} {
		_, err := program.Run(t, append([]string{"leases"}, args...)...)
		assert.ErrorContains(t, err, want)
	}
}
