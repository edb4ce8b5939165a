package httpapi

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// silentCluster answers no review.
type silentCluster struct{ auth.Rights }

func (silentCluster) Ask(*auth.User, *auth.Action) (bool, string, error) {
	return false, "asked without the request's context", nil
}

func (silentCluster) AskContext(ctx context.Context, _ *auth.User, _ *auth.Action) (bool, string, error) {
	<-ctx.Done()
	return false, "", auth.ErrUndecided
}

func TestAWriteWaitsForAReviewOnlyUntilItsDeadline(t *testing.T) {
	d := openDoor(t, func(c *Config) {
		c.Rights, c.Deadline = silentCluster{rbac.NewCurrent(rbac.Shipped())}, 20*time.Millisecond
	})
	for _, as := range []string{"", "other"} {
		got := d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`, "Authorization", "Bearer "+userToken, "Impersonate-User", as)
		assert.Equal(t, 503, got.StatusCode, got.body)
	}
}
