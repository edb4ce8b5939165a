package leaselock

import (
	"context"
	"encoding/json"
	"errors"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// lastRunKey is the annotation that holds a run as JSON.
const lastRunKey = "leasehold/last-run"

// The exit statuses of leasehold lock.
const (
	statusFailed = 1
	statusLost   = 124
)

// run is the result of a term, in the format of the main module's package lastrun.
type run struct {
	Host       string           `json:"host"`
	Started    metav1.MicroTime `json:"started"` // the Lease's acquireTime
	Finished   metav1.MicroTime `json:"finished"`
	ExitStatus int              `json:"exitStatus"`
	LeaseLost  bool             `json:"leaseLost,omitempty"`
	Stopped    bool             `json:"stopped,omitempty"`
	Waited     int64            `json:"waited,omitempty"` // for how many terms of other holders
}

// resultOf returns the result of work that has returned err. A shutdown is neither a success nor a failure. Any other
// error is a failure even after ctx has ended, because work that fails may cancel its caller's context before it returns.
func (c *candidate) resultOf(ctx context.Context, err error) *run {
	r := c.newRun(0)
	switch {
	case ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)):
		r.Stopped = true
	case err != nil:
		r.ExitStatus = statusFailed
	}
	return r
}

func (c *candidate) newRun(status int) *run {
	r := &run{Host: c.host, Finished: metav1.NowMicro(), ExitStatus: status, LeaseLost: status == statusLost, Waited: c.waited}
	if c.acquired != nil {
		r.Started = *c.acquired
	}
	return r
}

// record stores r in the Lease, unless r is nil.
func (r *run) record(lease *coordinationv1.Lease) {
	if r != nil {
		data, _ := json.Marshal(r) // no field can fail
		metav1.SetMetaDataAnnotation(&lease.ObjectMeta, lastRunKey, string(data))
	}
}

// lastRun returns the recorded run, or nil.
func lastRun(lease *coordinationv1.Lease) (r *run) {
	if json.Unmarshal([]byte(lease.Annotations[lastRunKey]), &r) != nil {
		return nil
	}
	return r
}

// failed does not count a lost Lease, which says nothing against the work. r may be nil.
func (r *run) failed() bool { return r != nil && r.ExitStatus != 0 && !r.LeaseLost && !r.Stopped }
