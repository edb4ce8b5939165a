package testbed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// remount mounts the disk, after unmounting it if necessary.
func (i *image) remount() error {
	if err := i.unmount(); err != nil {
		return err
	}
	if err := mountImage(i.file, i.mount); err != nil {
		return err
	}
	i.mounted = true
	return i.applyFull()
}

// unmount waits a little while files are open on the disk, as those of a process that was just killed.
func (i *image) unmount() (err error) {
	if !i.mounted {
		return nil
	}
	wait.Poll(context.Background(), 10*time.Millisecond, killedWithin, func() bool {
		err = unix.Unmount(i.mount, 0)
		return !errors.Is(err, unix.EBUSY)
	})
	if err != nil {
		return fmt.Errorf("failed to unmount %s: %w", i.mount, err)
	}
	i.mounted = false
	return nil
}

func (i *image) make(size int64) error {
	if err := os.MkdirAll(i.mount, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(i.file, nil, 0o600); err != nil {
		return err
	}
	if err := os.Truncate(i.file, size); err != nil {
		return err
	}
	// Reserve no space for root, because the nodes run as root.
	if out, err := exec.Command("mkfs.ext4", "-q", "-F", "-m", "0", i.file).CombinedOutput(); err != nil {
		return fmt.Errorf("mkfs.ext4: %w: %s", err, bytes.TrimSpace(out))
	}
	return i.remount()
}

// remove removes all that make has created, even if make failed.
func (i *image) remove() error {
	if err := i.unmount(); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(i.file), os.RemoveAll(i.mount))
}

// noLogFlush shuts a filesystem down like a loss of power: nothing more is written, not even the journal.
const (
	shutDownRequest = 0x8004587d // EXT4_IOC_SHUTDOWN
	noLogFlush      = 2
)

func (i *image) shutDown() error {
	root, err := os.Open(i.mount)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := unix.IoctlSetPointerInt(int(root.Fd()), shutDownRequest, noLogFlush); err != nil {
		return fmt.Errorf("failed to shut down the filesystem on %s: %w", i.mount, err)
	}
	return nil
}

// applyFull fills the disk or frees the space, as full says.
func (i *image) applyFull() error {
	ballast := filepath.Join(i.mount, "ballast")
	if !i.full {
		return os.RemoveAll(ballast)
	}
	file, err := os.OpenFile(ballast, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	end := info.Size()
	for piece := int64(16 << 20); piece >= 4<<10; {
		switch err := unix.Fallocate(int(file.Fd()), 0, end, piece); {
		case err == nil:
			end += piece
		case errors.Is(err, unix.ENOSPC):
			piece /= 2
		case !errors.Is(err, unix.EINTR):
			return fmt.Errorf("failed to allocate disk space: %w", err)
		}
	}
	return file.Sync()
}

// mountImage mounts a file that holds a filesystem. Unmounting it also releases the loop device.
func mountImage(file, target string) error {
	backing, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer backing.Close()
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer control.Close()
	for range 100 { // another process may take the free device first
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return fmt.Errorf("failed to find a free loop device: %w", err)
		}
		device := fmt.Sprintf("/dev/loop%d", number)
		loop, err := os.OpenFile(device, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		config := unix.LoopConfig{Fd: uint32(backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
		err = unix.IoctlLoopConfigure(int(loop.Fd()), &config)
		if errors.Is(err, unix.EBUSY) {
			loop.Close()
			continue
		}
		if err == nil {
			err = unix.Mount(device, target, "ext4", unix.MS_NOATIME, "")
		}
		loop.Close() // the mount holds it now; without one it is free again
		if err != nil {
			return fmt.Errorf("failed to mount %s using %s: %w", file, device, err)
		}
		return nil
	}
	return fmt.Errorf("failed to mount %s: no loop device is free", file)
}

// newImage creates and mounts a disk of size bytes below dir.
func newImage(dir string, size int64) (*image, error) {
	i := &image{file: filepath.Join(dir, "disk.img"), mount: filepath.Join(dir, "disk")}
	if err := i.make(size); err != nil {
		return nil, errors.Join(err, i.remove())
	}
	return i, nil
}
