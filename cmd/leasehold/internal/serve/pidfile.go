package serve

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// pidFile is the file of --pid-file. A nil pidFile does nothing.
//
// While the file has an exclusive flock, it is empty or has the ID of the process that holds the lock. pkill --logpidfile
// tests for that lock, so it never signals a process that has reused the ID. The file is never deleted, because two nodes
// could then lock different files at one path.
type pidFile struct {
	file *os.File
	held bool // the lock is exclusive; until then it is shared
}

const (
	// pidFileVariable passes the locked file across a restart in place, as "PID DESCRIPTOR".
	pidFileVariable = "_LEASEHOLD_PID_FILE"
	// pidFileProbeTime is how long claim waits for shared locks, which pkill and other starting nodes hold briefly.
	pidFileProbeTime = time.Second
	maxPIDFileBytes  = 32
)

var errPIDFileLocked = errors.New("the file is locked, so the node is already running")

// openPIDFile fails if a running node holds the file. It does not change the contents. Without a path it returns nil.
func openPIDFile(path string) (*pidFile, error) {
	if file := inheritedPIDFile(path); file != nil {
		return &pidFile{file: file, held: true}, nil
	}
	if path == "" {
		return nil, nil
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, &settings.Fault{Flag: "pid-file", Err: err}
	}
	p := &pidFile{file: file}
	err = p.lock(syscall.LOCK_SH)
	if err == nil {
		err = p.checkContents()
	}
	if err != nil {
		p.close()
		return nil, p.fault(err)
	}
	return p, nil
}

// claim locks the file for this process, and writes its ID.
func (p *pidFile) claim() error {
	if p == nil {
		return nil
	}
	if !p.held {
		// The shared lock proves that no node holds the file. Remove the stale ID before the exclusive lock vouches for it.
		if err := p.file.Truncate(0); err != nil {
			return p.fault(err)
		}
		deadline := time.Now().Add(pidFileProbeTime)
		err := p.lock(syscall.LOCK_EX)
		for errors.Is(err, errPIDFileLocked) && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
			err = p.lock(syscall.LOCK_EX)
		}
		if err != nil {
			return p.fault(err)
		}
		p.held = true
	}
	if _, err := p.file.WriteAt(fmt.Appendln(nil, os.Getpid()), 0); err != nil {
		return p.fault(err)
	}
	return nil
}

// keepAcrossRestart keeps the lock through process.Restart. If that fails, the new program locks the file again.
func (p *pidFile) keepAcrossRestart() {
	if p == nil || !p.held {
		return
	}
	if _, err := unix.FcntlInt(p.file.Fd(), unix.F_SETFD, 0); err == nil {
		_ = os.Setenv(pidFileVariable, fmt.Sprintf("%d %d", os.Getpid(), p.file.Fd())) // fails only for an invalid name
	}
}

func (p *pidFile) close() {
	if p != nil {
		p.file.Close()
	}
}

// inheritedPIDFile returns the file that keepAcrossRestart has kept, if it is still the one at path.
func inheritedPIDFile(path string) *os.File {
	value, ours := strings.CutPrefix(os.Getenv(pidFileVariable), fmt.Sprintf("%d ", os.Getpid()))
	descriptor, err := strconv.Atoi(value)
	if !ours || err != nil {
		return nil
	}
	os.Unsetenv(pidFileVariable)
	syscall.CloseOnExec(descriptor)
	file := os.NewFile(uintptr(descriptor), path)
	kept, keptErr := file.Stat()
	named, namedErr := os.Stat(path)
	if keptErr != nil || namedErr != nil || !os.SameFile(kept, named) {
		file.Close()
		return nil
	}
	return file
}

func (p *pidFile) lock(how int) error {
	err := syscall.Flock(int(p.file.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errPIDFileLocked
	}
	return err
}

// checkContents keeps a mistyped path from destroying another file.
func (p *pidFile) checkContents() error {
	data, err := io.ReadAll(io.NewSectionReader(p.file, 0, maxPIDFileBytes))
	if err != nil {
		return err
	}
	if len(data) == maxPIDFileBytes || strings.Trim(string(data), "0123456789 \r\n\x00") != "" { // a crash can leave zeros
		return errors.New("the file contains something other than a process ID")
	}
	return nil
}

func (p *pidFile) fault(err error) error {
	return &settings.Fault{Flag: "pid-file", Err: fmt.Errorf("%q: %w", p.file.Name(), err)}
}
