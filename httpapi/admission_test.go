package httpapi

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// asOther are the headers of a second user with all rights. The share is that of the impersonated user.
var asOther = []string{"Impersonate-User", "other", "Impersonate-Group", "system:masters"}

func briefWait(c *Config) { c.QueueWait = 20 * time.Millisecond }

// overBoth runs a test with a door for each version of HTTP.
func overBoth(t *testing.T, change func(*Config), run func(t *testing.T, d *door)) {
	for name, h2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := openDoor(t, change)
			if !h2 {
				transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
				t.Cleanup(transport.CloseIdleConnections)
				d.client = &http.Client{Transport: transport}
			}
			run(t, d)
		})
	}
}

func leaseOf(name string, size int) string {
	return fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{"a":%q}}}`, name, strings.Repeat("x", size))
}

// fill takes all of a pool, its reserve included, until release is called.
func fill(t *testing.T, pool *share.Pool) (release func()) {
	var tickets []*share.Ticket
	for weight := int64(1 << 40); weight > 0; weight /= 2 {
		for ticket := new(share.Ticket); pool.Try(ticket, share.Claim{User: fmt.Sprint(len(tickets)), Weight: weight}); ticket = new(share.Ticket) {
			tickets = append(tickets, ticket)
		}
	}
	release = func() {
		for _, ticket := range tickets {
			ticket.Release()
		}
	}
	t.Cleanup(release)
	return release
}

func awaitPool(t *testing.T, pool *share.Pool, reached func(held int64, waiting int) bool) {
	t.Helper()
	require.Eventually(t, func() bool { return reached(pool.Held()) }, patience, time.Millisecond)
}

func TestCostlyRequestsWaitForTheirPoolAndRenewalsDoNot(t *testing.T) {
	d := openDoor(t, briefWait)
	l := d.limits()
	require.Equal(t, 201, d.do(t, "POST", leasesPath, leaseOf("large", 200<<10)).StatusCode)
	for i := range maxUnthrottledScan {
		require.Equal(t, 201, d.do(t, "POST", leasesPath, leaseOf(fmt.Sprint("l", i), 1)).StatusCode)
	}
	const aliased = "metadata: {name: &n b, labels: {l: *n}}"
	for name, c := range map[string]struct {
		method, path, body, encoding string
		pools                        []*share.Pool
	}{
		"list":                    {"GET", leasesPath, "", "json", []*share.Pool{l.cpuSeats, l.responseMemory}},
		"list that finds nothing": {"GET", leasesPath + "?labelSelector=none", "", "json", []*share.Pool{l.cpuSeats}},
		"get of a large object":   {"GET", leasesPath + "/large", "", "json", []*share.Pool{l.cpuSeats, l.responseMemory}},
		"patch of a large object": {"PATCH", leasesPath + "/large", "{}", "merge-patch+json", []*share.Pool{l.bodyMemory, l.largeWrites, l.cpuSeats}},
		"large body":              {"POST", leasesPath + "?dryRun=All", leaseOf("new", share.Small), "json", []*share.Pool{l.bodyMemory, l.largeWrites, l.cpuSeats}},
		"body that expands":       {"POST", leasesPath + "?dryRun=All", aliased, "yaml", []*share.Pool{l.largeWrites, l.cpuSeats}},
		"review that expands":     {"POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", aliased, "yaml", []*share.Pool{l.largeWrites}},
		"deletecollection":        {"DELETE", leasesPath + "?dryRun=All", "", "json", []*share.Pool{l.multiCommandWrites, l.cpuSeats, l.responseMemory}},
	} {
		t.Run(name, func(t *testing.T) {
			send := func() answer { return d.do(t, c.method, c.path, c.body, "Content-Type", "application/"+c.encoding) }
			for _, pool := range c.pools {
				awaitPool(t, l.slots, func(held int64, _ int) bool { return held == 0 })
				release := fill(t, pool)
				got := send()
				assert.Equal(t, 429, got.StatusCode)
				assert.Equal(t, "1", got.Header.Get("Retry-After"))
				present := d.do(t, "GET", leasesPath+"/l0", "")
				assert.Equal(t, 200, d.do(t, "PUT", leasesPath+"/l0", present.body).StatusCode)
				release()
			}
			assert.Less(t, send().StatusCode, 300)
		})
	}
	for _, pool := range []*share.Pool{l.slots, l.bodyMemory, l.largeWrites, l.multiCommandWrites, l.responseMemory, l.cpuSeats} {
		awaitPool(t, pool, func(held int64, waiting int) bool { return held == 0 && waiting == 0 })
	}
	assert.Contains(t, d.do(t, "GET", "/metrics", "").body, `leasehold_held_back_total{limit="repeated-writes"} 1`)
}

func TestAShortBodyThatCanExpandCountsAsLarge(t *testing.T) {
	assert.EqualValues(t, maxDecodeCostBodySize, bodyWeight([]byte("a: &x 1\nb: *x"), "Application/Apply-Patch+YAML"))
	assert.EqualValues(t, maxDecodeCostBodySize, bodyWeight([]byte(`[{"op":"copy"}]`), "application/json-patch+json"))
	assert.EqualValues(t, maxDecodeCostBodySize, bodyWeight([]byte(`[{"op":"\u0063opy"}]`), "application/json-patch+json"))
	assert.EqualValues(t, 14, bodyWeight([]byte(`{"holder":"*"}`), "application/apply-patch+yaml"))
	assert.EqualValues(t, 19, bodyWeight([]byte(`{"holder":"copy *"}`), "application/json"))
}

func TestABodyOfUnknownLengthIsLargeOnlyIfItIs(t *testing.T) {
	d := openDoor(t, briefWait)
	post := func(name string, size int) int {
		got, err := d.request(t, "POST", leasesPath, io.MultiReader(strings.NewReader(leaseOf(name, size))))
		require.NoError(t, err)
		defer got.Body.Close()
		return got.StatusCode
	}
	release := fill(t, d.limits().bodyMemory)
	assert.Equal(t, 201, post("small", 100))
	assert.Equal(t, 429, post("large", share.Small))
	release()
	assert.Equal(t, 201, post("large", share.Small))
}

func TestALargeHeaderNeedsMemory(t *testing.T) {
	d := openDoor(t)
	large := strings.Repeat("x", unchargedHeaderBytes)
	release := fill(t, d.limits().bodyMemory)
	assert.Equal(t, 429, d.do(t, "GET", leasesPath, "", "Padding", large).StatusCode)
	assert.Equal(t, 429, d.do(t, "GET", leasesPath+"?watch=true&padding="+large, "").StatusCode)
	release()
	assert.Equal(t, 200, d.do(t, "GET", leasesPath, "", "Padding", large).StatusCode)
}

func TestRequestsWithoutARightWaitForNoPlace(t *testing.T) {
	d := openDoor(t)
	fill(t, d.limits().slots)
	assert.Equal(t, 401, d.do(t, "GET", leasesPath, "", "Authorization", "").StatusCode)
	assert.Equal(t, 403, d.do(t, "GET", leasesPath, "", "Authorization", "Bearer "+userToken).StatusCode)
}

func TestSlowSendersLoseTheirPlaceToAnotherUser(t *testing.T) {
	overBoth(t, func(c *Config) { c.MaxInFlight = 2 }, func(t *testing.T, d *door) {
		for range 2 {
			body, sent := io.Pipe()
			defer sent.Close()
			go func() {
				if got, err := d.request(t, "POST", leasesPath, body); err == nil {
					got.Body.Close()
				}
			}()
		}
		awaitPool(t, d.limits().slots, func(held int64, _ int) bool { return held == 2 })
		assert.Equal(t, 201, d.do(t, "POST", leasesPath, leaseOf("a", 1), asOther...).StatusCode)
	})
}

func TestSlowReadersLoseTheirMemoryToAnotherUser(t *testing.T) {
	overBoth(t, func(c *Config) { c.MaxListBytes, c.QueueWait, c.Deadline = 96<<20, 4*time.Second, time.Minute }, func(t *testing.T, d *door) {
		for i := range 12 { // more than a connection buffers, and 36 MiB by the estimate
			body := fmt.Sprintf(`{"metadata":{"name":"l%d"},"spec":{"holderIdentity":%q}}`, i, strings.Repeat("x", 1<<20))
			require.Equal(t, 201, d.do(t, "POST", leasesPath, body).StatusCode)
		}
		for range 2 {
			unread, err := d.request(t, "GET", leasesPath, nil)
			require.NoError(t, err)
			defer unread.Body.Close()
			require.Equal(t, 200, unread.StatusCode)
		}
		assert.Equal(t, 200, d.do(t, "GET", leasesPath, "", asOther...).StatusCode)
		assert.Contains(t, d.do(t, "GET", "/metrics", "").body, `leasehold_held_back_total{limit="answers"} 1`)
	})
}

func TestLeakedWatchesMakeRoomForAnotherUser(t *testing.T) {
	overBoth(t, func(c *Config) { c.MaxWatches = 2 }, func(t *testing.T, d *door) {
		oldest, newest := d.follow(t, leasesPath+"?watch=true"), d.follow(t, leasesPath+"?watch=true")
		other := d.follow(t, leasesPath+"?watch=true", asOther...)
		assert.Error(t, oldest.decoder.Decode(new(seen)))
		d.store.change(t, fsm.OpCreate, "ns", "a", nil)
		newest.next()
		other.next()
	})
}

func TestWatchesLeaveConnectionsForRequests(t *testing.T) {
	overBoth(t, func(c *Config) { briefWait(c); c.MaxWatchConnections = 1 }, func(t *testing.T, d *door) {
		d.follow(t, leasesPath+"?watch=true")
		got, err := d.request(t, "GET", leasesPath+"?watch=true", nil)
		require.NoError(t, err)
		defer got.Body.Close()
		assert.Equal(t, map[int]int{1: 429, 2: 200}[got.ProtoMajor], got.StatusCode)
	})
}

func TestACrowdOfWatchesTakesTurns(t *testing.T) {
	d := openDoor(t)
	var last *follower
	for range heavyUserThreshold + 1 {
		last = d.follow(t, leasesPath+"?watch=true")
	}
	other := d.follow(t, leasesPath+"?watch=true", asOther...)
	release := fill(t, d.limits().watchCPUSeats)
	d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	other.next()
	awaitPool(t, d.limits().watchCPUSeats, func(_ int64, waiting int) bool { return waiting == 1 })
	release()
	last.next()
}

func TestACrowdOfSmallWritesTakesTurns(t *testing.T) {
	d := openDoor(t, briefWait)
	for range heavyUserThreshold {
		require.True(t, d.limits().slots.Try(new(share.Ticket), share.Claim{User: "admin", Weight: 1}))
	}
	release := fill(t, d.limits().smallWriteCPUSeats)
	assert.Equal(t, 429, d.do(t, "POST", leasesPath, leaseOf("a", 1)).StatusCode)
	assert.Equal(t, 201, d.do(t, "POST", leasesPath, leaseOf("a", 1), asOther...).StatusCode)
	release()
	assert.Equal(t, 201, d.do(t, "POST", leasesPath, leaseOf("b", 1)).StatusCode)
}

func TestAPatchThatLostARaceWaitsForItsTurn(t *testing.T) {
	g := newGate(t)
	d := openDoorAt(t, g, briefWait)
	g.change(t, fsm.OpCreate, "ns", "hot", nil)
	fill(t, d.limits().multiCommandWrites)
	code := make(chan int)
	go func() {
		code <- d.do(t, "PATCH", leasesPath+"/hot", `{"spec":{"holderIdentity":"me"}}`, "Content-Type", "application/merge-patch+json").StatusCode
	}()
	<-g.arrived
	won := g.change(t, fsm.OpUpdate, "ns", "hot", map[string]string{"a": "b"})
	close(g.open)
	assert.Equal(t, 429, <-code)
	assert.Equal(t, won, g.State().Revision(), "nothing was done")
}

func TestARefusalTakesAsLongAsAWait(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.MaxInFlight, c.QueueWait, c.Deadline = 1, time.Hour, 2*time.Hour })
	l := d.limits()
	fill(t, l.slots)
	get := func() {
		r := httptest.NewRequestWithContext(t.Context(), "GET", leasesPath, nil)
		r.Header.Set("Authorization", "Bearer "+adminToken)
		d.server.Config.Handler.ServeHTTP(httptest.NewRecorder(), r)
	}
	go get()
	awaitPool(t, l.slots, func(_ int64, waiting int) bool { return waiting == 1 })
	go get()
	require.Eventually(t, func() bool { return l.delayedRejections.Load() == 1 }, patience, time.Millisecond)
	assert.Equal(t, 429, d.do(t, "GET", leasesPath, "").StatusCode, "the pauses are bounded in number")
}

func TestAQueuedRequestThatItsClientCancelsIsNotCountedAsRejected(t *testing.T) {
	for name, c := range map[string]struct {
		query string
		pool  func(*limits) *share.Pool
	}{
		"watch":           {"?watch=true", func(l *limits) *share.Pool { return l.watches }},
		"list":            {"", func(l *limits) *share.Pool { return l.slots }},
		"list with place": {"", func(l *limits) *share.Pool { return l.cpuSeats }},
	} {
		t.Run(name, func(t *testing.T) {
			codes := make(chan int, 1)
			d := openDoor(t, func(c *Config) {
				c.MaxWatches, c.MaxInFlight, c.QueueWait, c.Deadline = 1, 1, time.Hour, 2*time.Hour
				c.Responded = func(r LeaseResponse) { codes <- r.Code }
			})
			for i := range maxUnthrottledScan + 1 {
				d.store.change(t, fsm.OpCreate, "ns", fmt.Sprint("l", i), nil)
			}
			pool := c.pool(d.limits())
			fill(t, pool)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			r, err := http.NewRequestWithContext(ctx, "GET", d.server.URL+leasesPath+c.query, nil)
			require.NoError(t, err)
			r.Header.Set("Authorization", "Bearer "+adminToken)
			go d.client.Do(r)
			awaitPool(t, pool, func(_ int64, waiting int) bool { return waiting == 1 })
			cancel()
			assert.Equal(t, 499, <-codes)
			for series, value := range samples(t, d) {
				if strings.Contains(series, `code="429"`) || strings.Contains(series, `code="5`) {
					assert.Zero(t, value, series)
				}
			}
		})
	}
}
