package datadir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/fsm"
)

// Directory is a data directory that this process has locked, with what its files tell a node that starts.
type Directory struct {
	Incarnation string     // random name of the directory
	Restored    *fsm.State // state with which a new cluster begins, nil for an empty one
	Rejoin      *Rejoin    // what a Repair has left for this start, nil if none has

	unlock func() error
}

// Open locks the data directory of node id, which is made if it is missing, and finds out whether the node may start from it. It first
// waits until the disk takes a write, or ctx ends: it calls report with the reason for the wait, each time that changes, and with nil
// once the wait is over. On a full disk it deletes redundant data, under the lock, before it waits.
//
// Then the directory must be free, its node must not have been found to differ from the others, a Repair must have prepared it for this
// node if for any, its name must be there if it has a log, and a restored state must be whole.
func Open(ctx context.Context, dir, id string, report func(reason error)) (*Directory, error) {
	if err := durable.MkdirAll(dir, 0o700); errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: create the directory as root, and change its owner to the user that runs the node", err)
	} else if err != nil {
		return nil, err
	}
	if err := waitForDisk(ctx, dir, report); err != nil {
		return nil, err
	}
	unlock, err := lock(dir)
	if err != nil {
		return nil, err
	}
	d := &Directory{unlock: unlock}
	if err := d.read(dir, id); err != nil {
		return nil, errors.Join(err, unlock())
	}
	return d, nil
}

func (d *Directory) read(dir, id string) (err error) {
	d.Rejoin, err = rejoinOf(dir, id)
	if err := errors.Join(notInterrupted(dir), NotDiffering(dir), err); err != nil {
		return err
	}
	if d.Incarnation, err = incarnation(dir); err != nil {
		return err
	}
	d.Restored, err = restored(dir)
	return err
}

// Close unlocks the directory. Further calls do nothing.
func (d *Directory) Close() error { return d.unlock() }

// encode returns a value as one line of JSON.
func encode(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // no type here has a field that JSON cannot take
	}
	return append(data, '\n')
}

// removeFile removes a file, which need not exist.
func removeFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
