package leaselock

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/election"
)

// client-go's elector counts from the response to its last renewal, but a standby counts from the write. With the default timings, a
// response that is 3 s late lets the leader outlive its Lease. So a late response becomes an error, and the elector goes on counting from
// the renewal before.

const (
	// defaultLeaseDuration is client-go's. Nothing is known about the other timings of an elector with a shorter one.
	defaultLeaseDuration = 15 * time.Second
	// workAfterResponse is client-go's default RetryPeriod and RenewDeadline, and half a second to stop.
	workAfterResponse = 2*time.Second + 10*time.Second + time.Second/2
)

var errLate = fmt.Errorf("the write succeeded too late for the leader to stop before its Lease expires; if this recurs, set LeaseDuration to 25 s: %w",
	os.ErrDeadlineExceeded)

// sentByClientGo reports whether the caller runs on behalf of client-go's elector. Only the stack can tell: another program's update of a
// Lease can have the same headers and body.
func sentByClientGo() bool {
	callers := make([]uintptr, 128)
	for frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)]); ; {
		frame, more := frames.Next()
		if strings.Contains(frame.Function, "client-go/tools/leaderelection.(*LeaderElector).") {
			return true
		}
		if !more {
			return false
		}
	}
}

// sendForElector sends a request of client-go's elector.
func (f *failover) sendForElector(request *http.Request, body []byte) (*http.Response, error) {
	claim, limited := claimOf(body)
	if limited && f.lateWrites.yields(claim) {
		return nil, fmt.Errorf("leaving the Lease to other replicas for a while: %w", errLate)
	}
	response, err := f.sendToAny(request, body)
	if err != nil {
		return nil, err
	}
	if end, ok := request.Context().Deadline(); ok && retryAfter(response) >= time.Until(end) {
		response.Header.Del("Retry-After") // client-go 0.26 would wait for it beyond RenewDeadline
	}
	if !limited || response.StatusCode/100 != 2 {
		return response, nil
	}
	defer response.Body.Close()
	whole, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	late := now().After(claim.deadline)
	f.lateWrites.note(claim, late)
	if late {
		return nil, errLate
	}
	response.Body = io.NopCloser(bytes.NewReader(whole))
	return response, nil
}

// claim is an acquisition or a renewal.
type claim struct {
	key      string // the Lease and its holder
	duration time.Duration
	deadline time.Time // for the response; compare with now
}

// expiry returns the time without a write after which any standby has taken over.
func (c claim) expiry() time.Duration { return 2 * c.duration }

// claimOf returns false for a read, a release, and a duration that is not checked. The deadline counts from the whole second of the
// renewTime, because a standby does not see a second write within one second.
func claimOf(body []byte) (claim, bool) {
	object, _, _ := scheme.Codecs.UniversalDeserializer().Decode(body, nil, nil) // nil for a read
	lease, ok := object.(*coordinationv1.Lease)
	if !ok || election.Holder(lease) == "" || lease.Spec.RenewTime == nil || lease.Spec.LeaseDurationSeconds == nil {
		return claim{}, false
	}
	duration := time.Duration(*lease.Spec.LeaseDurationSeconds) * time.Second
	age := longer(time.Since(lease.Spec.RenewTime.Truncate(time.Second)), 0)
	key := lease.Namespace + "/" + lease.Name + "/" + election.Holder(lease)
	return claim{key, duration, now().Add(duration - workAfterResponse - age)}, duration >= defaultLeaseDuration
}

// lateWrites keeps an elector whose writes are all late from holding the Lease without ever leading. Once they have been late for so long
// that it cannot be the leader, it writes nothing until the Lease has expired.
type lateWrites struct {
	mu   sync.Mutex         // guards runs
	runs map[string]lateRun // by claim.key, while the last successful write was late
}

// lateRun is a series of late writes, between which the Lease has not expired.
type lateRun struct{ first, last time.Time }

func (l *lateWrites) note(c claim, late bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !late {
		delete(l.runs, c.key)
		return
	}
	run := l.runs[c.key]
	if time.Since(run.last) >= c.expiry() {
		run.first = time.Now()
	}
	if l.runs == nil {
		l.runs = map[string]lateRun{}
	}
	l.runs[c.key] = lateRun{run.first, time.Now()}
}

func (l *lateWrites) yields(c claim) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	run := l.runs[c.key]
	return run.last.Sub(run.first) > workAfterResponse && time.Since(run.last) < c.expiry()
}
