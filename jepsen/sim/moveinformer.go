package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// informer lists the Leases and follows their changes. Its goroutine changes the listing under apiServer.mu.
type informer struct {
	*apiServer
	listing // revision is 0 until it has listed, and again after "compacted"
}

// inform runs an informer until the trial ends. As etcd's client does, it resumes a watch at any node after the last revision that it got.
func (a *apiServer) inform() {
	t, i := a.trial, &informer{apiServer: a}
	a.mu.Lock()
	a.informers = append(a.informers, i)
	a.mu.Unlock()
	for sleep(t.ctx, spread(rand.Float64(), 10*ms, 600*ms)) {
		ctx, cancel := context.WithTimeout(t.ctx, spread(rand.Float64(), 300*ms, 10*time.Second))
		if i.revision == 0 {
			_ = a.list(ctx, t.anyNode(), 0, func(l listing) { i.change(func() { i.listing = l }) })
		} else {
			i.watch(ctx, t.anyNode())
		}
		cancel()
	}
}

func (i *informer) change(do func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	do()
}

// watch follows one stream until it ends.
func (i *informer) watch(ctx context.Context, via string) {
	t := i.trial
	stream, err := pb.NewWatchClient(i.conns[via]).Watch(ctx)
	if err != nil {
		return
	}
	create := &pb.WatchCreateRequest{Key: []byte(leasePrefix), RangeEnd: []byte(leaseEnd), StartRevision: i.revision + 1, PrevKv: true}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv gets the errors
	t.tasks.Go(func() {
		for sleep(ctx, spread(rand.Float64(), 100*ms, 3*time.Second)) {
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
		}
	})
	for {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return
		case response.Canceled:
			t.note(via, "cancels a watch after", i.revision, "compacted at", response.CompactRevision)
			if t.reach(watchCompacted); response.CompactRevision == 0 {
				t.fail(fmt.Errorf("%s canceled a watch for a reason other than compaction: %s", via, response.CancelReason))
			}
			i.change(func() { i.revision = 0 })
			return
		case response.Created:
		default:
			if err := i.take(via, response); err != nil {
				t.fail(fmt.Errorf("the watch on %s from revision %d delivered incorrect events: %w", via, create.StartRevision, err))
			}
		}
	}
}

// take checks that each event follows the informer's value of its key, and that progress does not go back.
func (i *informer) take(via string, response *pb.WatchResponse) error {
	t, after := i.trial, i.revision
	reached := response.Header.Revision
	for _, event := range response.Events {
		key, to, from := string(event.Kv.Key), absent, nameOf(event.PrevKv)
		if event.Type == mvccpb.Event_PUT {
			to, from = nameOf(event.Kv), i.saw(event.Kv)
		}
		t.count("events")
		t.note(via, "sends the event", event.Kv.ModRevision, key, to, "after", after)
		if reached = event.Kv.ModRevision; reached <= after || from != i.values[key] {
			return fmt.Errorf("at revision %d key %s is %s, but revision %d changes it from %q to %q", after, key, i.values[key], reached, from, to)
		}
		i.change(func() { i.values[key] = to })
	}
	if reached < after {
		return fmt.Errorf("the watch's progress went backwards from revision %d to %d", after, reached)
	}
	if reached-after > 1e9 {
		t.reach(watchCrossedCut)
	}
	i.change(func() { i.revision = reached })
	return nil
}
