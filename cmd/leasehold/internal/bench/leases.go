package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"
)

// leases are the Leases that a mode works on. They stay after the run, and the next run reuses them.
type leases struct {
	base
	namespace string
	states    []leaseState
}

func leaseName(i int) string { return fmt.Sprintf("lease-%06d", i) }

// prepare creates the Leases that are not there yet.
func (l *leases) prepare(ctx context.Context) error {
	versions, err := l.client(0).versions(ctx, l.namespace)
	if err != nil {
		return err
	}
	l.states = make([]leaseState, l.spec.Leases)
	return forEach(ctx, len(l.states), max(32, l.spec.Workers), func(i int, s *scratch) (err error) {
		state := &l.states[i]
		*state = leaseState{namespace: l.namespace, name: leaseName(i)}
		if state.version = versions[state.name]; state.version != "" {
			return nil
		}
		s.body = l.encoding.lease(s.body[:0], state, time.Now())
		if err := l.call(i, http.MethodPost, collectionPath(l.namespace)).send(ctx, s.body, &s.reply); err != nil {
			return fmt.Errorf("failed to create %s: %w", state.name, err)
		}
		state.version, err = l.encoding.version(s.reply.Bytes())
		return err
	})
}

// forEach calls do for 0 to n-1 in several workers. After an error, or when ctx ends, it only waits for the calls in progress.
func forEach(ctx context.Context, n, workers int, do func(i int, s *scratch) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for worker := range workers {
		group.Go(func() error {
			var s scratch
			for i := worker; i < n && ctx.Err() == nil; i += workers {
				if err := do(i, &s); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	}
	return group.Wait()
}

// page holds the fields of a JSON list that this package reads.
type page struct {
	Metadata struct{ ResourceVersion, Continue string }
	Items    []struct {
		Metadata struct{ Name, ResourceVersion string }
	}
}

func (c *client) page(ctx context.Context, namespace, query string) (p page, err error) {
	var reply bytes.Buffer
	if err := c.prepare(http.MethodGet, collectionPath(namespace)+"?"+query, "", "application/json").send(ctx, nil, &reply); err != nil {
		return p, err
	}
	err = json.Unmarshal(reply.Bytes(), &p)
	return p, err
}

// versions returns the resourceVersions of a namespace's Leases by name.
func (c *client) versions(ctx context.Context, namespace string) (map[string]string, error) {
	versions := map[string]string{}
	for next := ""; ; {
		p, err := c.page(ctx, namespace, "limit=10000&continue="+url.QueryEscape(next))
		if err != nil {
			return nil, err
		}
		for _, item := range p.Items {
			versions[item.Metadata.Name] = item.Metadata.ResourceVersion
		}
		if next = p.Metadata.Continue; next == "" {
			return versions, nil
		}
	}
}
