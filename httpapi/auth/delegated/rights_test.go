package delegated

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/recheck"
)

// slowCluster allows everything, one review for each value sent to answers.
type slowCluster struct {
	*Rights
	answers             chan struct{}
	asked, open, failed atomic.Int32
}

func newSlowCluster(t *testing.T, maxWaiting int) *slowCluster {
	c := &slowCluster{answers: make(chan struct{})}
	c.Rights = &Rights{AllowedTTL: time.Hour, MaxWaiting: maxWaiting, Failed: func(error) { c.failed.Add(1) }}
	require.NoError(t, c.SetCluster(&rest.Config{Host: "http://cluster.invalid", Transport: c}))
	return c
}

func (c *slowCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	c.asked.Add(1)
	c.open.Add(1)
	defer c.open.Add(-1)
	select {
	case <-c.answers:
		return &http.Response{StatusCode: 201, Body: io.NopCloser(strings.NewReader(`{"status":{"allowed":true}}`))}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// ask returns once the request waits or has its result.
func (c *slowCluster) ask(t *testing.T, user string) (allowed <-chan bool, hangUp func()) {
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan bool, 1)
	go func() {
		allowed, _, _ := c.AskContext(ctx, &auth.User{Name: user}, &auth.Action{Verb: "get"})
		result <- allowed
	}()
	synctest.Wait()
	return result, func() { cancel(); synctest.Wait() }
}

func TestACachedRightNeedsNoPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(t, 1)
		first, _ := c.ask(t, "alice")
		c.answers <- struct{}{}
		require.True(t, <-first)
		c.ask(t, "bob")
		carol, _ := c.ask(t, "carol")
		assert.False(t, <-carol)
		again, _ := c.ask(t, "alice")
		assert.True(t, <-again)
		assert.EqualValues(t, 2, c.asked.Load())
	})
}

func TestASharedReviewOutlivesTheRequestThatBeganIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(t, 2)
		first, hangUp := c.ask(t, "bob")
		second, _ := c.ask(t, "bob")
		hangUp()
		assert.False(t, <-first)
		c.answers <- struct{}{}
		assert.True(t, <-second)
		assert.EqualValues(t, 1, c.asked.Load())
	})
}

func TestAReviewEndsWithItsLastRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(t, 1)
		_, hangUp := c.ask(t, "bob")
		hangUp()
		assert.Zero(t, c.open.Load())
		assert.Zero(t, c.failed.Load(), "the cluster had no time to answer")
		next, _ := c.ask(t, "bob")
		c.answers <- struct{}{}
		assert.True(t, <-next)
	})
}

func TestAClusterThatHangsHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(t, 2)
		patient, _ := c.ask(t, "alice")
		_, hangUp := c.ask(t, "bob")
		time.Sleep(patience)
		hangUp()
		assert.EqualValues(t, 1, c.failed.Load())
		assert.False(t, <-patient)
		assert.EqualValues(t, 2, c.failed.Load())
	})
}

func TestRechecksAreLimitedAndTakeNothingFromRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(t, 1)
		check := func(user int) error {
			ctx, cancel := recheck.Context(t.Context())
			defer cancel()
			_, _, err := c.AskContext(ctx, &auth.User{Name: strconv.Itoa(user)}, &auth.Action{Verb: "watch"})
			return err
		}
		for user := range 300 {
			go func() { assert.ErrorIs(t, check(user), auth.ErrUndecided) }()
			time.Sleep(10 * time.Millisecond)
		}
		assert.EqualValues(t, recheckReviews, c.asked.Load(), "while the cluster hangs")
		request, _ := c.ask(t, "alice")
		time.Sleep(6 * time.Second)
		close(c.answers)
		assert.True(t, <-request)

		c.asked.Store(0)
		for user := range 300 {
			assert.Equal(t, user < recheckRate, check(user) == nil)
		}
		assert.NoError(t, check(0), "from the cache")
		assert.EqualValues(t, recheckRate, c.asked.Load())
		assert.Zero(t, c.failed.Load())
	})
}
