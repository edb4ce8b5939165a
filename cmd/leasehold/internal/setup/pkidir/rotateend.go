package pkidir

import (
	"context"
	"fmt"
	"io"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// endRotation takes the last step of a rotation whose finish has just been delivered to all hosts. It reports whether it
// has changed the directory, which then needs another delivery.
func endRotation(ctx context.Context, dir string, stderr io.Writer) (ended bool, err error) {
	place := ca.Place{Dir: dir, Force: true, Days: ca.CertificateDays, Given: func(string) bool { return false }}
	r := Rotation{Dir: Dir{Place: place, Out: fileset.Set{Force: true}}, phase: PhaseFinish, inDelivery: true}
	hasKeys := fileset.Exists(r.state("new-ca.key")) // a checkout leaves the step to the directory that has them
	if !hasKeys || r.checkOrder() != nil || r.last != PhaseFinish {
		return false, nil
	}
	err = r.Update(io.Discard, stderr, func() error { return r.Run(ctx, PhaseFinish) })
	if err != nil {
		return false, fmt.Errorf("the hosts are updated, but clients and proxies still trust the old CA: %w", err)
	}
	return true, nil
}
