package move

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

var (
	errReopen = errors.New("the Leases must be copied from the main etcd again")
	errSilent = errors.New("the watch of the main etcd stopped responding")
)

// watch passes etcd's events after a revision to handle, as many at once as have arrived, until handle is done. It tells the observer
// who wrote. Each tick it calls look, which returns errReopen to end the watch, or a revision whose event must arrive.
func (v *Mover) watch(ctx context.Context, resources []string, after int64, look func(context.Context) (int64, error), handle func([]*mvccpb.Event) (done bool, err error)) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stream, err := v.Etcd.WatchOne(ctx, &pb.WatchCreateRequest{
		Key: []byte(min(v.Etcd.Own(), v.Etcd.Prefix(resources[0]))), RangeEnd: []byte(mainetcd.End(v.Etcd.Prefix(mainetcd.Leases))), StartRevision: after + 1,
	})
	if err != nil {
		return err
	}
	v.seen.watching(true)
	defer v.seen.watching(false)

	arrived := make(chan []*mvccpb.Event, 256)
	var received atomic.Int64
	received.Store(after)
	running.Go(func() { cancel(receive(ctx, stream, arrived, &received)) })
	running.Go(func() { cancel(v.expectEvents(ctx, look, &received)) })
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case events := <-arrived:
			for range len(arrived) {
				events = append(events, <-arrived...)
			}
			v.noteWriters(events, resources)
			if done, err := handle(events); done || err != nil {
				return err
			}
		}
	}
}

// receive passes on the events of a stream. etcd sends those of one revision in one response.
func receive(ctx context.Context, stream *mainetcd.WatchStream, arrived chan<- []*mvccpb.Event, received *atomic.Int64) error {
	for {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case response.CompactRevision > 0:
			return errOutlasted
		case response.Canceled:
			return fmt.Errorf("the main etcd canceled the watch: %s", response.CancelReason)
		case len(response.Events) == 0:
			continue
		}
		received.Store(response.Events[len(response.Events)-1].Kv.ModRevision)
		select {
		case arrived <- response.Events:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// expectEvents calls look each tick, and returns errSilent if an event is due and none arrives. A watch that began far back is slow to
// answer, so each silence in a row doubles the patience.
func (v *Mover) expectEvents(ctx context.Context, look func(context.Context) (int64, error), received *atomic.Int64) error {
	last, due, since := received.Load(), int64(0), time.Now()
	for ; ctx.Err() == nil; controllers.Pause(ctx, tick) {
		now := received.Load()
		if now != last {
			v.silences.Store(0)
		}
		if now != last || now >= due {
			last, since = now, time.Now()
		} else if time.Since(since) >= 2*tick<<min(v.silences.Load(), 5) {
			v.silences.Add(1)
			return errSilent
		}
		looking, cancel := context.WithTimeout(ctx, 2*tick)
		revision, err := look(looking)
		if cancel(); errors.Is(err, errReopen) {
			return errReopen
		}
		if ctx.Err() == nil {
			v.seen.fail(ofWatch, err)
		}
		due = max(due, revision)
	}
	return ctx.Err()
}

// noteWriters tells the observer of each change whether it has the stamp at its revision.
func (v *Mover) noteWriters(events []*mvccpb.Event, resources []string) {
	stamped, stampKey := make(map[int64]bool), v.Etcd.StampKey()
	for _, event := range events {
		if string(event.Kv.Key) == stampKey {
			stamped[event.Kv.ModRevision] = true
		}
	}
	for _, event := range events {
		if key, moves := v.Etcd.Parse(event.Kv.Key, resources); moves {
			v.seen.write(key, event.Kv, stamped[event.Kv.ModRevision])
		}
	}
}

// guard looks out for direct writers while this store holds the Leases, and takes the way back when an operator asks for it.
func (v *Mover) guard(ctx context.Context, p *place) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	guarded := *p
	running.Go(func() {
		for ; ctx.Err() == nil; controllers.Pause(ctx, tick) {
			if err := v.watchWriters(ctx, &guarded); ctx.Err() == nil {
				v.seen.fail(ofWatch, err)
			}
		}
	})
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for state := p.state; state.Move() == guarded.Move && !Unstarted(state); state = v.Node.State() {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-v.wished:
			if err := v.goBack(ctx, placeOf(v.Node.State())); ctx.Err() == nil {
				v.seen.fail(ofStep, err)
			}
		}
	}
	return nil
}

// watchWriters watches etcd from now on, and keeps the alarms up to date.
func (v *Mover) watchWriters(ctx context.Context, p *place) error {
	gate, err := v.Etcd.Look(ctx)
	if err != nil {
		return err
	}
	look := func(ctx context.Context) (int64, error) {
		v.checkSkipped(ctx)
		gate, err := v.Etcd.Look(ctx)
		if m := v.Node.State().Move(); err == nil && m.Phase == fsm.Own && samePhase(m, p.Move) {
			v.seen.alarm(gateAlarm, v.misfit(p, gate.Gate))
		}
		return gate.Since, err
	}
	return v.watch(ctx, mainetcd.Resources(p.Candidates), gate.Now, look, func([]*mvccpb.Event) (bool, error) { return false, nil })
}
