package httpapi

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

func TestBodyOverThreeMebibytesIsRefused(t *testing.T) {
	d := openDoor(t)
	large := `{"metadata":{"name":"a"},"x":"` + strings.Repeat("h", maxBody) + `"}`
	for _, header := range [][]string{nil, {"Content-Type", "application/json"}} {
		got := d.do(t, "POST", leasesPath, large, header...)
		assert.Equal(t, http.StatusRequestEntityTooLarge, got.StatusCode)
		assert.Contains(t, got.body, `"reason":"RequestEntityTooLarge"`)
	}

	// Without a length the limit must be found while reading.
	r, err := http.NewRequest("POST", d.server.URL+leasesPath, io.MultiReader(strings.NewReader(large)))
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+adminToken)
	got, err := d.client.Do(r)
	require.NoError(t, err)
	got.Body.Close()
	assert.Equal(t, http.StatusRequestEntityTooLarge, got.StatusCode)
}

func TestObjectOverTheStoresLimitIsRefusedWithoutReason(t *testing.T) {
	d := openDoor(t)
	body := `{"metadata":{"name":"a"},"spec":{"holderIdentity":"` + strings.Repeat("h", 3<<19) + `"}}`
	got := d.do(t, "POST", leasesPath, body)
	assert.Equal(t, http.StatusInternalServerError, got.StatusCode)
	assert.NotContains(t, got.body, `"reason"`)
	assert.Equal(t, http.StatusNotFound, d.do(t, "GET", leasesPath+"/a", "").StatusCode)
}

// gate is a store whose proposals wait until open is closed.
type gate struct {
	*oneNode
	arrived, open chan struct{}
}

func newGate(t *testing.T) *gate {
	return &gate{newOneNode(t), make(chan struct{}, 10), make(chan struct{})}
}

func (g *gate) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	g.arrived <- struct{}{}
	select {
	case <-g.open:
		return g.oneNode.Propose(ctx, command)
	case <-ctx.Done():
		return fsm.Result{}, cluster.ErrUnknownOutcome
	}
}

// underWay returns the number of requests in flight, by kind.
func underWay(t *testing.T, registry *prometheus.Registry) map[string]float64 {
	families, err := registry.Gather()
	require.NoError(t, err)
	kinds := make(map[string]float64)
	for _, family := range families {
		if family.GetName() == "apiserver_current_inflight_requests" {
			for _, m := range family.Metric {
				kinds[m.Label[0].GetValue()] = m.Gauge.GetValue()
			}
		}
	}
	return kinds
}

func TestOneRequestTooManyIsToldToRetry(t *testing.T) {
	g := newGate(t)
	registry := prometheus.NewRegistry()
	d := openDoorAt(t, g, func(c *Config) { c.MaxInFlight, c.Deadline, c.Metrics = 1, time.Minute, registry })
	first := make(chan int)
	go func() { first <- d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode }()
	<-g.arrived

	got := d.do(t, "GET", leasesPath+"/b", "")
	assert.Equal(t, http.StatusTooManyRequests, got.StatusCode)
	assert.Equal(t, "1", got.Header.Get("Retry-After"))
	assert.Equal(t, http.StatusOK, d.do(t, "GET", "/livez", "").StatusCode, "health is always answered")
	assert.Equal(t, http.StatusOK, d.do(t, "GET", "/metrics", "").StatusCode, "what a busy server does is to be seen")
	assert.Equal(t, map[string]float64{"mutating": 1, "readOnly": 0}, underWay(t, registry))

	close(g.open)
	assert.Equal(t, http.StatusCreated, <-first)
	assert.Equal(t, map[string]float64{"mutating": 0, "readOnly": 0}, underWay(t, registry))
	assert.Equal(t, http.StatusNotFound, d.do(t, "GET", leasesPath+"/b", "").StatusCode, "the place is free again")
}

// suspendedNode commits a command, and returns only after the deadline.
type suspendedNode struct{ *oneNode }

func (n suspendedNode) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	defer func() { <-ctx.Done() }()
	return n.oneNode.Propose(ctx, command)
}

// A suspended process misses its timers. So the deadline is checked again just before the header is written.
func TestSuccessThatComesTooLateIsUnknown(t *testing.T) {
	node := newOneNode(t)
	d := openDoorAt(t, suspendedNode{node}, func(c *Config) { c.Deadline = 500 * time.Millisecond })
	d.store = node
	got := d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`)
	assert.Equal(t, http.StatusGatewayTimeout, got.StatusCode, got.body)
	assert.Contains(t, got.body, `"reason":"Timeout"`)
	assert.Empty(t, got.Header.Get("Retry-After"))
	assert.NotNil(t, d.store.State().Get(fsm.Key{Resource: "leases", Namespace: "ns", Name: "a"}), "it was made nevertheless")
}

func TestHungProposalEndsAtTheDeadline(t *testing.T) {
	g := newGate(t)
	d := openDoorAt(t, g, func(c *Config) { c.Deadline = 50 * time.Millisecond })
	got := d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`)
	assert.Equal(t, http.StatusGatewayTimeout, got.StatusCode, got.body)
	assert.Empty(t, got.Header.Get("Retry-After"))
}

// cutOff is a store without contact to the other nodes.
type cutOff struct{ *oneNode }

func (cutOff) Barrier(ctx context.Context) error {
	<-ctx.Done()
	return cluster.ErrUnavailable
}

func TestCutOffNodeAnswersAnErrorInTime(t *testing.T) {
	d := openDoorAt(t, cutOff{newOneNode(t)}, func(c *Config) { c.Deadline = 50 * time.Millisecond })
	for _, c := range [][3]string{
		{"GET", "/a", ""}, {"GET", "", ""}, {"DELETE", "/a", ""}, {"PATCH", "/a", "{}"}, {"DELETE", "", ""},
	} {
		got := d.do(t, c[0], leasesPath+c[1], c[2], "Content-Type", contentTypeOf(c[0]))
		assert.Equal(t, http.StatusServiceUnavailable, got.StatusCode, "%v %s", c, got.body)
		assert.Equal(t, "1", got.Header.Get("Retry-After"), c)
	}
	assert.Equal(t, http.StatusOK, d.do(t, "GET", leasesPath+"?resourceVersion=0", "").StatusCode, "any version will do")
}

// panicking is a store whose State panics.
type panicking struct{ *oneNode }

func (panicking) State() *fsm.State { panic("a fault") }

func TestPanicIsOneRequestsOwn(t *testing.T) {
	d := openDoorAt(t, panicking{newOneNode(t)})
	got := d.do(t, "PUT", leasesPath+"/a", `{"metadata":{"name":"a"}}`)
	assert.Equal(t, http.StatusInternalServerError, got.StatusCode)
	assert.NotContains(t, got.body, "a fault")
	assert.Equal(t, http.StatusOK, d.do(t, "GET", "/livez", "").StatusCode)
}

func TestNodeThatIsNotReadySaysWhyAndTakesNoWatch(t *testing.T) {
	d := openDoor(t)
	d.store.notReady = cluster.ErrUnavailable
	got := d.do(t, "GET", "/readyz", "")
	assert.Equal(t, http.StatusInternalServerError, got.StatusCode)
	assert.Contains(t, got.body, cluster.ErrUnavailable.Error())
	got = d.do(t, "GET", "/readyz", "", "Authorization", "")
	assert.Equal(t, "[+]ping ok\n[-]quorum failed: reason withheld\nreadyz check failed\n", got.body, "to who shows no credentials")
	assert.Equal(t, http.StatusOK, d.do(t, "GET", "/livez", "").StatusCode, "it is alive: to restart it would not help")

	got = d.do(t, "GET", leasesPath+"?watch=true", "")
	assert.Equal(t, http.StatusServiceUnavailable, got.StatusCode)
	assert.Equal(t, "1", got.Header.Get("Retry-After"))
}

func TestMetricsCountRequests(t *testing.T) {
	d := openDoor(t)
	require.Equal(t, 201, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
	require.Equal(t, 405, d.do(t, "BREW", leasesPath, "").StatusCode)
	require.Equal(t, 200, d.do(t, "BREW", "/openapi/v3", "").StatusCode, "as kube-apiserver does")
	d.follow(t, leasesPath+"?watch=true")
	got := d.do(t, "GET", "/metrics", "")
	assert.Equal(t, 200, got.StatusCode)
	assert.Contains(t, got.body, `apiserver_longrunning_requests{component="apiserver",group="coordination.k8s.io",resource="leases",scope="namespace",subresource="",verb="WATCH",version="v1"} 1`)
	assert.Contains(t, got.body, `apiserver_request_total{code="201",component="apiserver",dry_run="",group="coordination.k8s.io",resource="leases",scope="resource",subresource="",verb="POST",version="v1"} 1`)
	assert.Contains(t, got.body, `apiserver_request_duration_seconds_count{code="201",component="apiserver",`)
	assert.Contains(t, got.body, "process_cpu_seconds_total")
	assert.Contains(t, got.body, "go_goroutines")
	assert.NotContains(t, got.body, "BREW", "a client cannot make series")
	assert.Contains(t, got.body, `apiserver_request_total{code="405",component="apiserver",dry_run="",group="",resource="",scope="",subresource="",verb="other",version=""} 1`)
}

func TestConfigIsChecked(t *testing.T) {
	_, err := New(Config{}, nil)
	require.ErrorContains(t, err, "authenticator")
	_, err = New(Config{Authenticator: knownTokens(), MaxInFlight: -1}, nil)
	require.ErrorContains(t, err, "max in-flight")
}
