package leaselock

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/lastrun"
)

// The exit statuses of leasehold lock.
const (
	statusFailed = 1
	statusLost   = 124
)

// resultOf returns the result of work that has returned err. A shutdown is neither a success nor a failure. Any other
// error is a failure even after ctx has ended, because work that fails may cancel its caller's context before it returns.
func (c *candidate) resultOf(ctx context.Context, err error) *lastrun.Run {
	r := c.newRun(0)
	switch {
	case ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)):
		r.Stopped = true
	case err != nil:
		r.ExitStatus = statusFailed
	}
	return r
}

func (c *candidate) newRun(status int) *lastrun.Run {
	r := &lastrun.Run{Host: c.host, Finished: metav1.NowMicro(), ExitStatus: status, LeaseLost: status == statusLost}
	c.rules.Record(r)
	return r
}
