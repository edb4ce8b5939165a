//go:build go1.25

package leaselock

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// slowServer stores one Lease in simulated time. Only one goroutine sends requests.
type slowServer struct {
	delay       func(write int) time.Duration // of the response to a write
	cutAt       time.Time                     // from then on, no request arrives
	retryAfter  string                        // if set, from cutAt on requests get 429 instead
	busy        func(request int) bool        // whether it gets 429 with Retry-After: 1; may be nil
	requests    int
	writes      int
	longestGap  time.Duration // between two writes
	failover    *failover
	body        []byte
	contentType string
	lease       *coordinationv1.Lease
	changed     time.Time // the last write that a standby can see
}

func (s *slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	var delay time.Duration
	s.requests++
	switch {
	case s.busy != nil && s.busy(s.requests):
		return tooManyRequests("1"), nil
	case !s.cutAt.IsZero() && time.Now().After(s.cutAt):
		if s.retryAfter != "" {
			return tooManyRequests(s.retryAfter), nil
		}
		delay = time.Hour
	case r.Method != http.MethodGet:
		s.body, _ = io.ReadAll(r.Body) // from memory
		s.contentType = r.Header.Get("Content-Type")
		object, _, err := scheme.Codecs.UniversalDeserializer().Decode(s.body, nil, nil)
		if err != nil {
			return nil, err
		}
		next := object.(*coordinationv1.Lease)
		if s.lease != nil {
			s.longestGap = longer(s.longestGap, time.Since(s.changed))
		}
		if s.lease == nil || s.lease.Spec.RenewTime.Unix() != next.Spec.RenewTime.Unix() {
			s.changed = time.Now()
		}
		s.lease, s.writes = next, s.writes+1
		delay = s.delay(s.writes)
	case s.lease == nil:
		return &http.Response{StatusCode: http.StatusNotFound, Header: http.Header{}, Body: http.NoBody}, nil
	}
	select {
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-time.After(delay):
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {s.contentType}}, Body: io.NopCloser(strings.NewReader(string(s.body)))}, nil
}

func tooManyRequests(retryAfter string) *http.Response {
	return &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {retryAfter}}, Body: http.NoBody}
}

// client is one of LoadConfig, with a connection to s that never ends.
func (s *slowServer) client() *coordination.CoordinationV1Client {
	f := &failover{host: "node", reloadAt: time.Now().Add(forever)}
	s.failover = f
	connect := func() *connection {
		return &connection{server: &server{url: &url.URL{Host: "node"}}, authenticated: s, base: &http.Transport{}, status: http.StatusOK}
	}
	return coordination.NewForConfigOrDie(&rest.Config{Host: "https://node", QPS: -1, Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		f.current = connect()
		return f.RoundTrip(r)
	})})
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// elect runs client-go's elector with its default RenewDeadline and RetryPeriod, and reports whether it has led.
func (s *slowServer) elect(ctx context.Context, duration time.Duration) bool {
	var led atomic.Bool
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: "ns", Name: "lock"}, Client: s.client(), LockConfig: resourcelock.ResourceLockConfig{Identity: "a"},
		},
		LeaseDuration: duration, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) { led.Store(true) }, OnStoppedLeading: func() {}},
	})
	synctest.Wait()
	return led.Load()
}

func TestClientGoWithItsDefaultTimingsStopsBeforeItsLeaseExpires(t *testing.T) {
	for slow := 1; slow <= 3; slow++ { // the acquisition, the renewal in the same second, and a later one
		for delay := time.Second; delay < 10*time.Second; delay += 700 * time.Millisecond {
			for phase := time.Duration(0); phase < time.Second; phase += 450 * time.Millisecond {
				synctest.Test(t, func(t *testing.T) {
					time.Sleep(phase)
					s := &slowServer{}
					s.delay = func(write int) time.Duration {
						if write != slow {
							return 0
						}
						s.cutAt = time.Now()
						return delay
					}
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					if led := s.elect(ctx, 15*time.Second); led {
						assert.Less(t, time.Since(s.changed), 15*time.Second, "in simulated time; write %d took %v", slow, delay)
					} else {
						assert.Equal(t, 1, slow)
					}
				})
			}
		}
	}
}

func TestClientGoKeepsItsLeaseOnASlowServerIfItsDurationAllows(t *testing.T) {
	for duration, delay := range map[time.Duration]time.Duration{12 * time.Second: 3 * time.Second, 15 * time.Second: 1400 * time.Millisecond, 25 * time.Second: 4900 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			s := &slowServer{delay: func(int) time.Duration { return delay }}
			assert.True(t, s.elect(ctx, duration))
			assert.Error(t, ctx.Err(), "the elector has lost its Lease of %v", duration)
		})
	}
}

// The acquisition takes 0.9 s, so a standby does not see the first renewal.
func TestClientGoGetsNoTimeForARenewalInTheSameSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{}
		s.delay = func(write int) time.Duration {
			if write == 1 {
				return 900 * time.Millisecond
			}
			s.cutAt = time.Now()
			return 2400 * time.Millisecond
		}
		require.True(t, s.elect(t.Context(), 15*time.Second))
		assert.Less(t, time.Since(s.changed), 15*time.Second, "in simulated time")
	})
}

func TestRetryAfterDoesNotKeepClientGoBeyondItsRenewDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{delay: func(int) time.Duration { return 0 }, cutAt: time.Now().Add(time.Minute), retryAfter: "8"}
		require.True(t, s.elect(t.Context(), 15*time.Second))
		assert.Less(t, time.Since(s.changed), 15*time.Second, "in simulated time")
	})
}

func TestClientGoRepeatsARequestAfterAShortRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		s := &slowServer{delay: func(int) time.Duration { return 0 }, busy: func(request int) bool { return request%2 == 0 }}
		assert.True(t, s.elect(ctx, 25*time.Second))
		assert.Error(t, ctx.Err(), "the elector has lost its Lease")
	})
}

func TestAnElectorWhoseWritesAreAllLateLetsTheLeaseExpire(t *testing.T) {
	for _, delay := range []time.Duration{3 * time.Second, 15 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			recovers := time.Now().Add(2 * time.Minute)
			s := &slowServer{delay: func(int) time.Duration {
				if time.Now().After(recovers) {
					return 0
				}
				return delay
			}}
			assert.True(t, s.elect(ctx, 15*time.Second), "it leads once the server is fast")
			assert.Greater(t, s.longestGap, 15*time.Second*3/2+longestPoll, "with writes of %v", delay)
		})
	}
}

func TestAStandbyOfClientGoNeedsThePermissionToUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s := &slowServer{cutAt: time.Now().Add(-time.Second), retryAfter: "1"}
		require.False(t, s.elect(ctx, 15*time.Second))
		assert.Contains(t, s.failover.uses.last, use{method: http.MethodPut, path: "/apis/coordination.k8s.io/v1/namespaces/ns/leases/lock"})
	})
}

func TestOtherWritesOfALeaseMayBeSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{delay: func(int) time.Duration { return time.Minute }}
		record := resourcelock.LeaderElectionRecord{HolderIdentity: "a", LeaseDurationSeconds: 15, AcquireTime: metav1.Now(), RenewTime: metav1.Now()}
		lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "lock"}, Spec: resourcelock.LeaderElectionRecordToLeaseSpec(&record)}
		_, err := s.client().Leases("ns").Update(t.Context(), lease, metav1.UpdateOptions{})
		require.NoError(t, err)
	})
}
