package move

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

const (
	// jump lies between etcd's revision at the cut and Leasehold's first. At 1,000 writes a second etcd needs 30 years for it.
	jump = 1_000_000_000_000
	// ownJump lies between Leasehold's revisions before and after the cut, and exceeds the number of commands that a cut needs. It is small
	// because a restored cluster's revision must stay behind the Unix time in microseconds, at which the next restore begins.
	ownJump = 1_000_000
	// A command to the log has at most this many copies, and unless it has one, this many bytes of them.
	commandCopies, commandBytes = 1000, 256 << 10
)

var errOutlasted = errors.New("etcd compacted its history before the copy was complete; the copy will restart after a pause")

// copyAndFollow makes the copy equal to etcd, and keeps it so. It does not trust an earlier copy: etcd may have been restored since.
func (v *Mover) copyAndFollow(ctx context.Context, p *place, gate mainetcd.Found) error {
	_, candidates := v.seen.wanted()
	p.Candidates = p.Candidates || candidates
	if err := v.copyAt(ctx, p, gate.Now); err != nil {
		return err
	}
	v.seen.fail(ofStep, nil)
	return v.follow(ctx, p)
}

// takeOver copies the last changes before the gate closed, and makes this store take writes.
func (v *Mover) takeOver(ctx context.Context, p *place, gate mainetcd.Found) error {
	if p.Cursor > 0 && p.Cursor < uint64(gate.Since) {
		if err := v.follow(ctx, p); !errors.Is(err, errOutlasted) {
			return err
		}
	}
	if p.Cursor < uint64(gate.Since) {
		err := v.copyAt(ctx, p, gate.Since)
		if errors.Is(err, errOutlasted) {
			err = v.copyAt(ctx, p, gate.Now) // only a direct writer has changed anything since
		}
		if errors.Is(err, errOutlasted) {
			err = rpctypes.ErrCompacted // calls are waiting, so no long pause
		}
		if err != nil {
			return err
		}
	}
	return v.commit(ctx, p, p.taken(p.Move), nil)
}

// taken returns the record with which this store takes over.
func (p *place) taken(m fsm.Move) fsm.Move {
	m.Phase, m.Base, m.Returned = fsm.Own, max(m.Cursor+jump, p.expect+ownJump), 0
	return m
}

// copyAt makes the copy equal to etcd at a revision.
func (v *Mover) copyAt(ctx context.Context, p *place, revision int64) error {
	defer v.seen.progress("", 0, 0)
	next, resources := p.Move, mainetcd.Resources(p.Candidates)
	next.Cursor, next.Last, next.LastCandidate, next.Skipped = uint64(revision), uint64(revision), uint64(revision), ""
	state, there := v.Node.State(), make(map[fsm.Key]bool) // the first commit fails unless state is that of p.expect
	var copies []*fsm.Object
	err := v.Etcd.List(ctx, resources, revision, func(page *pb.RangeResponse) error {
		v.seen.progress("read from etcd", len(there), len(there)+int(page.Count))
		for _, kv := range page.Kvs {
			key, _ := v.Etcd.Parse(kv.Key, resources)
			if there[key] = true; !v.equal(state.Get(key), kv) || state.Get(key).Revision != uint64(kv.ModRevision) {
				copies = append(copies, v.copyOf(key, kv, &next))
			}
		}
		return nil
	})
	if errors.Is(err, rpctypes.ErrGRPCCompacted) {
		return errOutlasted
	}
	if err != nil {
		return err
	}
	p.Cursor = 0
	return v.store(ctx, p, next, append(copies, deletions(state, there)...))
}

// forget deletes the copy after the last step, so that no later move can revive it.
func (v *Mover) forget(ctx context.Context, p *place) error {
	p.Cursor = 0
	return v.store(ctx, p, fsm.Move{Phase: fsm.Away, Epoch: p.Epoch}, deletions(p.state, nil))
}

// deletions returns a copy that deletes for each Lease and LeaseCandidate that is not to be kept.
func deletions(state *fsm.State, keep map[fsm.Key]bool) (copies []*fsm.Object) {
	for _, resource := range mainetcd.Resources(true) {
		for o := range state.Scan(resource, "", "") {
			if !keep[o.Key] {
				copies = append(copies, &fsm.Object{Key: o.Key})
			}
		}
	}
	return copies
}

// follow copies etcd's changes after p.Cursor. It takes over at the event that closes the gate, and returns at any other of the gate.
func (v *Mover) follow(ctx context.Context, p *place) error {
	resources, open := mainetcd.Resources(p.Candidates), p.open()
	look := func(ctx context.Context) (int64, error) { return v.heartbeat(ctx, open) }
	return v.watch(ctx, resources, int64(p.Cursor), look, func(events []*mvccpb.Event) (done bool, err error) {
		next, copies := p.Move, []*fsm.Object(nil)
		for _, event := range events {
			next.Cursor = uint64(event.Kv.ModRevision)
			if key, moves := v.Etcd.Parse(event.Kv.Key, resources); moves {
				copies = append(copies, v.copyOf(key, event.Kv, &next))
				if key.Resource == mainetcd.Candidates {
					next.LastCandidate = next.Cursor
				} else {
					next.Last = next.Cursor
				}
			} else if string(event.Kv.Key) == v.Etcd.GateKey() {
				if mainetcd.Gate(event.Kv.Value) != p.closed() {
					return true, nil
				}
				next, done = p.taken(next), true
				break
			}
		}
		if err = v.store(ctx, p, next, copies); err == nil {
			v.seen.copied(int64(next.Cursor))
		}
		return done, err
	})
}

// heartbeat returns a revision whose event the watch must get: that of a new stamp, whose delay is the copy's lag, or else the gate's.
func (v *Mover) heartbeat(ctx context.Context, open mainetcd.Gate) (int64, error) {
	sent := time.Now()
	revision, err := v.Etcd.Stamp(ctx, open)
	if refused, ok := errors.AsType[*mainetcd.GateError](err); ok {
		if refused.Gate == "" {
			return 0, errReopen
		}
		return refused.Since, nil
	}
	if err != nil {
		return 0, err
	}
	v.seen.await(revision, sent)
	if v.checkSkipped(ctx) {
		return 0, errReopen // other keys may have been skipped before that one
	}
	if _, candidates := v.seen.wanted(); candidates && !v.Node.State().Move().Candidates {
		return 0, errReopen
	}
	return revision, nil
}

// copyOf returns the copy of a version. A value that Leasehold cannot store deletes the copy, and is noted in the record: an error would
// make a cut hang that has begun.
func (v *Mover) copyOf(key fsm.Key, kv *mvccpb.KeyValue, record *fsm.Move) *fsm.Object {
	if mainetcd.IsDelete(kv) {
		return &fsm.Object{Key: key}
	}
	o, err := v.decode(kv)
	if err != nil {
		record.Skipped = string(kv.Key)
		return &fsm.Object{Key: key}
	}
	o.Revision, o.Created = uint64(kv.ModRevision), uint64(kv.CreateRevision)
	return o
}

func (v *Mover) decode(kv *mvccpb.KeyValue) (*fsm.Object, error) {
	switch {
	case mainetcd.IsSealed(kv):
		return nil, errors.New("the value was sealed in an earlier migration. To restore the value, run `leasehold move unseal` or `leasehold snapshot to-etcd`")
	case len(kv.Value) > mainetcd.MaxValue:
		return nil, fmt.Errorf("the value has %d bytes, and the limit is %d", len(kv.Value), mainetcd.MaxValue)
	}
	return v.Keys.Decode(kv.Key, kv.Value)
}

// equal reports whether an object, which may be nil, has the same value as one in etcd.
func (v *Mover) equal(o *fsm.Object, kv *mvccpb.KeyValue) bool {
	if o == nil {
		return false
	}
	_, value, _ := v.Keys.Encode(o)
	return bytes.Equal(value, kv.Value)
}

// checkSkipped keeps the alarm on while etcd has a value that Leasehold cannot store under the key that the record names. stale means that
// the record names a key that has none.
func (v *Mover) checkSkipped(ctx context.Context) (stale bool) {
	key, alarm := v.Node.State().Move().Skipped, ""
	if key != "" {
		read, err := v.Etcd.Range(ctx, &pb.RangeRequest{Key: []byte(key)})
		if err != nil {
			return false // the next look tries again
		}
		for _, kv := range read.Kvs {
			if original := mainetcd.Original(kv); original != nil && v.Node.State().Move().Phase == fsm.Own {
				kv = original // the seal does not make up for the missing copy
			}
			if _, err := v.decode(kv); err != nil && (!mainetcd.IsSealed(kv) || v.Node.State().Move().Phase != fsm.Own) {
				alarm = fmt.Sprintf("%.300q in the main etcd was not copied to Leasehold: %v. Rewrite or delete that key in the main etcd", key, err)
			}
		}
	}
	v.seen.alarm(skipAlarm, alarm)
	return key != "" && alarm == ""
}

// store commits copies. Only the last command has the new record, so a successor repeats what is incomplete.
func (v *Mover) store(ctx context.Context, p *place, next fsm.Move, copies []*fsm.Object) error {
	step := "stored in Leasehold"
	if next.Phase == fsm.Away {
		step = "deleted from Leasehold"
	}
	for from := 0; ; {
		to, size := from, 0
		for ; to < len(copies) && to-from < commandCopies && (to == from || size+len(copies[to].Data) <= commandBytes); to++ {
			size += len(copies[to].Data)
		}
		if to == len(copies) {
			if from > 0 {
				v.seen.progress("", 0, 0)
			}
			return v.commit(ctx, p, next, copies[from:])
		}
		v.seen.progress(step, from, len(copies))
		if err := v.commit(ctx, p, p.Move, copies[from:to]); err != nil {
			return err
		}
		from = to
	}
}
