package httpapi

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/fsm"
)

func TestListsBeyondTheBudgetAreRefusedUntilOthersAreTaken(t *testing.T) {
	skip.UnderRace(t)
	// A list above the budget is allowed only if it is the only one.
	d := openDoor(t, func(c *Config) { c.MaxListBytes, c.QueueWait = 1, 100*time.Millisecond })
	padding := strings.Repeat("x", 200<<10)
	for i := range 40 { // more than the connection buffers for a client that reads nothing
		body := fmt.Sprintf(`{"metadata":{"name":"l%d","annotations":{"a":%q}}}`, i, padding)
		require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, body).StatusCode)
	}

	stalled := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	r, err := http.NewRequest("GET", d.server.URL+leasesPath, nil)
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+adminToken)
	r.Header.Set("Accept-Encoding", "identity")
	reading, err := stalled.Do(r)
	require.NoError(t, err)

	refused := d.do(t, "GET", leasesPath, "")
	assert.Equal(t, http.StatusTooManyRequests, refused.StatusCode)
	assert.Equal(t, "1", refused.Header.Get("Retry-After"))
	assert.Equal(t, http.StatusOK, d.do(t, "GET", leasesPath+"?labelSelector=none", "").StatusCode, "a small answer needs no budget")

	reading.Body.Close()
	stalled.CloseIdleConnections()
	require.Eventually(t, func() bool { return d.do(t, "GET", leasesPath, "").StatusCode == http.StatusOK },
		time.Minute, 10*time.Millisecond, "the place of a list whose client has gone is free again")
}

func TestASelectorOverFewLeasesWithManyLabelsNeedsASeat(t *testing.T) {
	skip.UnderRace(t)
	d := openDoor(t, briefWait)
	labels := map[string]string{}
	for i := range 5000 {
		labels[fmt.Sprint("l", i)] = ""
	}
	for i := range maxUnthrottledScan {
		d.store.change(t, fsm.OpCreate, "ns", fmt.Sprint("l", i), labels)
	}
	fill(t, d.limits().cpuSeats)
	got := d.do(t, "GET", leasesPath+"?labelSelector="+strings.Repeat("!a,", 1300)+"z", "")
	assert.Equal(t, 429, got.StatusCode)
}

func TestAListKeepsItsSeatWhileItSearches(t *testing.T) {
	skip.UnderRace(t)
	d := openDoor(t, briefWait)
	// In real time, the seat could lapse before the search begins.
	synctest.Test(t, func(t *testing.T) {
		q := &request{admission: admission{limits: d.limits()}, arrived: time.Now()}
		q.http = httptest.NewRequestWithContext(t.Context(), "GET", leasesPath, nil)
		defer q.releaseAll()
		_, err := q.reserveForList(maxUnthrottledScan+1, func() []*fsm.Object {
			time.Sleep(10 * d.limits().queueWait)
			assert.True(t, q.extra.cpuSeat.Held())
			return nil
		})
		require.NoError(t, err)
	})
}

func TestASelectorWithManyRequirementsSelectsAsOneWithFew(t *testing.T) {
	skip.UnderRace(t)
	d := openDoor(t)
	d.store.change(t, fsm.OpCreate, "ns", "wanted", map[string]string{"team": "a", "tier": "1"})
	d.store.change(t, fsm.OpCreate, "ns", "unwanted", map[string]string{"team": "b", "tier": "1"})
	for _, padding := range []int{0, maxRequirementsWithoutDecoding} {
		got := d.do(t, "GET", leasesPath+"?labelSelector="+strings.Repeat("!absent,", padding)+"tier,team%3Da", "")
		assert.Contains(t, got.body, `"wanted"`)
		assert.NotContains(t, got.body, "unwanted")
	}
}
