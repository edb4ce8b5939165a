package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// snapshotPath returns a backup of what a node's cluster stores.
const snapshotPath = "/leasehold/v1/snapshot"

func (t *Testbed) backup() string { return filepath.Join(t.options.Dir, "backup") }

// Save implements nemesis.Operator. It asks one node after another, and bypasses all network faults.
func (t *Testbed) Save(ctx context.Context) error {
	var errs []error
	for ctx.Err() == nil {
		for _, name := range t.order {
			err := t.saveFrom(ctx, name)
			if err == nil {
				return nil
			}
			errs = append(errs[:min(len(errs), len(t.order)-1)], fmt.Errorf("failed to take a backup from %s: %w", name, err))
		}
		wait.For(ctx, membersPause)
	}
	return errors.Join(append(errs, ctx.Err())...)
}

// saveFrom downloads a backup from a node, and checks with the server's own command that it is complete.
func (t *Testbed) saveFrom(ctx context.Context, name string) error {
	_, err := t.call(ctx, transferTimeout, name, http.MethodGet, snapshotPath, func(body io.Reader) error { return writeFile(t.backup(), body) })
	if err != nil {
		return err
	}
	_, err = t.run(ctx, t.options.Binary, "snapshot", "inspect", t.backup())
	return err
}

// Rebuild implements nemesis.Operator. The first node gets the content of the backup, the others get an empty directory.
func (t *Testbed) Rebuild(ctx context.Context) (string, error) {
	first := t.order[0]
	prepared := filepath.Join(t.options.Dir, "prepared")
	if err := os.RemoveAll(prepared); err != nil {
		return "", err
	}
	told, err := t.run(ctx, t.options.Binary, "snapshot", "restore", t.backup(), "--data-dir", prepared, "--id", first, "--initial-cluster", t.members(first))
	if err != nil {
		return "", err
	}
	t.epoch.Add(1)
	for _, name := range t.order {
		err := t.whileDown("replace the files of", name, func(n *node) error {
			n.joins = false
			if err := empty(n.data()); err != nil || name != first {
				return err
			}
			return copyTree(n.data(), prepared)
		})
		if err != nil {
			return "", err
		}
	}
	told, _, _ = strings.Cut(told, "\n")
	return told, nil
}
