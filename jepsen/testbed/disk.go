package testbed

import (
	"errors"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// PowerLoss kills nodes, and discards what their disks had not synced.
func (t *Testbed) PowerLoss(names ...string) error {
	if err := t.Supports(nemesis.CanLosePower); err != nil {
		return err
	}
	if err := t.Kill(names...); err != nil {
		return err
	}
	var errs []error
	for _, step := range []func(*image) error{(*image).shutDown, (*image).remount} { // all disks lose power before any comes back
		for _, name := range names {
			errs = append(errs, t.withNode("simulate a power loss on", name, func(n *node) error { return step(n.image) }))
		}
	}
	return errors.Join(errs...)
}

// Fill fills a node's disk to the last byte, or frees the space again.
func (t *Testbed) Fill(name string, full bool) error {
	return t.withNode("fill the disk of", name, func(n *node) error {
		switch {
		case n.image != nil:
			n.image.full = full
			return n.image.applyFull()
		case full:
			return t.Supports(nemesis.CanFillDisk)
		}
		return nil // it was never full
	})
}

// diskBytes is the size of a node's disk: so large that only faults fill it. Its file is sparse.
const diskBytes = 1 << 30

// createDisk gives a node its own disk, and copies its data directory to it.
func (n *node) createDisk(bytes int64) (err error) {
	plain := n.data()
	if n.image, err = newImage(n.dir, bytes); err != nil {
		return err
	}
	return copyTree(n.data(), plain)
}

// removeDisk copies the data of a node that is down to a plain directory, and removes its disk, if it has one.
func (n *node) removeDisk() error {
	disk, mounted := n.image, n.data()
	if disk == nil {
		return nil
	}
	n.image = nil
	return errors.Join(replaceTree(n.data(), mounted), disk.remove())
}

// image is a disk in a file. The file holds a filesystem, which is mounted where no other process sees it. Data that the filesystem has
// not synced is only in memory, and shutting the filesystem down without its journal loses exactly that data.
type image struct {
	file, mount   string
	mounted, full bool
}
