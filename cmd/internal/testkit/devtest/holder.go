package devtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// HolderLease is the name of a holder's Lease, in the namespace default.
	HolderLease = "status-check"

	holderLeases = "/apis/coordination.k8s.io/v1/namespaces/default/leases"

	// rejectionsToCompare is one more than a node needs to report a client: it counts a request after the response.
	rejectionsToCompare = 4
)

// HolderConfig describes a holder, and how to run leasehold status.
type HolderConfig struct {
	// Kubeconfig is read before each attempt, so the holder follows renewed credentials and new addresses. It must embed its certificates.
	// The holder uses the credentials of the current context, and all servers.
	Kubeconfig string
	// Server is the only URL to use, if it is set.
	Server string
	// Dial replaces the default dialer, if it is set.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Status returns the text that leasehold status prints, whatever its exit status. It runs on another goroutine than the test.
	Status func(context.Context) string

	errorsMayLast time.Duration // default 10 s, client-go's renew deadline
}

// Holder renews a Lease, and fails the test if leasehold status says healthy while the renewals fail. It runs status only while they do.
//
// Like client-go's elector, it updates the version that it knows, and after a failure reads the Lease again or creates it. It never gives up.
// It leaves a server that fails or cannot be reached, and stays with one that rejects it.
//
// A verdict is compared if the attempts before, during and after it all failed in the same way:
//   - With 401, 403 or 429, a single healthy fails the test.
//   - With 5xx, status must say healthy for 10 s, because a node can become ready between an attempt and the verdict.
//   - Attempts without a response do not count, because status cannot know the holder's network.
type Holder struct {
	t      testing.TB
	config HolderConfig
	// Stop ends the holder, and logs what it has compared. It may be called twice. The end of the test calls it too.
	Stop func()

	// Only the goroutine that renews uses these.
	client holderClient
	turn   int            // selects the server
	lease  map[string]any // the last version seen, nil after a failure

	mu  sync.Mutex // guards now
	now holderState
}

type holderState struct {
	streak                          streak
	attempts, renewals, comparisons int
	verdict                         string // of the last comparison
}

// streak is a series of attempts with the same outcome.
type streak struct {
	outcome       outcome
	first, length int    // in attempts
	last          string // describes the last of them
}

type outcome int

const (
	renewed outcome = iota
	rejected
	failed // with 5xx
	inconclusive
)

// StartHolder returns when the holder has renewed its Lease once.
func StartHolder(t testing.TB, config HolderConfig) *Holder {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	h := &Holder{t: t, config: config}
	h.Stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		s := h.state()
		t.Logf("holder: %d of %d attempts renewed its Lease; %d verdicts of status were compared with its failures", s.renewals, s.attempts, s.comparisons)
	})
	t.Cleanup(h.Stop)
	running.Go(func() { h.renew(ctx) })
	running.Go(func() { h.compare(ctx) })
	h.await("renewal", func(s holderState) bool { return s.renewals > 0 })
	return h
}

// AwaitRenewal waits for a renewal that begins after the call.
func (h *Holder) AwaitRenewal() {
	h.t.Helper()
	before := h.state()
	h.await("renewal", func(s holderState) bool { return s.attempts > before.attempts+1 && s.streak.outcome == renewed })
}

// AwaitComparison waits until a further verdict has been compared with failing renewals, and returns the output of status.
func (h *Holder) AwaitComparison() string {
	h.t.Helper()
	before := h.state()
	return h.await("comparison", func(s holderState) bool { return s.comparisons > before.comparisons }).verdict
}

func (h *Holder) await(what string, done func(holderState) bool) holderState {
	h.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(poll) {
		s := h.state()
		if done(s) {
			return s
		}
		require.True(h.t, time.Now().Before(deadline), "the holder has made no %s; its last attempt: %s", what, s.streak.last)
	}
}

func (h *Holder) state() holderState {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now
}

// healthyVerdict does not match a verdict with a warning, which begins with SERVING.
var healthyVerdict = regexp.MustCompile(`(?m)^healthy:`)

func (h *Holder) compare(ctx context.Context) {
	var healthySince time.Time // of the streak that began with attempt healthyIn
	healthyIn, reported := -1, false
	for pause := poll; sleep(ctx, pause); {
		pause = poll
		before := h.state().streak
		if before.outcome != failed && (before.outcome != rejected || before.length < rejectionsToCompare) {
			continue
		}
		verdict := h.config.Status(ctx)
		for later := h.state().attempts + 2; h.state().attempts < later; { // the next one may have begun before status ended
			if !sleep(ctx, poll) {
				return
			}
		}
		after := h.state().streak
		if after.first != before.first {
			continue
		}
		healthy := healthyVerdict.MatchString(verdict)
		if !healthy {
			healthyIn = -1
		} else if healthyIn != after.first {
			healthyIn, healthySince = after.first, time.Now()
		}
		if healthy && !reported && (after.outcome == rejected || time.Since(healthySince) >= cmp.Or(h.config.errorsMayLast, 10*time.Second)) {
			reported = true
			h.t.Errorf("status says healthy, but %d attempts in a row to renew a Lease have failed, the last with %s\n%s", after.length, after.last, verdict)
		}
		h.mu.Lock()
		h.now.comparisons, h.now.verdict = h.now.comparisons+1, verdict
		h.mu.Unlock()
		pause = 500 * time.Millisecond // each comparison starts a process
	}
}

func (h *Holder) renew(ctx context.Context) {
	defer h.client.close()
	for pause := time.Duration(0); sleep(ctx, pause); {
		code, text := h.attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		result := inconclusive
		switch {
		case code/100 == 2:
			result = renewed
		case code == http.StatusUnauthorized, code == http.StatusForbidden, code == http.StatusTooManyRequests:
			result = rejected
		case code >= 500:
			result = failed
		}
		if code == 0 || result == failed {
			h.turn++
		}
		h.record(result, fmt.Sprint(code, " ", text))
		if pause = 100 * time.Millisecond; result == renewed {
			pause = 250 * time.Millisecond
		}
	}
}

func (h *Holder) record(result outcome, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.now
	if s.streak.outcome != result {
		s.streak = streak{outcome: result, first: s.attempts}
	}
	s.attempts, s.streak.length, s.streak.last = s.attempts+1, s.streak.length+1, text
	if result == renewed {
		s.renewals++
	}
}

// attempt tries one renewal. It returns the last response, or 0 and the error.
func (h *Holder) attempt(ctx context.Context) (code int, text string) {
	if err := h.client.load(h.config); err != nil {
		return 0, err.Error()
	}
	method, path := http.MethodPut, holderLeases+"/"+HolderLease
	if h.lease == nil {
		switch code, text = h.send(ctx, http.MethodGet, path, nil); code {
		case http.StatusOK:
		case http.StatusNotFound:
			method, path = http.MethodPost, holderLeases
			h.lease = map[string]any{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": map[string]any{"name": HolderLease}}
		default:
			return code, text
		}
	}
	h.lease["spec"] = map[string]any{
		"holderIdentity": HolderLease, "leaseDurationSeconds": 15, "renewTime": time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"),
	}
	body, _ := json.Marshal(h.lease) // it was decoded from JSON
	return h.send(ctx, method, path, body)
}

// send makes one request, and keeps the Lease of its response.
func (h *Holder) send(ctx context.Context, method, path string, body []byte) (code int, text string) {
	h.lease = nil
	url := h.client.servers[h.turn%len(h.client.servers)] + path
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	request.Header.Set("Content-Type", "application/json")
	if h.client.token != "" {
		request.Header.Set("Authorization", "Bearer "+h.client.token)
	}
	response, err := h.client.http.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err == nil && response.StatusCode/100 == 2 {
		err = json.Unmarshal(body, &h.lease)
	}
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, fmt.Sprintf("for %s %s: %s", method, url, bytes.TrimSpace(body))
}

// sleep reports false if ctx has ended.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
	return ctx.Err() == nil
}
