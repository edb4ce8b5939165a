package move

import (
	"context"
	"time"

	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// sealTime is how long one round writes seals. The next round continues with the objects that are still readable.
const sealTime = 5 * time.Second

// seal makes etcd's old objects unreadable, in the phase Own. It returns nil only if it has found or made all of them
// sealed. The mark of an earlier seal is no proof: a direct writer or `snapshot to-etcd` may have written since.
func (r *round) seal(ctx context.Context) error {
	readable, _, err := r.Etcd.Survey(ctx, r.Move.Candidates, r.gate.Now)
	if err != nil {
		return err
	}
	ours := r.gate.Gate == r.closed()
	if len(readable) == 0 && (r.gate.Sealed || !ours) {
		return nil
	}
	if !ours { // this store may hold a backup from before a rollback, and etcd the Leases that are in use
		return refuse("Leasehold's Leases came from a backup, and the main etcd has %d readable Leases, such as %.300q, that may be newer. "+
			"If Leasehold was restored, read \"After a restore\" in docs/reference/live-migration.md first. "+
			"If all kube-apiservers use Leasehold, delete the old Leases with `etcdctl del --prefix %s`",
			len(readable), readable[0].Key, r.Etcd.Prefix(mainetcd.Leases))
	}

	// The write that closed the gate serves as the claim while it is the gate's last: no rollback has begun then, and
	// one that begins voids it. A further write would make the relay drop etcd's last events: see Found.JustClosed.
	claim := mainetcd.Claim(r.gate.Since)
	if uint64(r.gate.Since) != r.Cursor {
		claim, err = r.Etcd.Claim(ctx, r.closed())
		if err != nil {
			return err
		}
		readable, _, err = r.Etcd.Survey(ctx, r.Move.Candidates, int64(claim))
		if err != nil {
			return err
		}
	}
	began := time.Now()
	err = r.Etcd.Seal(ctx, claim, readable, func(done int) error {
		if done < len(readable) && time.Since(began) > sealTime {
			return wait("sealing the old Leases in the main etcd: %d are left", len(readable)-done)
		}
		return nil
	})
	if isLasting(err) {
		return refuse("the Leases are in Leasehold, but the main etcd rejected the seal of its old Leases: %s. "+
			"Fix that, and run `leasehold move cut` again", status.Convert(err).Message())
	}
	if err != nil {
		return err
	}
	r.gate.Sealed = true
	return nil
}
