package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

const (
	diskProbeFile  = "probe.tmp"
	diskProbeBytes = raftstore.SegmentBytes + 1<<20 // a start may begin a segment, and bolt grows its file in steps
	diskProbePause = time.Second
	reclaimPause   = time.Minute // each attempt reads the whole log
)

// waitForDisk returns once it can write, sync and remove a file in dir. Until then it calls report with the reason,
// each time that changes, and with nil when a wait is over. Raft panics on a full disk as soon as it votes; a node that
// waits here instead can tell its operator what is wrong.
func waitForDisk(ctx context.Context, dir string, report func(reason error)) error {
	var attempted time.Time
	return waitForProbe(ctx, func() error {
		err := probeDisk(dir)
		if !raftstore.OutOfSpace(err) || time.Since(attempted) < reclaimPause {
			return err
		}
		attempted = time.Now()
		_ = reclaim(dir) // the start reports a directory that is locked or corrupt
		return probeDisk(dir)
	}, report)
}

// reclaim frees the space that the node's own leftovers and redundant data occupy, so that it never waits for that space.
func reclaim(dir string) error {
	unlock, err := lock(dir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := NotDiffering(dir); err != nil { // keep the evidence
		return err
	}
	return raftstore.ReclaimDirectory(dir)
}

func waitForProbe(ctx context.Context, probe func() error, report func(reason error)) error {
	reported := ""
	tell := func(reason error) {
		if reason.Error() != reported {
			reported = reason.Error()
			report(reason)
		}
	}
	for {
		// A probe of a disk that hangs cannot be cancelled, so this waits for it until ctx ends.
		result := make(chan error, 1)
		go func() { result <- probe() }()
		err := errors.New("disk is not responding: a test write and fsync has not completed")
		select {
		case err = <-result:
		case <-time.After(diskProbePause):
			tell(err)
			select {
			case err = <-result:
			case <-ctx.Done():
				return fmt.Errorf("%w: %w", ctx.Err(), err)
			}
		}
		if err == nil {
			if reported != "" {
				report(nil)
			}
			return nil
		}
		tell(err)
		select {
		case <-time.After(diskProbePause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// probeDisk does once what the stores will do: create, write, sync, remove, and sync the directory.
func probeDisk(dir string) error {
	path := filepath.Join(dir, diskProbeFile)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, diskProbeBytes))
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close(), os.Remove(path), durable.Dir(dir))
}
