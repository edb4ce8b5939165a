//go:build go1.25

package leaselock_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

var election = leaselock.Election{Namespace: "ns", Name: "lock"}

// RoundTrip serves the link over HTTP.
func (l *link) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("watch") {
		return l.serveWatch(r.Context()), nil
	}
	lease := &coordinationv1.Lease{}
	var body any
	var err error
	if r.Method == http.MethodGet {
		body, err = l.Get(r.Context(), "lock", metav1.GetOptions{})
	} else if err = json.NewDecoder(r.Body).Decode(lease); err == nil {
		if lease.Spec.HolderIdentity == nil {
			lease.Spec.HolderIdentity = new(string)
		}
		if r.Method == http.MethodPost {
			body, err = l.Create(r.Context(), lease, metav1.CreateOptions{})
		} else {
			body, err = l.Update(r.Context(), lease, metav1.UpdateOptions{})
		}
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if status := new(apierrors.StatusError); errors.As(err, &status) {
		status.ErrStatus.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
		w.WriteHeader(int(status.ErrStatus.Code))
		body = status.ErrStatus
	} else if err != nil {
		return nil, err
	}
	err = json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

func (l *link) serveWatch(ctx context.Context) *http.Response {
	events := make(chan watch.Event, 100)
	l.r.w.locked(func() {
		if l.server.watches[events] = l; l.server.lease != nil {
			events <- watch.Event{Type: watch.Added, Object: l.server.lease.DeepCopy()}
		}
	})
	body, stream := io.Pipe()
	go func() {
		defer stream.Close()
		defer l.r.w.locked(func() { delete(l.server.watches, events) })
		for {
			select {
			case <-ctx.Done():
				return
			case event := <-events:
				event.Object.GetObjectKind().SetGroupVersionKind(coordinationv1.SchemeGroupVersion.WithKind("Lease"))
				_ = json.NewEncoder(stream).Encode(map[string]any{"type": event.Type, "object": event.Object}) // fails if the client has left
			}
		}
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: body}
}

// runner is a replica that calls Lead.
type runner struct {
	*replica
	term    leaselock.Term
	working context.Context
	err     error
}

// lead starts work that takes the time stopping to return after its cancellation.
func (r *replica) lead(stopping time.Duration) *runner { return r.join(election, stopping) }

func (r *replica) join(election leaselock.Election, stopping time.Duration) *runner {
	run := &runner{replica: r}
	var ctx context.Context
	ctx, r.stop = context.WithCancel(r.w.t.Context())
	r.w.running.Go(func() {
		defer close(r.ended)
		process, exit := context.WithCancel(context.Background())
		defer exit()
		run.err = leaselock.Lead(ctx, r.config(), election, func(ctx context.Context, term leaselock.Term) error {
			defer exit()
			r.w.locked(func() { run.term, run.working = term, ctx })
			r.work(process)
			<-ctx.Done()
			travel(process, stopping)
			return nil
		})
	})
	return run
}

func (r *replica) config() *rest.Config {
	return &rest.Config{Host: "simulated", Transport: r.to, ContentConfig: rest.ContentConfig{ContentType: "application/json"}}
}

func (r *runner) result() error {
	<-r.ended
	return r.err
}

func (w *world) leaderAndStandby(stopping time.Duration) (a, b *runner) {
	a = w.replica("a", defaults).lead(stopping)
	w.after(time.Second)
	b = w.replica("b", defaults).lead(0)
	require.Equal(w.t, []string{"a"}, w.after(time.Minute))
	return a, b
}

func TestLeadRenewsUntilTheWorkReturnsAndThenReleases(t *testing.T) {
	simulate(t, func(w *world) {
		a, b := w.leaderAndStandby(time.Minute)
		a.stop()
		assert.Equal(t, []string{"a"}, w.after(59*time.Second))
		assert.NoError(t, a.result())
		assert.Equal(t, []string{"b"}, w.after(5*time.Millisecond))
		assert.Greater(t, b.term.Token, a.term.Token)
		assert.NotEqual(t, a.term.Identity, b.term.Identity)
		assert.Equal(t, b.term.Identity, w.holders()[1])
	})
}

func TestLeadReturnsBeforeAStandbyStarts(t *testing.T) {
	for delay := time.Duration(0); delay < 5*time.Second; delay += 400 * time.Millisecond {
		for _, stopping := range []time.Duration{4900 * time.Millisecond, time.Hour} {
			simulate(t, func(w *world) {
				a, _ := w.leaderAndStandby(stopping)
				a.set(fault{answer: delay})
				assert.Equal(t, []string{"a"}, w.after(20*time.Second))
				a.set(silent)
				if err := a.result(); stopping == time.Hour {
					assert.ErrorIs(t, err, leaselock.ErrStillRunning)
					assert.NotErrorIs(t, err, leaselock.ErrLost)
				} else {
					assert.ErrorIs(t, err, leaselock.ErrLost)
				}
				w.locked(func() {
					assert.LessOrEqual(t, time.Since(w.to.lease.Spec.RenewTime.Time), 20*time.Second, "in simulated time")
				})
				assert.Equal(t, []string{"b"}, w.after(time.Minute))
				assert.Empty(t, w.overlaps)
			})
		}
	}
}

func TestLeadStopsWhenItsLeaseIsTakenAway(t *testing.T) {
	for _, holder := range []string{"other", "", "deleted"} {
		for _, stopping := range []bool{false, true} {
			simulate(t, func(w *world) {
				a := w.replica("a", defaults).lead(0)
				w.after(time.Second)
				w.locked(func() {
					clear(w.to.watches) // so that only a request finds out
					w.to.lease.Spec.HolderIdentity = &holder
					if a.to.store(w.to.lease); holder == "deleted" {
						w.to.lease = nil
					}
				})
				before := w.holders()
				if stopping {
					a.stop()
				}
				require.Empty(w.t, w.after(2*time.Second))
				assert.Equal(t, !stopping, errors.Is(a.result(), leaselock.ErrLost))
				assert.Equal(t, !stopping, strings.Contains(fmt.Sprint(a.result()), "deleted, or its holder was changed"))
				assert.Equal(t, before, w.holders())
			})
		}
	}
}

func TestAReleaseKeepsTheMarkOfASuccessorThatWasCleared(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults).lead(0)
		w.write(version{mark: "b", seconds: 1})
		assert.ErrorIs(t, a.result(), leaselock.ErrLost)
		assert.Equal(t, "b", w.to.lease.Annotations[markKey])
	})
}

// pausingContext lets a test pause the goroutine that checks it.
type pausingContext struct {
	context.Context
	pause func()
}

func (c pausingContext) Err() error {
	c.pause()
	return c.Context.Err()
}

func TestWorkDoesNotStartAfterAPauseThatOutlastedTheLease(t *testing.T) {
	simulate(t, func(w *world) {
		var paused atomic.Bool
		ctx := pausingContext{w.t.Context(), func() {
			if w.holders()[1] != "" && !paused.Swap(true) {
				time.Sleep(time.Minute)
			}
		}}
		assert.ErrorIs(t, leaselock.Lead(ctx, w.replica("a", defaults).config(), election, forbiddenWork(t)), leaselock.ErrLost)
	})
}

func forbiddenWork(t *testing.T) func(context.Context, leaselock.Term) error {
	return func(context.Context, leaselock.Term) error {
		t.Error("the work has started")
		return nil
	}
}

func TestCanceledLeadReleasesAnUnacknowledgedLease(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.replica("a", defaults)
		r.set(fault{answer: 2 * time.Second, onlyWrites: true})
		a := r.lead(0)
		w.after(time.Second)
		assert.NotEmpty(t, w.holders()[1])
		a.stop()
		assert.ErrorIs(t, a.result(), context.Canceled)
		assert.Empty(t, w.holders()[1])
		assert.Zero(t, w.terms)
	})
}

func TestLeadReturnsTheErrorOfTheWorkOrOfItsArguments(t *testing.T) {
	simulate(t, func(w *world) {
		ctx, config := w.t.Context(), w.replica("a", defaults).config()
		work := func(context.Context, leaselock.Term) error { return assert.AnError }
		assert.ErrorContains(t, leaselock.Lead(ctx, nil, election, work), "must not be nil")
		assert.ErrorContains(t, leaselock.Lead(ctx, config, election, nil), "must not be nil")
		assert.ErrorContains(t, leaselock.Lead(ctx, config, leaselock.Election{Name: "a"}, work), `invalid namespace ""`)
		assert.ErrorContains(t, leaselock.Lead(ctx, config, leaselock.Election{Namespace: "a", Name: "A"}, work), `invalid name "A"`)
		for cause, invalid := range map[string]leaselock.Election{
			"invalid Duration 25ns": {Duration: 25}, "invalid Duration 9s": {Duration: 9 * time.Second}, "invalid Duration -1m": {Duration: -time.Minute},
			"invalid Duration 10.5s": {Duration: 10500 * time.Millisecond}, "invalid Duration 25h": {Duration: 25 * time.Hour}, "invalid Wait": {Wait: -1},
			"must be UTF-8": {IdentityPrefix: "\xff"}, "at most 256 bytes": {IdentityPrefix: strings.Repeat("a", 257)},
		} {
			invalid.Namespace, invalid.Name = "a", "a"
			assert.ErrorContains(t, leaselock.Lead(ctx, config, invalid, work), cause)
		}
		assert.Nil(t, w.to.lease)
		assert.Equal(t, assert.AnError, leaselock.Lead(ctx, config, election, work))
		assert.Empty(t, w.holders()[1])
		work = func(context.Context, leaselock.Term) error { runtime.Goexit(); return nil }
		assert.ErrorContains(t, leaselock.Lead(ctx, config, election, work), "Goexit")
	})
}

func TestEachDurationStopsTheWorkBeforeAnyStandbyStarts(t *testing.T) {
	for _, duration := range []time.Duration{10 * time.Second, 11 * time.Second, 25 * time.Second, time.Minute} {
		for phase := time.Duration(0); phase < 2*time.Second; phase += 450 * time.Millisecond {
			simulate(t, func(w *world) {
				chosen, standby := election, defaults
				chosen.Duration, standby.lease, standby.renew = duration, duration, duration/2
				a := w.replica("a", defaults).join(chosen, time.Hour)
				w.after(time.Second)
				w.replica("b", eager(standby)).run(newAlone)
				require.Equal(w.t, []string{"a"}, w.after(duration+phase))
				a.set(silent)
				<-a.working.Done()
				assert.Equal(t, duration*3/5, time.Since(w.renewed()), "in simulated time")
				assert.ErrorIs(t, a.result(), leaselock.ErrStillRunning)
				assert.Equal(t, duration*4/5, time.Since(w.renewed()), "in simulated time")
				assert.Equal(t, []string{"b"}, w.after(duration))
				assert.Empty(t, w.overlaps)
			})
		}
	}
}

func (w *world) renewed() (at time.Time) {
	w.locked(func() { at = w.to.lease.Spec.RenewTime.Time })
	return at
}

func TestTheWorkCanTellALossFromAShutdown(t *testing.T) {
	simulate(t, func(w *world) {
		a, b := w.leaderAndStandby(time.Minute)
		a.stop()
		w.after(time.Second)
		assert.Equal(t, context.Canceled, context.Cause(a.working))
		assert.NoError(t, a.term.Held.Err())
		a.set(silent)
		assert.Error(t, a.result())
		assert.ErrorIs(t, context.Cause(a.term.Held), leaselock.ErrLost, "a loss during the shutdown")

		require.Equal(w.t, []string{"b"}, w.after(time.Minute))
		b.set(silent)
		<-b.working.Done()
		assert.Error(t, b.term.Held.Err())
		assert.ErrorIs(t, context.Cause(b.working), leaselock.ErrLost)
		assert.EqualError(t, b.result(), "lost the Lease ns/lock: no renewal succeeded for 15s")
	})
}

func TestWorkThatIsStillRunningKeepsALaterCallOfItsProcessWaiting(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults).lead(time.Hour)
		w.after(time.Second)
		a.set(silent)
		require.ErrorIs(w.t, a.result(), leaselock.ErrStillRunning)
		w.replica("again", defaults).lead(0)
		assert.Empty(t, w.after(24*time.Second))
	})
}

func TestStandbysAreToldWhoLeads(t *testing.T) {
	simulate(t, func(w *world) {
		told := map[string][]string{}
		join := func(id string, callback time.Duration) *runner {
			chosen := election
			chosen.IdentityPrefix = "https://" + id + "_1:443"
			chosen.OnNewLeader = func(leader leaselock.Leader) {
				time.Sleep(callback)
				assert.True(t, strings.HasPrefix(leader.Identity, leader.IdentityPrefix))
				assert.Equal(t, leader.IdentityPrefix == chosen.IdentityPrefix, leader.Self)
				w.locked(func() { told[id] = append(told[id], leader.IdentityPrefix) })
			}
			defer w.after(time.Second)
			return w.replica(id, defaults).join(chosen, 0)
		}
		const first, second = "https://a_1:443", "https://b_1:443"
		a, b := join("a", 0), join("b", time.Minute)
		a.stop()
		assert.NoError(t, a.result())
		assert.Equal(t, []string{"b"}, w.after(time.Second), "a slow callback delays no takeover")
		c := join("c", 0)
		w.after(3 * time.Minute)
		b.set(silent)
		assert.ErrorIs(t, b.result(), leaselock.ErrLost)
		w.locked(func() { assert.Len(t, told["b"], 2, "Lead does not wait for a callback that blocks") })
		w.after(time.Minute)
		c.stop()
		assert.NoError(t, c.result())
		assert.Equal(t, map[string][]string{"a": {first, ""}, "b": {first, second, ""}, "c": {second, "", "https://c_1:443", ""}}, told)
	})
}

func TestABlockedCallbackIsNotCalledAgainAfterLeadHasReturned(t *testing.T) {
	simulate(t, func(w *world) {
		chosen, calls := election, 0
		chosen.OnNewLeader = func(leaselock.Leader) {
			w.locked(func() { calls++ })
			time.Sleep(time.Minute)
		}
		a := w.replica("a", defaults).join(chosen, 0)
		w.after(time.Second)
		a.stop()
		assert.NoError(t, a.result())
		w.after(time.Hour)
		assert.Equal(t, 1, calls)
	})
}

func TestADeadlineBesideADeadHolderSaysWhyItIsTooShort(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults).lead(time.Hour)
		w.after(time.Second)
		try := func() error {
			ctx, cancel := context.WithTimeout(w.t.Context(), 15*time.Second)
			defer cancel()
			return leaselock.Lead(ctx, w.replica("b", defaults).config(), election, func(context.Context, leaselock.Term) error { return nil })
		}
		assert.Equal(t, context.DeadlineExceeded, try(), "beside a live holder")
		a.set(silent)
		err := try()
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorContains(t, err, "has not renewed for 15s, but a takeover requires waiting 25s. Use Election.Wait")
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func response(code int, contentType, body string) *http.Response {
	return &http.Response{StatusCode: code, Header: http.Header{"Content-Type": {contentType}}, Body: io.NopCloser(strings.NewReader(body))}
}

func TestWorkDoesNotStartAfterAnInvalidResponse(t *testing.T) {
	once := election
	once.Wait = time.Nanosecond
	for metadata, cause := range map[string]string{
		`{"name": "other", "resourceVersion": "1"}`: "not the requested Lease",
		`{"name": "lock"}`:                          "not the requested Lease",
		`{"name": "lock", "resourceVersion": "x"}`:  "as a fencing token",
	} {
		simulate(t, func(w *world) {
			config := w.replica("a", defaults).config()
			config.Transport = roundTripper(func(*http.Request) (*http.Response, error) {
				return response(http.StatusOK, "application/json", `{"metadata": `+metadata+`}`), nil
			})
			assert.ErrorContains(t, leaselock.Lead(w.t.Context(), config, once, forbiddenWork(t)), cause)
		})
	}
}

func TestTheNotFoundOfAGatewayIsNoDeletion(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults)
		var unrouted atomic.Bool
		config := a.config()
		config.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if unrouted.Load() {
				return response(http.StatusNotFound, "text/plain", "no route"), nil
			}
			return a.to.RoundTrip(r)
		})
		assert.NoError(t, leaselock.Lead(w.t.Context(), config, election, func(context.Context, leaselock.Term) error {
			unrouted.Store(true)
			time.Sleep(10 * time.Second)
			unrouted.Store(false)
			return nil
		}))
	})
}

// client-go runs a credential plugin inside RoundTrip, and ignores the request's context meanwhile.
func TestAHangingCredentialPluginDoesNotHoldUpLead(t *testing.T) {
	simulate(t, func(w *world) {
		config := w.replica("a", defaults).config()
		config.Transport = roundTripper(func(*http.Request) (*http.Response, error) {
			<-w.t.Context().Done()
			return nil, assert.AnError
		})
		ctx, cancel := context.WithCancel(w.t.Context())
		time.AfterFunc(time.Second, cancel)
		assert.Equal(t, context.Canceled, leaselock.Lead(ctx, config, election, func(context.Context, leaselock.Term) error { return nil }))
	})
}

func TestABlockedLogDoesNotDelayALoss(t *testing.T) {
	simulate(t, func(w *world) {
		a, blocked := w.replica("a", defaults), make(chan struct{})
		logger := funcr.New(func(_, line string) {
			if strings.Contains(line, "refused") {
				<-blocked
			}
		}, funcr.Options{})
		err := leaselock.Lead(klog.NewContext(w.t.Context(), logger), a.config(), election, func(ctx context.Context, _ leaselock.Term) error {
			defer close(blocked)
			a.set(refused)
			<-ctx.Done()
			return nil
		})
		assert.ErrorIs(t, err, leaselock.ErrLost)
	})
}

func TestAFullStoreDoesNotStopTheElection(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults)
		take(w.t, w.replica("former", defaults).to)
		config := a.config()
		config.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPut {
				body, _ := r.GetBody() // from memory
				if text, _ := io.ReadAll(body); strings.Contains(string(text), "leasehold/") {
					return nil, apierrors.NewForbidden(leases, "lock", errors.New("exceeded quota"))
				}
			}
			return a.to.RoundTrip(r)
		})
		chosen := election
		chosen.Wait = time.Minute
		assert.Equal(t, assert.AnError, leaselock.Lead(w.t.Context(), config, chosen, func(context.Context, leaselock.Term) error {
			time.Sleep(time.Minute)
			return assert.AnError
		}))
		assert.Empty(t, w.holders()[1])
	})
}

func TestAnAcquisitionInFlightIsAwaitedAndReleasedAfterACancellation(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults)
		a.set(fault{request: 2 * time.Second, onlyWrites: true})
		config := a.config()
		config.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost { // a request that was sent arrives, even if its sender has given up
				r = r.WithContext(context.Background())
			}
			return a.to.RoundTrip(r)
		})
		ctx, cancel := context.WithCancel(w.t.Context())
		time.AfterFunc(time.Second, cancel)
		assert.ErrorIs(t, leaselock.Lead(ctx, config, election, forbiddenWork(t)), context.Canceled)
		w.after(5 * time.Second)
		require.NotNil(t, w.to.lease)
		assert.Empty(t, w.holders()[1])
	})
}

func TestALeaderThatResumesWithoutANetworkStopsAtOnce(t *testing.T) {
	simulate(t, func(w *world) {
		a := w.replica("a", defaults).lead(0)
		w.after(time.Second)
		leaselock.Resume(t, 5*time.Second)
		require.Equal(t, []string{"a"}, w.after(time.Minute), "a short suspend does no harm")
		a.set(silent)
		leaselock.Resume(t, time.Minute)
		assert.Empty(t, w.after(300*time.Millisecond))
		assert.ErrorIs(t, a.result(), leaselock.ErrLost)
	})
}
