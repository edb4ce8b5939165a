package leases

import (
	"context"
	"io"
	"time"

	"golang.org/x/sync/errgroup"
)

// view is the output of --watch.
type view interface {
	// changed is called after each update, with the keys of the Leases that may have changed.
	changed(b *board, keys []string) error
	// refresh is called at the start and once a second.
	refresh(b *board) error
}

// watch keeps b and v current until ctx ends.
func watch(ctx context.Context, c *client, b *board, v view) error {
	tasks, ctx := errgroup.WithContext(ctx)
	updates := make(chan update)
	tasks.Go(func() error {
		return c.follow(ctx, func(u update) {
			select {
			case updates <- u:
			case <-ctx.Done():
			}
		})
	})
	tasks.Go(func() error {
		err := v.refresh(b)
		for due := time.After(time.Second); err == nil; {
			select {
			case <-ctx.Done():
				return nil
			case u := <-updates:
				err = v.changed(b, b.apply(u))
			case <-due:
				err = v.refresh(b)
				due = time.After(time.Second) // counted from the end, so that a slow refresh leaves time for updates
			}
		}
		return err
	})
	return tasks.Wait()
}

// screen is the view for a terminal.
type screen struct{ out io.Writer }

func (screen) changed(*board, []string) error { return nil }

func (s screen) refresh(b *board) error {
	_, err := io.WriteString(s.out, clearScreen+frame(b, terminalOf(s.out)))
	return err
}
