package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// watch renews Leases while many watches receive the renewals, and measures how long each renewal takes to reach each watcher. The
// renewTime of an event is the intended start of the renewal that caused it.
type watch struct {
	renew
	cancel  context.CancelFunc
	running errgroup.Group
	from    atomic.Int64 // Unix microseconds: renewals that should have started before this are not counted

	mu      sync.Mutex // guards latency, which is too large to have one for each of thousands of watches
	latency histogram
}

func (w *watch) prepare(ctx context.Context) error {
	if err := w.renew.prepare(ctx); err != nil {
		return err
	}
	now, err := w.client(0).page(ctx, w.namespace, "limit=1")
	if err != nil {
		return err
	}
	ctx, w.cancel = context.WithCancel(ctx)
	// Watches open a few at a time, since each may need a TLS handshake.
	err = forEach(ctx, w.spec.Watchers, 16, func(i int, _ *scratch) error {
		if err := w.open(ctx, i, now.Metadata.ResourceVersion); err != nil {
			return fmt.Errorf("watch %d of %d: %w", i+1, w.spec.Watchers, err)
		}
		return nil
	})
	if err != nil {
		w.cancel()
		return errors.Join(err, w.running.Wait())
	}
	w.from.Store(time.Now().Add(w.spec.Warmup).UnixMicro())
	return nil
}

// open starts the i-th watch.
func (w *watch) open(ctx context.Context, i int, version string) error {
	path := collectionPath(w.namespace) + "?watch=true&timeoutSeconds=86400&resourceVersion=" + version
	if w.spec.WatchByName {
		path += "&fieldSelector=metadata.name%3D" + leaseName(i%w.spec.Leases)
	}
	ctx, cancel := context.WithCancel(ctx)
	limit := time.AfterFunc(callTimeout, cancel)
	response, err := w.call(i, http.MethodGet, path).open(ctx, nil)
	if !limit.Stop() {
		return fmt.Errorf("no response within %s: the server may have reached its connection limit", callTimeout)
	}
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return &statusError{code: response.StatusCode, body: "watch rejected"}
	}
	w.running.Go(func() error { return w.read(ctx, response.Body) })
	return nil
}

// read counts events until ctx ends.
func (w *watch) read(ctx context.Context, events io.ReadCloser) error {
	defer events.Close()
	lines := bufio.NewReaderSize(events, 8<<10)
	for {
		line, err := lines.ReadSlice('\n')
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("watch closed: %w", err)
		}
		if err := w.note(line, time.Now()); err != nil {
			return err
		}
	}
}

func (w *watch) note(line []byte, now time.Time) error {
	text, ok := between(line, `"renewTime":"`)
	if !ok {
		var event struct {
			Type string `json:"type"`
		}
		if err := json.Unmarshal(line, &event); err != nil || event.Type == "ERROR" {
			return fmt.Errorf("unexpected watch event: %s", clip(string(line), 300))
		}
		return nil // a bookmark
	}
	intended, err := time.Parse(microTime, text)
	if err != nil {
		return err
	}
	if intended.UnixMicro() >= w.from.Load() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.latency.record(now.Sub(intended))
	}
	return nil
}

func (w *watch) finish(context.Context) (*histogram, error) {
	w.cancel()
	return &w.latency, w.running.Wait()
}
