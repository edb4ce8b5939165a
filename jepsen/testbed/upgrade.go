package testbed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// refusedWithin is longer than a server needs to start and refuse its files.
const refusedWithin = 20 * time.Second

// Upgrade implements nemesis.Operator.
func (t *Testbed) Upgrade(name string) (version string, err error) {
	if err := t.Supports(nemesis.CanExchange); err != nil {
		return "", err
	}
	return t.versions[t.options.Binary], t.withNode("upgrade", name, func(n *node) error {
		n.unmigrated = n.unmigrated || n.binary != t.options.Binary && len(segments(n.data())) > 0
		n.binary = t.options.Binary
		return nil
	})
}

// TryFormer implements nemesis.Operator. The output of the last attempt is in the node's former.log.
func (t *Testbed) TryFormer(ctx context.Context, name string) (tried bool, err error) {
	err = t.whileDown("test a downgrade of", name, func(n *node) error {
		if n.unmigrated || len(segments(n.data())) == 0 || n.image != nil && n.image.full { // on a full disk a server waits before it reads
			return nil
		}
		log := filepath.Join(n.dir, "former.log")
		if err := errors.Join(ctx.Err(), os.RemoveAll(log)); err != nil {
			return err
		}
		argv := slices.Concat([]string{t.options.Former}, t.flags(n), t.options.Flags)
		p, err := startProcess(t.net.thread(n.id), argv, t.options.environment(), log, func(*process) {})
		if err != nil {
			return err
		}
		tried = true
		return awaitRefusal(p, log)
	})
	return tried, err
}

// awaitRefusal returns nil if a server fails and names the file that it cannot read. It kills one that keeps running.
func awaitRefusal(p *process, log string) error {
	if !p.await(refusedWithin) {
		err := p.signal(syscall.SIGKILL)
		p.await(killedWithin)
		return errors.Join(fmt.Errorf("%w: the process was still running after %s", nemesis.ErrWentBack, refusedWithin), err)
	}
	if said := strings.Join(logTail(log, 3), "; "); p.err == nil || !strings.Contains(said, boltFile) {
		return fmt.Errorf("%w: the process exited (%s) without the expected error about %s; its log ends with: %s", nemesis.ErrWentBack, p.cmd.ProcessState, boltFile, said)
	}
	return nil
}
