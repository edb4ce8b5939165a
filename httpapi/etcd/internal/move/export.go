package move

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// maxSlowRounds is how many rounds in a row may be no shorter than the shortest before.
const maxSlowRounds = 10

var errUnwanted = errors.New("the rollback was canceled because `leasehold move back` is no longer running")

// goBack writes the Leases to etcd in ever shorter rounds, stops the writes for the last round, and opens the gate. In the phase Own it
// goes on only while an operator asks for it, whose command repeats all checks. From Leaving on it needs nobody.
func (v *Mover) goBack(ctx context.Context, p *place) error {
	defer v.seen.progress("", 0, 0)
	if p.Phase != fsm.Own && p.Phase != fsm.Leaving {
		return nil
	}
	err := v.export(ctx, p)
	if !isLasting(err) {
		return err
	}
	v.seen.giveUp(err)
	// The gate decides between this change and one that opens it, which a deposed leader may still send. A full etcd takes only deletes.
	if p.Phase == fsm.Leaving && v.Etcd.Turn(ctx, p.closed(), p.nextClosed()) != nil {
		return errors.Join(err, v.Etcd.Remove(ctx, p.closed()))
	}
	return err
}

// These errors abort a rollback before it pauses Lease writes.
var (
	errSlow  = errors.New("the Leases change faster than they can be written to the main etcd")
	errCache = errors.New("a kube-apiserver started using its watch cache during the rollback. Disable that kube-apiserver's watch cache for Leases, and run `leasehold move back` again")
	errStray = errors.New("another client changed Leases in the main etcd during the rollback")
)

// isLasting reports whether another attempt at the rollback or the seal would fail too.
func isLasting(err error) bool {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.PermissionDenied: // such as a value above etcd's limit
		return true
	case codes.ResourceExhausted: // a full etcd, or a message above gRPC's limit; also "too many requests", which passes
		return status.Convert(err).Message() != "etcdserver: too many requests"
	}
	return errors.Is(err, errSlow) || errors.Is(err, errStray) || errors.Is(err, errCache)
}

func (v *Mover) export(ctx context.Context, p *place) error {
	began := time.Now()
	wanted, candidates := v.seen.wanted()
	if p.Phase == fsm.Own && !wanted {
		return nil
	}
	leaving := p.Move
	leaving.Phase = fsm.Leaving
	leaving.Candidates = p.Candidates || p.Phase == fsm.Own && (candidates || wroteCandidates(p))
	claim, err := v.Etcd.Claim(ctx, p.closed())
	if err != nil {
		return err
	}
	e := &exporter{Mover: v, claim: claim, resources: mainetcd.Resources(leaving.Candidates)}
	if err := e.list(ctx); err != nil {
		return err
	}
	var paused time.Time
	if p.Phase == fsm.Own {
		if err := e.catchUp(ctx, p); err != nil {
			return err
		}
		if v.servesWatchCache(ctx) {
			return errCache
		}
		if err := e.catchUp(ctx, p); err != nil { // the question took time
			return err
		}
		if v.seen.unstampedSince(began) {
			return errStray // its write may lie on top of one of the rounds'
		}
		paused = time.Now()
		if err := v.commit(ctx, p, leaving, nil); err != nil {
			return err
		}
	}
	last := v.Node.State()
	if last.Move() != p.Move {
		return errChanged
	}
	if err := e.round(ctx, last, func() error { return nil }); err != nil {
		return err
	}
	if err := v.Etcd.Release(ctx, claim, p.nextOpen()); err != nil {
		return err
	}
	if err := v.relayAgain(ctx, p); err != nil || paused.IsZero() {
		return err
	}
	v.seen.paused(time.Since(paused))
	return nil
}

func (v *Mover) servesWatchCache(ctx context.Context) bool {
	own, _ := v.report(ctx)
	for _, theirs := range v.reports(ctx) {
		own.WatchCaches += theirs.WatchCaches
	}
	return own.WatchCaches > 0
}

// wroteCandidates reports whether a LeaseCandidate was written to this store, and not only copied to it.
func wroteCandidates(p *place) bool {
	since := max(p.Base, cluster.ClusterIDOf(p.state).Since)
	for o := range p.state.Scan(mainetcd.Candidates, "", "") {
		if o.Revision > since {
			return true
		}
	}
	return false
}

// relayAgain ends the pause once the gate is open for the next epoch.
func (v *Mover) relayAgain(ctx context.Context, p *place) error {
	next := fsm.Move{Phase: fsm.Relay, Epoch: p.Epoch + 1, Candidates: p.Candidates, Returned: p.Returned}
	if p.Phase == fsm.Leaving {
		next.Returned = uint64(time.Now().Unix())
	}
	return v.commit(ctx, p, next, nil)
}

// stay ends the pause of a way back that etcd has refused.
func (v *Mover) stay(ctx context.Context, p *place) error {
	next := p.Move
	next.Phase, next.Epoch = fsm.Own, p.Epoch+1
	return v.commit(ctx, p, next, nil)
}

// exporter writes this store's objects to etcd under one claim.
type exporter struct {
	*Mover
	claim     mainetcd.Claim
	resources []string
	// there has each key in etcd, with the revision here of the version that it equals, or 0.
	there map[fsm.Key]uint64
}

func (e *exporter) list(ctx context.Context) error {
	state := e.Node.State()
	e.there = make(map[fsm.Key]uint64, state.Len())
	return e.Etcd.List(ctx, e.resources, int64(e.claim), func(page *pb.RangeResponse) error {
		e.seen.progress("compared with the main etcd", len(e.there), len(e.there)+int(page.Count))
		for _, kv := range page.Kvs {
			key, _ := e.Etcd.Parse(kv.Key, e.resources)
			if e.there[key] = 0; e.equal(state.Get(key), kv) {
				e.there[key] = state.Get(key).Revision
			}
		}
		return nil
	})
}

// catchUp writes rounds until one is short.
func (e *exporter) catchUp(ctx context.Context, p *place) error {
	goOn := func() error {
		if wanted, _ := e.seen.wanted(); !wanted {
			return errUnwanted
		}
		return nil
	}
	shortest := time.Duration(1 << 62)
	for slow := 0; slow < maxSlowRounds; slow++ {
		began, state := time.Now(), e.Node.State()
		if state.Move() != p.Move {
			return errChanged
		}
		if err := e.round(ctx, state, goOn); err != nil {
			return err
		}
		took := time.Since(began)
		if took < e.ShortRound {
			return goOn()
		}
		if took < shortest {
			shortest, slow = took, -1
		}
	}
	return fmt.Errorf("%w: the fastest copy pass took %s; the rollback needs a pass under %s, so that Lease writes pause only briefly", errSlow, shortest.Round(time.Millisecond), e.ShortRound)
}

// round makes etcd equal to a state. After an error the exporter is useless.
func (e *exporter) round(ctx context.Context, state *fsm.State, goOn func() error) error {
	var ops []*pb.RequestOp
	count := 0
	for _, resource := range e.resources {
		for o := range state.Scan(resource, "", "") {
			if count++; e.there[o.Key] != o.Revision {
				key, value, _ := e.Keys.Encode(o)
				ops, e.there[o.Key] = append(ops, mainetcd.Put(string(key), value)), o.Revision
			}
		}
	}
	for key := range e.there {
		if len(e.there) == count {
			break
		}
		if state.Get(key) == nil {
			ops = append(ops, mainetcd.Delete(e.Etcd.Key(key)))
			delete(e.there, key)
		}
	}
	return e.Etcd.Write(ctx, e.claim, ops, func(done int) error {
		e.seen.progress("written to the main etcd", done, len(ops))
		return goOn()
	})
}
