package leases

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/resourceversion"
)

const (
	probeAfter   = 2 * time.Second // of silence on a watch
	probeTimeout = 3 * time.Second
	watchFor     = 5 * time.Minute
	minPause     = 250 * time.Millisecond // before a reconnect
	maxPause     = 4 * time.Second
)

// follow reports changes until ctx ends, and reconnects after failures. It fails only if the first watch is refused: later, even 401 and
// 403 may pass, when a token is renewed or a server has finished starting.
func (c *client) follow(ctx context.Context, report func(update)) error {
	watched := false
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		began := time.Now()
		accepted, err := c.resume(ctx, report)
		watched = watched || accepted
		switch {
		case ctx.Err() != nil:
			return nil
		case !watched && permanent(err):
			return err
		case needsList(err):
			c.version = ""
		case err != nil:
			c.nextServer()
		}
		if err != nil {
			report(update{kind: cut, at: c.now(), err: err})
		}
		if accepted && time.Since(began) > maxPause {
			pause = minPause
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
	}
}

// resume lists if necessary, and runs one watch to its end.
func (c *client) resume(ctx context.Context, report func(update)) (accepted bool, err error) {
	if c.version == "" {
		all, err := c.list(ctx)
		if err != nil {
			return false, err
		}
		report(all)
	}
	var probing sync.WaitGroup
	defer probing.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	overdue := time.AfterFunc(connectTimeout, func() { cancel(silence(connectTimeout)) })
	defer overdue.Stop()

	from := c.version
	body, err := c.get(ctx, c.collection(c.namespace, url.Values{
		"watch": {"true"}, "resourceVersion": {from}, "labelSelector": {c.selector},
		"allowWatchBookmarks": {"true"}, "timeoutSeconds": {fmt.Sprint(watchFor.Seconds())},
	}))
	if err != nil {
		return false, err
	}
	defer body.Close()
	overdue.Reset(watchFor + connectTimeout)
	report(update{kind: opened, at: c.now()})

	quiet := time.NewTicker(probeAfter)
	defer quiet.Stop()
	probing.Go(func() { cancel(c.probe(ctx, quiet.C, from, report)) })
	for events := json.NewDecoder(body); ; quiet.Reset(probeAfter) {
		next, err := c.readEvent(events)
		if errors.Is(err, io.EOF) {
			return true, context.Cause(ctx)
		}
		if err != nil {
			return true, cmp.Or(context.Cause(ctx), fmt.Errorf("watch %s: %w", c.servers[0].URL, err))
		}
		report(next)
	}
}

func (c *client) readEvent(events *json.Decoder) (update, error) {
	var event struct {
		Type   string
		Object json.RawMessage
	}
	if err := events.Decode(&event); err != nil {
		return update{}, err
	}
	if event.Type == "ERROR" {
		status := new(refusal)
		return update{}, cmp.Or[error](json.Unmarshal(event.Object, status), status)
	}
	var o object
	if err := json.Unmarshal(event.Object, &o); err != nil {
		return update{}, err
	}
	c.version = o.Metadata.ResourceVersion
	switch event.Type {
	case "ADDED", "MODIFIED":
		return update{kind: written, at: c.now(), leases: []*lease{o.lease()}}, nil
	case "DELETED":
		return update{kind: deleted, at: c.now(), leases: []*lease{o.lease()}}, nil
	}
	return update{kind: alive, at: c.now()}, nil
}

// probe checks that the server answers whenever the watch is quiet. The watch alone looks the same if the holders have stopped, if the
// server hangs, and if the server was restored to a version before from. A list of one name is cheap and needs no further right.
func (c *client) probe(ctx context.Context, quiet <-chan time.Time, from string, report func(update)) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-quiet:
		}
		sent := c.now()
		p, err := c.page(ctx, cmp.Or(c.namespace, "default"), url.Values{"fieldSelector": {"metadata.name=leasehold-probe"}}, probeTimeout)
		if err != nil {
			return err
		}
		if order, err := resourceversion.CompareResourceVersion(p.Metadata.ResourceVersion, from); err == nil && order < 0 {
			return errWentBack
		}
		report(update{kind: alive, at: sent})
	}
}
