//go:build go1.25

package leaselock_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

var election = leaselock.Election{Namespace: "ns", Name: "lock"}

// RoundTrip serves the link over HTTP.
func (l *link) RoundTrip(r *http.Request) (*http.Response, error) {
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

// runner is a replica that calls Lead.
type runner struct {
	*replica
	term leaselock.Term
	err  error
}

// lead starts work that takes the time stopping to return after its cancellation.
func (r *replica) lead(stopping time.Duration) *runner {
	run := &runner{replica: r}
	var ctx context.Context
	ctx, r.stop = context.WithCancel(r.w.t.Context())
	r.w.running.Go(func() {
		defer close(r.ended)
		process, exit := context.WithCancel(context.Background())
		defer exit()
		run.err = leaselock.Lead(ctx, r.config(), election, func(ctx context.Context, term leaselock.Term) error {
			defer exit()
			r.w.locked(func() { run.term = term })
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
		assert.Equal(t, []string{"b"}, w.after(5*time.Second))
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
				assert.Equal(t, before, w.holders())
			})
		}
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
		assert.Nil(t, w.to.lease)
		assert.Equal(t, assert.AnError, leaselock.Lead(ctx, config, election, work))
		assert.Empty(t, w.holders()[1])
		work = func(context.Context, leaselock.Term) error { runtime.Goexit(); return nil }
		assert.ErrorContains(t, leaselock.Lead(ctx, config, election, work), "Goexit")
	})
}
