package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// metricsOf returns the lines of /metrics with a prefix.
func metricsOf(t *testing.T, d *door, prefix string) []string {
	t.Helper()
	var found []string
	for line := range strings.Lines(d.do(t, http.MethodGet, "/metrics", "").body) {
		if strings.HasPrefix(line, prefix) {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

func createLease(t *testing.T, d *door, namespace, name, spec string) {
	t.Helper()
	body := fmt.Sprintf(`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":%q},"spec":{%s}}`, name, spec)
	got := d.do(t, http.MethodPost, "/apis/coordination.k8s.io/v1/namespaces/"+namespace+"/leases", body, "Content-Type", "application/json")
	require.Equal(t, http.StatusCreated, got.StatusCode, got.body)
}

func TestLeasesAndExpiredOnesAreCountedByNamespace(t *testing.T) {
	d := openDoor(t)
	at := func(ago time.Duration) string {
		return time.Now().Add(-ago).UTC().Format("2006-01-02T15:04:05.000000Z")
	}
	createLease(t, d, "a", "fresh", `"renewTime":"`+at(0)+`","holderIdentity":"x","leaseDurationSeconds":3600`)
	createLease(t, d, "a", "expired", `"renewTime":"`+at(time.Hour)+`","holderIdentity":"x","leaseDurationSeconds":15`)
	createLease(t, d, "b", "timeless", "")
	assert.Equal(t, []string{`leasehold_leases{namespace="a"} 2`, `leasehold_leases{namespace="b"} 1`}, metricsOf(t, d, "leasehold_leases{"))
	assert.Equal(t, []string{`leasehold_expired_leases{namespace="a"} 1`, `leasehold_expired_leases{namespace="b"} 0`}, metricsOf(t, d, "leasehold_expired_leases{"))
	assert.Equal(t, []string{`apiserver_storage_objects{resource="events"} 0`, `apiserver_storage_objects{resource="leasecandidates.coordination.k8s.io"} 0`,
		`apiserver_storage_objects{resource="leases.coordination.k8s.io"} 3`, `apiserver_storage_objects{resource="namespaces"} 0`}, metricsOf(t, d, "apiserver_storage_objects{"))
}

func TestLeasesExpireFromTheLaterOfTheirTimes(t *testing.T) {
	d := openDoor(t)
	const old, future = `"2020-01-01T00:00:00.000000Z"`, `"2999-01-01T00:00:00.000000Z"`
	createLease(t, d, "a", "never-renewed", `"holderIdentity":"x","leaseDurationSeconds":15,"acquireTime":`+old)
	createLease(t, d, "b", "never-renewed", `"holderIdentity":"x","leaseDurationSeconds":15,"acquireTime":`+future)
	createLease(t, d, "b", "taken-over", `"holderIdentity":"x","leaseDurationSeconds":15,"renewTime":`+old+`,"acquireTime":`+future)
	assert.Equal(t, []string{`leasehold_expired_leases{namespace="a"} 1`, `leasehold_expired_leases{namespace="b"} 0`}, metricsOf(t, d, "leasehold_expired_leases{"))
}

func TestReleasedLeasesDoNotCountAsExpired(t *testing.T) {
	d := openDoor(t)
	const old = `"leaseDurationSeconds":1,"renewTime":"2020-01-01T00:00:00.000000Z"`
	createLease(t, d, "a", "empty-holder", old+`,"holderIdentity":""`)
	createLease(t, d, "a", "no-holder", old)
	assert.Equal(t, []string{`leasehold_expired_leases{namespace="a"} 0`}, metricsOf(t, d, "leasehold_expired_leases{"))
}

func TestManyNamespacesMakeNoMoreThanAHundredSeries(t *testing.T) {
	d := openDoor(t)
	for i := range maxNamespaceSeries + 3 {
		createLease(t, d, fmt.Sprintf("ns-%03d", i), "one", "")
	}
	createLease(t, d, "ns-102", "two", "")
	lines := metricsOf(t, d, "leasehold_leases{")
	require.Len(t, lines, maxNamespaceSeries+1)
	assert.Contains(t, lines, `leasehold_leases{namespace="ns-102"} 2`, "the largest has its own")
	assert.Contains(t, lines, `leasehold_leases{namespace="(others)"} 3`)
}

func TestAProgramThatCountsTheLeasesReplacesTheScan(t *testing.T) {
	d := openDoor(t, func(c *Config) {
		c.CountLeases = func() (stored, expired map[string]int) { return map[string]int{"a": 3, "b": 1}, map[string]int{"a": 2} }
	})
	createLease(t, d, "c", "one", "")
	assert.Equal(t, []string{`leasehold_leases{namespace="a"} 3`, `leasehold_leases{namespace="b"} 1`}, metricsOf(t, d, "leasehold_leases{"))
	assert.Equal(t, []string{`leasehold_expired_leases{namespace="a"} 2`, `leasehold_expired_leases{namespace="b"} 0`}, metricsOf(t, d, "leasehold_expired_leases{"))
}

func TestEventsOfWatchesAreCounted(t *testing.T) {
	d := openDoor(t)
	createLease(t, d, "a", "one", "")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, d.server.URL+"/apis/coordination.k8s.io/v1/leases?watch=true", nil)
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+adminToken)
	got, err := d.client.Do(r)
	require.NoError(t, err)
	defer got.Body.Close()
	lines := bufio.NewScanner(got.Body)
	require.True(t, lines.Scan())
	createLease(t, d, "a", "two", "")
	require.True(t, lines.Scan())
	require.Eventually(t, func() bool {
		counted := metricsOf(t, d, "apiserver_watch_events_total{")
		return len(counted) == 1 && counted[0] == `apiserver_watch_events_total{group="coordination.k8s.io",resource="leases",version="v1"} 2`
	}, time.Minute, 10*time.Millisecond, "a write is counted once it is done")
}
