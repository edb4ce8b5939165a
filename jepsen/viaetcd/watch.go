package viaetcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// progressInterval is how often a watch with bookmarks asks for progress.
const progressInterval = 250 * time.Millisecond

// event is a line of a watch.
type event struct {
	Type   string `json:"type"`
	Object any    `json:"object"`
}

// watch returns the lines of a watch once the node has created it. Like the watch cache, it has a gRPC stream to itself. If that breaks,
// etcd's client resumes it.
func (t *Transport) watch(ctx context.Context, q query) (io.ReadCloser, error) {
	events, revision, err := t.initialEvents(ctx, q)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), time.Duration(*cmp.Or(q.TimeoutSeconds, new(int64(3600))))*time.Second)
	watcher := clientv3.NewWatchFromWatchClient(pb.NewWatchClient(t.conn), t.client.Client)
	stop := func() {
		cancel()
		watcher.Close()
	}
	responses := watcher.Watch(ctx, q.key, clientv3.WithRange(q.end), clientv3.WithRev(revision+1), clientv3.WithPrevKV(),
		clientv3.WithProgressNotify(), clientv3.WithCreatedNotify())
	if first := <-responses; !first.Created {
		stop()
		return nil, cmp.Or(first.Err(), errors.New("the node did not create the watch"))
	}
	lines, out := io.Pipe()
	go func() {
		defer stop()
		out.CloseWithError(q.relay(ctx, watcher, responses, events, json.NewEncoder(out)))
	}()
	return lines, nil
}

// initialEvents returns the events with which a watch begins, and the revision after which its changes follow.
func (t *Transport) initialEvents(ctx context.Context, q query) (events []event, revision int64, err error) {
	if revision = number(q.ResourceVersion); revision > 0 && q.SendInitialEvents == nil {
		return nil, revision, nil
	}
	list, err := t.list(ctx, q)
	if err != nil {
		return nil, 0, err
	}
	for _, lease := range list.Items {
		events = append(events, event{"ADDED", &lease})
	}
	if q.SendInitialEvents != nil {
		events = append(events, bookmark(list.ResourceVersion, map[string]string{metav1.InitialEventsAnnotationKey: "true"}))
	}
	return events, number(list.ResourceVersion), nil
}

// relay writes events, and then those of all responses.
func (q query) relay(ctx context.Context, watcher clientv3.Watcher, responses clientv3.WatchChan, events []event, out *json.Encoder) error {
	for progress := time.Tick(progressInterval); ; {
		for ; len(events) > 0; events = events[1:] {
			if err := out.Encode(events[0]); err != nil {
				return err
			}
		}
		select {
		case <-progress:
			if q.AllowWatchBookmarks {
				_ = watcher.RequestProgress(ctx) // responses reports the end of the stream
			}
		case response, open := <-responses:
			if !open {
				return nil
			}
			events = q.events(&response)
		}
	}
}

// events returns what the watch shows of a response. Progress is a bookmark.
func (q query) events(response *clientv3.WatchResponse) (events []event) {
	if err := response.Err(); err != nil {
		return []event{{"ERROR", statusOf(err)}}
	}
	if response.IsProgressNotify() && q.AllowWatchBookmarks {
		return []event{bookmark(text(response.Header.Revision), nil)}
	}
	for _, e := range response.Events {
		var next *coordinationv1.Lease
		previous, err := decode(e.PrevKv)
		if err == nil && e.Type == clientv3.EventTypePut {
			next, err = decode(e.Kv)
		}
		switch {
		case err != nil || e.IsCreate() != (previous == nil):
			events = append(events, event{Type: "etcd event with an invalid value, prev_kv or create_revision"}) // the checkers report an unknown type
		case q.matches(previous) && q.matches(next):
			events = append(events, event{"MODIFIED", next})
		case q.matches(next):
			events = append(events, event{"ADDED", next})
		case q.matches(previous):
			previous.ResourceVersion = text(e.Kv.ModRevision)
			events = append(events, event{"DELETED", previous})
		}
	}
	return events
}

func bookmark(resourceVersion string, annotations map[string]string) event {
	return event{"BOOKMARK", &coordinationv1.Lease{TypeMeta: leaseType, ObjectMeta: metav1.ObjectMeta{ResourceVersion: resourceVersion, Annotations: annotations}}}
}
