// Package move moves a live cluster's Leases from its main etcd to Leasehold and back. docs/reference/live-migration.md has the states and the reasons.
//
// Two values decide everything: the record in the log (fsm.Move), and the gate in etcd. The leader acts on them alone, so its successor
// needs nothing from it. A store takes writes only after the other has stopped, and its last write has been copied. A node that wrongly
// believes that it leads does no harm: each command to the log compares a revision, and each write to etcd compares the gate.
//
// Run owns the goroutines that it starts. The operator's commands run on any node, and ask the others for their reports.
package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

const (
	// tick is the time between the leader's looks at the gate.
	tick = time.Second
	// logTimeout bounds a command to the log, and a read barrier.
	logTimeout = 5 * time.Second
	// The pause after a failure doubles from minRetry. It stays short while calls wait, and may grow long after a copy that loaded etcd.
	minRetry, maxRetry, maxCopyRetry = 50 * time.Millisecond, time.Second, time.Minute
)

// Node holds the methods of a cluster node that the package needs. *cluster.Node implements it, and states their contracts.
type Node interface {
	store.Node
	Summary() cluster.Status
	ClusterID(ctx context.Context) (cluster.ClusterID, error)
	RaiseLevel(ctx context.Context, level uint64) error
	TransferLeadership(ctx context.Context, to string) (leader string, err error)
	AskMembers(ctx context.Context, question string) map[string]cluster.Answer
}

// Keyspace converts between kube-apiserver's keys and values, and stored objects.
type Keyspace interface {
	Decode(key, value []byte) (*fsm.Object, error)
	Encode(o *fsm.Object) (key, value []byte, ok bool)
}

// Config configures a Mover.
type Config struct {
	Node Node
	// Etcd is nil on a node that is not set up for a move. Such a node only reports that.
	Etcd *mainetcd.Client
	Keys Keyspace
	// WatchCaches returns how many watch caches of kube-apiservers this node serves from its own store.
	WatchCaches func() int
	// Quota is the node's limit for fsm.State.Bytes, 0 for none.
	Quota int64
	// Quiet is how long no kube-apiserver may have written the wrong way before a step. Default 30 s: three renewals of its identity.
	Quiet time.Duration
	// ShortRound is the time of a round of writes to etcd after which the next may be the last, during which calls wait. Default 200 ms.
	ShortRound time.Duration
	// Logger is told each change of phase, and each alarm. Nil logs nothing.
	Logger hclog.Logger
}

// Mover is one node's part in a move. It is a prometheus.Collector.
type Mover struct {
	Config
	seen     *observer
	wished   chan struct{} // wakes the leader for the way back
	silences atomic.Int32  // watches in a row that fell silent
	adopting sync.Mutex    // admits one Adopt at a time
}

// New returns a Mover. The caller runs it while its node leads, and passes other members' questions to Answer.
func New(config Config) *Mover {
	config.Quiet = cmp.Or(config.Quiet, 30*time.Second)
	config.ShortRound = cmp.Or(config.ShortRound, 200*time.Millisecond)
	if config.Logger == nil {
		config.Logger = hclog.NewNullLogger()
	}
	return &Mover{Config: config, seen: newObserver(config.Logger, config.Quiet), wished: make(chan struct{}, 1)}
}

// place is the record at one moment, with what is needed to replace it.
type place struct {
	fsm.Move
	state   *fsm.State
	cluster string // ID
	expect  uint64 // the store's revision; commit advances it
}

func (p *place) open() mainetcd.Gate   { return mainetcd.Open(p.Epoch, p.cluster) }
func (p *place) closed() mainetcd.Gate { return mainetcd.Closed(p.Epoch, p.cluster) }
func (p *place) ended() mainetcd.Gate  { return mainetcd.Ended(p.Epoch, p.cluster) }

// nextOpen and nextClosed are the gates of the next epoch.
func (p *place) nextOpen() mainetcd.Gate   { return mainetcd.Open(p.Epoch+1, p.cluster) }
func (p *place) nextClosed() mainetcd.Gate { return mainetcd.Closed(p.Epoch+1, p.cluster) }

// isOurs reports whether a gate is this cluster's. There can be one while no move is under way: an interrupted command leaves one, and so
// does a write that etcd gets after the last step.
func (p *place) isOurs(gate mainetcd.Gate) bool {
	return strings.HasSuffix(string(gate), " "+p.cluster)
}

func placeOf(state *fsm.State) *place {
	return &place{Move: state.Move(), state: state, cluster: cluster.ClusterIDOf(state).Name, expect: state.Revision()}
}

// Unstarted reports whether a store has neither begun a move nor got a Kubernetes cluster's Leases in another way: by a backup, or from
// the first start of its kube-apiservers. Other Leases do not count.
func Unstarted(state *fsm.State) bool {
	if state.Move().Revision != 0 || cluster.ClusterIDOf(state).Since > 0 && state.Count(mainetcd.Leases, "", "") > 0 {
		return false
	}
	for o := range identities(state) {
		if labelsOf(o.Data)[identityLabel] == "kube-apiserver" {
			return false
		}
	}
	return true
}

// Labels of a kube-apiserver's identity Lease.
const identityLabel, hostLabel = "apiserver.kubernetes.io/identity", "kubernetes.io/hostname"

// identities yields the Leases for which mainetcd.IsIdentity holds.
func identities(state *fsm.State) iter.Seq[*fsm.Object] {
	objects, _ := state.Between(mainetcd.Leases, "kube-system/apiserver-", "kube-system/apiserver.")
	return objects
}

// AwaitPhase returns nil once the node's phase or epoch differs from that of m.
func AwaitPhase(ctx context.Context, node store.Node, m fsm.Move) error {
	for {
		state := node.State()
		if !samePhase(state.Move(), m) {
			return nil
		}
		if err := node.WaitRevision(ctx, state.Revision()+1); err != nil {
			return err
		}
	}
}

func samePhase(a, b fsm.Move) bool { return a.Phase == b.Phase && a.Epoch == b.Epoch }

// Run does the leader's part until ctx ends. It implements controllers.Task.
func (v *Mover) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { v.resignIfBlind(ctx) })
	if v.Etcd == nil {
		return nil
	}
	v.seen.lead(true)
	defer v.seen.lead(false)
	for retry := minRetry; ctx.Err() == nil; {
		began := time.Now()
		err := v.step(ctx)
		if err == nil || time.Since(began) > maxCopyRetry && !errors.Is(err, errOutlasted) {
			retry = minRetry
		}
		if err == nil || ctx.Err() != nil {
			v.seen.fail(ofStep, nil)
			continue
		}
		v.seen.fail(ofStep, err)
		if errors.Is(err, errOutlasted) {
			retry = min(max(2*retry, time.Since(began)), maxCopyRetry)
			v.pauseWhileOpen(ctx, retry)
		} else {
			retry = min(2*retry, maxRetry)
			controllers.Pause(ctx, retry)
		}
	}
	return nil
}

// pauseWhileOpen waits for d, but no longer than the gate is open.
func (v *Mover) pauseWhileOpen(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	for err := error(nil); err == nil; _, err = v.Etcd.Check(ctx, placeOf(v.Node.State()).open()) {
		controllers.Pause(ctx, tick)
	}
}

// step does what the record and the gate ask for, and returns when one of them has changed.
func (v *Mover) step(ctx context.Context) error {
	if state := v.Node.State(); Unstarted(state) || state.Move().Phase == fsm.Away {
		v.seen.enter(state.Move())
		_ = v.Node.WaitRevision(ctx, state.Revision()+1) // it fails only when ctx ends
		return nil
	}
	p, err := v.newest(ctx)
	if err != nil {
		return err
	}
	v.seen.enter(p.Move)
	if p.Phase == fsm.Own {
		return v.guard(ctx, p)
	}
	gate, err := v.Etcd.Look(ctx)
	if err != nil {
		return err
	}
	v.seen.alarm(gateAlarm, v.misfit(p, gate.Gate))
	switch relay, leaving := p.Phase == fsm.Relay, p.Phase == fsm.Leaving; {
	case relay && gate.Gate == p.open():
		return v.copyAndFollow(ctx, p, gate)
	case relay && gate.Gate == p.closed():
		return v.takeOver(ctx, p, gate)
	case relay && gate.Gate == p.ended():
		return v.forget(ctx, p)
	case leaving && gate.Gate == p.closed():
		return v.goBack(ctx, p)
	case (relay || leaving) && gate.Gate == p.nextOpen():
		return v.relayAgain(ctx, p)
	case leaving && (gate.Gate == p.nextClosed() || gate.Gate == ""):
		return v.stay(ctx, p)
	}
	controllers.Pause(ctx, tick/4)
	return nil
}

// misfit returns the alarm for a gate that no sequence of steps leaves beside this record, or "".
func (v *Mover) misfit(p *place, gate mainetcd.Gate) string {
	var fits bool
	command := "back"
	switch p.Phase {
	case fsm.Own:
		if fits = gate == p.closed(); p.Base > 0 {
			command = "cut"
		} else { // a backup has no record
			fits = gate == "" || gate.IsClosed() || Unstarted(p.state)
		}
	case fsm.Relay:
		fits, command = gate == p.open() || gate == p.closed() || gate == p.ended() || gate == p.nextOpen(), "start"
	case fsm.Leaving:
		fits = gate == p.closed() || gate == p.nextOpen() || gate == p.nextClosed() || gate == ""
	case fsm.Away:
		fits = true
	}
	if fits {
		return ""
	}
	return fmt.Sprintf("the migration gate (a marker key in the main etcd) is %q, which does not match Leasehold cluster %s (phase %s, epoch %d). "+
		"Either etcd or Leasehold was restored, or the key was deleted. If Leasehold was restored, read \"After a restore\" in docs/reference/live-migration.md first. Otherwise %s",
		gate, p.cluster, p.Phase, p.Epoch, v.replaceGate(gate, command))
}

// replaceGate returns the steps that make a command write a new gate. No command overwrites a gate that it does not expect.
func (v *Mover) replaceGate(gate mainetcd.Gate, command string) string {
	if gate == "" {
		return fmt.Sprintf("run `leasehold move %s`", command)
	}
	return fmt.Sprintf("run `etcdctl del %s` and `leasehold move %s`", v.Etcd.GateKey(), command)
}

// newest returns the record with all changes acknowledged before the call.
func (v *Mover) newest(ctx context.Context) (*place, error) {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if err := v.Node.Barrier(ctx); err != nil {
		return nil, err
	}
	return placeOf(v.Node.State()), nil
}

// errChanged means that the log refused a record because the store has changed since it was read.
var errChanged error = unavailable("Leasehold's data changed concurrently with this migration step")

// commit replaces the record and stores copies, unless the store has changed since p. p then describes the new record, apart from p.state.
func (v *Mover) commit(ctx context.Context, p *place, next fsm.Move, copies []*fsm.Object) error {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if err := v.Node.RaiseLevel(ctx, fsm.LevelMove); err != nil {
		return err
	}
	expect := p.expect
	if next.Phase == fsm.Leaving {
		expect = p.Revision
	}
	result, err := v.Node.Propose(ctx, fsm.MoveCommand(expect, next, copies))
	switch {
	case err != nil:
		return err
	case result.Outcome == fsm.Conflict:
		return errChanged
	case result.Outcome != fsm.Accepted:
		return cluster.ErrUnknownOutcome
	}
	if !samePhase(p.Move, next) {
		v.Logger.Info("migration phase changed", "phase", next.Phase, "epoch", next.Epoch)
	}
	p.Move, p.Revision, p.expect = next, result.Revision, result.Revision
	return v.Node.WaitRevision(ctx, result.Revision)
}
