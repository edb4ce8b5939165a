package leaselock

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"strings"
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

// renewalDeadline returns by when an elector must have the response to a request with this body, and false if there is no limit. It counts
// from the whole second of the renewTime, because a standby does not see a second write within one second.
func renewalDeadline(body []byte) (time.Time, bool) {
	object, _, _ := scheme.Codecs.UniversalDeserializer().Decode(body, nil, nil) // nil for a read
	lease, ok := object.(*coordinationv1.Lease)
	if !ok || election.Holder(lease) == "" || lease.Spec.RenewTime == nil || lease.Spec.LeaseDurationSeconds == nil {
		return time.Time{}, false
	}
	duration := time.Duration(*lease.Spec.LeaseDurationSeconds) * time.Second
	age := longer(time.Since(lease.Spec.RenewTime.Truncate(time.Second)), 0)
	return now().Add(duration - workAfterResponse - age), duration >= defaultLeaseDuration
}

// inTime returns a successful response only if all of it has arrived by the deadline.
func inTime(response *http.Response, deadline time.Time) (*http.Response, error) {
	if response.StatusCode/100 != 2 {
		return response, nil
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	if now().After(deadline) {
		return nil, fmt.Errorf("the write succeeded too late for the leader to stop before its Lease expires; if this recurs, set LeaseDuration to 25 s: %w",
			os.ErrDeadlineExceeded)
	}
	complete := *response
	complete.Body = io.NopCloser(bytes.NewReader(body))
	return &complete, nil
}
