package leaselock

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// part is one of the two locks. As client-go's locks do, it writes at the version that it last read or wrote.
type part struct {
	resourcelock.Interface
	name    string // for errors, since both locks usually have the same description
	missing bool   // at the last read, and not created since
}

func (p *part) read(ctx context.Context) (resourcelock.LeaderElectionRecord, []byte, error) {
	record, raw, err := p.Get(ctx)
	p.missing = apierrors.IsNotFound(err)
	if err != nil {
		return resourcelock.LeaderElectionRecord{}, nil, p.wrap(err)
	}
	return *record, raw, nil
}

// write overwrites a version that it has not read only if that names this elector, as when both parts are the same Lease.
func (p *part) write(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	write := p.Update
	if p.missing {
		write = p.Create
	}
	err := write(ctx, record)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		if current, _, unread := p.read(ctx); unread == nil && current.HolderIdentity == p.Identity() {
			err = p.Update(ctx, record)
		}
	}
	if err == nil {
		p.missing = false
	}
	return p.wrap(err)
}

// release checks the holder itself. client-go 0.34 to 0.37 read the lock before a release, but ignore who holds it.
func (p *part) release(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	current, _, err := p.read(ctx)
	if err != nil && !p.missing {
		return err
	}
	if current.HolderIdentity != p.Identity() {
		return nil
	}
	return p.write(ctx, record)
}

func (p *part) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", p.name, p.Describe(), err)
}
