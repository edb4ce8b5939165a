package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// fate is the outcome of one attempt at a write, as the renewer knows it. An attempt that surely changed nothing, because of a 4xx, a 503
// or a refused connection, has none.
type fate struct {
	acknowledged bool   // else the outcome is unknown: a 504, or a connection that broke
	revision     uint64 // of an acknowledged one
}

// failure is one request that a client would have noticed.
type failure struct {
	node     int
	sent, at time.Time // about when the request was sent and answered
	what     string
}

// renewer is one client with a connection of its own and a Lease that no other client writes. Each attempt increments the counter of a
// version that the renewer has seen, and writes its own name into the Lease, so that the events show the outcome of every attempt.
type renewer struct {
	lease  string
	node   int
	base   string
	token  string
	client *http.Client
	pad    string // ballast in each version, to grow the log
	series string // makes the names of its attempts differ from those of earlier renewers of the same Lease

	revision uint64 // of the last version seen, 0 when there is none yet
	uid      string
	count    int64 // in that version
	attempts int
	began    int64 // count before its first attempt

	fates    map[string]fate // by attempt
	failures []failure
	sent     time.Time     // of the last request
	slowest  time.Duration // from the intended start of an acknowledged renewal to its end
	last     time.Time     // of the last acknowledgement
	gap      time.Duration // longest time between two of them
	acks     []time.Time
	done     atomic.Int64 // len(acks), for other goroutines
}

const renewerNamespace = "renewed"

// newRenewer returns a client of node k.
func (c *cluster) newRenewer(lease string, k int) *renewer {
	client := c.client()
	client.Timeout = 20 * time.Second
	return &renewer{
		lease: lease, node: k, base: c.url(k), token: c.file("admin.token"), client: client,
		series: fmt.Sprintf("%d.", time.Now().UnixMilli()), fates: map[string]fate{},
	}
}

// url returns where node k serves.
func (c *cluster) url(k int) string { return fmt.Sprintf("https://127.0.0.1:%d", c.port+k-1) }

// run renews every interval from start on until ctx ends. It makes late renewals at once.
func (r *renewer) run(ctx context.Context, start time.Time, interval time.Duration) {
	defer r.client.CloseIdleConnections()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for intended := start; ; intended = intended.Add(interval) {
		timer.Reset(time.Until(intended))
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		r.renew(ctx, intended)
	}
}

// renew writes until one attempt is acknowledged, or ctx ends between two of them.
func (r *renewer) renew(ctx context.Context, intended time.Time) {
	for !r.attempt(intended) {
		// A client would wait longer before it retries. The pause is short because it limits how exactly an outage is measured.
		select {
		case <-ctx.Done():
			return
		case <-time.After(50 * time.Millisecond):
		}
		r.look(ctx)
	}
}

// attempt sends one write and records its fate.
func (r *renewer) attempt(intended time.Time) bool {
	r.attempts++
	name := fmt.Sprintf("%s#%s%d", r.lease, r.series, r.attempts)
	code, body, err := r.send(http.MethodPut, r.body(name, r.count+1))
	switch {
	case err == nil && (code == http.StatusOK || code == http.StatusCreated):
		var now leaseVersion
		if err := json.Unmarshal(body, &now); err != nil || now.Spec.Holder != name || now.Spec.Count != r.count+1 {
			r.fail("acknowledged %s with another version: %v %s", name, err, body)
			return false
		}
		r.see(now)
		r.fates[name] = fate{acknowledged: true, revision: r.revision}
		r.acknowledge(intended)
		return true
	case code == http.StatusGatewayTimeout, err != nil && !isRefused(err):
		r.fates[name] = fate{}
	}
	if err != nil {
		r.fail("%s: %v", name, err)
	} else {
		r.fail("%s: %d %s", name, code, bytes.TrimSpace(body))
	}
	return false
}

func (r *renewer) acknowledge(intended time.Time) {
	now := time.Now()
	r.slowest = max(r.slowest, now.Sub(intended))
	if !r.last.IsZero() {
		r.gap = max(r.gap, now.Sub(r.last))
	}
	r.last = now
	r.acks = append(r.acks, now)
	r.done.Add(1)
}

// look reads the version that the next attempt starts from. It retries until the server answers or ctx ends.
func (r *renewer) look(ctx context.Context) {
	for ctx.Err() == nil {
		code, body, err := r.send(http.MethodGet, "")
		var now leaseVersion
		switch {
		case err == nil && code == http.StatusOK && json.Unmarshal(body, &now) == nil:
			r.see(now)
			return
		case err == nil && code == http.StatusNotFound:
			r.revision, r.count, r.uid = 0, 0, ""
			return
		case err != nil:
			r.fail("get %s: %v", r.lease, err)
		default:
			r.fail("get %s: %d %s", r.lease, code, bytes.TrimSpace(body))
		}
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (r *renewer) see(now leaseVersion) {
	r.revision, _ = strconv.ParseUint(now.Metadata.Revision, 10, 64)
	r.uid, r.count = now.Metadata.UID, now.Spec.Count
}

func (r *renewer) fail(format string, args ...any) {
	r.failures = append(r.failures, failure{r.node, r.sent, time.Now(), fmt.Sprintf(format, args...)})
}

// body returns the Lease with an attempt as its holder. Before any version was seen, the write creates the Lease.
func (r *renewer) body(attempt string, count int64) string {
	var precondition, ballast string
	if r.revision != 0 {
		precondition = fmt.Sprintf(`,"resourceVersion":"%d","uid":%q`, r.revision, r.uid)
	}
	if r.pad != "" {
		ballast = fmt.Sprintf(`,"annotations":{"ballast":%q}`, r.pad)
	}
	return fmt.Sprintf(`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":%q,"namespace":%q%s%s},`+
		`"spec":{"holderIdentity":%q,"leaseDurationSeconds":15,"leaseTransitions":%d,"renewTime":%q}}`,
		r.lease, renewerNamespace, precondition, ballast, attempt, count, time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"))
}

func (r *renewer) send(method, body string) (int, []byte, error) {
	r.sent = time.Now()
	// The body is a bare io.Reader: if the transport could rewind it, it would retry by itself.
	request, err := http.NewRequest(method, r.base+"/apis/coordination.k8s.io/v1/namespaces/"+renewerNamespace+"/leases/"+r.lease,
		struct{ io.Reader }{strings.NewReader(body)})
	if err != nil {
		return 0, nil, err
	}
	if request.ContentLength = int64(len(body)); body == "" {
		request.Body = nil
	}
	request.Header.Set("Authorization", "Bearer "+r.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := r.client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	return response.StatusCode, answer, err
}

// isRefused reports whether a request was surely not sent, because the port was closed.
func isRefused(err error) bool { return errors.Is(err, errRefused) }

// leaseVersion is the part of a Lease that the tests read.
type leaseVersion struct {
	Metadata struct {
		Name     string `json:"name"`
		Revision string `json:"resourceVersion"`
		UID      string `json:"uid"`
	} `json:"metadata"`
	Spec struct {
		Holder string `json:"holderIdentity"`
		Count  int64  `json:"leaseTransitions"`
	} `json:"spec"`
}

// list returns the version of a default list of all Leases.
func (r *renewer) list() (uint64, error) {
	defer r.client.CloseIdleConnections()
	code, body, err := r.send(http.MethodGet, "")
	if err != nil {
		return 0, err
	}
	var list leaseVersion
	if code != http.StatusOK {
		return 0, fmt.Errorf("list: %d %s", code, body)
	}
	if err := json.Unmarshal(body, &list); err != nil {
		return 0, err
	}
	return strconv.ParseUint(list.Metadata.Revision, 10, 64)
}
