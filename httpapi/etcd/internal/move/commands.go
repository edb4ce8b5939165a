package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

const (
	// maxLag is how far the copy may be behind at the cut. Calls wait for about that long.
	maxLag = 500 * time.Millisecond
	// renewal is the time between two renewals of a kube-apiserver's identity Lease.
	renewal = 10 * time.Second
	// minDistance must lie between the revisions of the two stores on the way back. Clients hold versions of Leasehold's, and etcd must not
	// hand out the same ones while they do.
	minDistance = 10_000_000
)

// Request is one round of an operator's command. The caller repeats it while the answer has Waiting.
type Request struct {
	Command    string   `json:"command"`                   // status, start, cut, back or finish; stay withdraws a back
	Candidates bool     `json:"leaseCandidates,omitempty"` // start, back: LeaseCandidates move too
	Gone       []string `json:"gone,omitempty"`            // cut: hosts or identity Leases of kube-apiservers that will not return
	Force      bool     `json:"force,omitempty"`           // cut, back: pass over members that cannot relay
	// WaitedSeconds is the time since the command's first round. The command does not wait for an obstacle that has recurred since.
	WaitedSeconds float64 `json:"waitedSeconds,omitempty"`
}

func (r *Request) waited() time.Duration {
	return time.Duration(r.WaitedSeconds * float64(time.Second))
}

// Refusal says why a command cannot be done, and what to do.
type Refusal string

func (r Refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return Refusal(fmt.Sprintf(format, args...)) }

// waiting ends a round that may be repeated.
type waiting string

func (w waiting) Error() string { return string(w) }

func wait(format string, args ...any) error { return waiting(fmt.Sprintf(format, args...)) }

// round is one Request on its way.
type round struct {
	*Mover
	*survey
	Request
	pause time.Duration
}

// Do does one round of a command, on any node. After a Refusal nothing has changed. After any other error the round can be repeated.
func (v *Mover) Do(ctx context.Context, request Request) (Status, error) {
	commands := map[string]func(*round, context.Context) error{"start": (*round).start, "cut": (*round).cut, "back": (*round).back, "finish": (*round).finish}
	command := commands[request.Command]
	if request.Command == "stay" {
		v.tell(ctx, wishStay)
		return Status{}, nil
	}
	if command == nil && request.Command != "status" {
		return Status{}, refuse("%.100q is no command of a move", request.Command)
	}
	s, err := v.survey(ctx)
	switch {
	case err != nil:
		return Status{}, err
	case command == nil:
		return v.describe(s), nil
	case v.Etcd == nil:
		return Status{}, Refusal(s.blind.Error())
	case s.blind != nil:
		return Status{}, fmt.Errorf("%w: %w", cluster.ErrUnavailable, s.blind)
	}
	described := v.describe(s)
	r := &round{Mover: v, survey: s, Request: request}
	err = command(r, ctx)
	described.PauseSeconds = r.pause.Seconds()
	if _, refused := errors.AsType[Refusal](err); refused && request.Command == "back" {
		v.tell(ctx, wishStay)
	}
	if errors.Is(err, cluster.ErrRefused) {
		return Status{}, Refusal(err.Error())
	}
	if _, changed := errors.AsType[*mainetcd.GateError](err); changed || errors.Is(err, errChanged) {
		err = wait("%v; trying again", err)
	}
	if w, ok := errors.AsType[waiting](err); ok {
		described.Waiting, err = string(w), nil
	}
	if _, fromEtcd := status.FromError(err); fromEtcd && err != nil {
		err = fmt.Errorf("%w: the main etcd: %s", cluster.ErrUnavailable, status.Convert(err).Message())
	}
	return described, err
}

// start opens the gate, and is done when the Leases are copied.
func (r *round) start(ctx context.Context) error {
	gate, first := r.gate.Gate, r.Phase == fsm.Away || r.Revision == 0
	switch {
	case first:
		if err := r.mayStart(ctx); err != nil {
			return err
		}
	case r.Phase != fsm.Relay || gate == r.closed():
		return nil // the move is past this step
	case gate == r.ended():
		return refuse("the last move is not finished: run `leasehold move finish` first")
	case gate == r.open() && r.Request.Candidates && !r.Move.Candidates:
		r.tell(ctx, wishCandidates)
		return r.awaitLeader("copying LeaseCandidates")
	case gate == r.open() || gate == r.nextOpen():
		return r.awaitCopy()
	case gate != "":
		return Refusal(r.misfit(r.place, gate))
	default: // an operator has deleted a gate that did not fit; the leader does the rest
		if err := cmp.Or(r.checkMembers(), r.checkPrefix(ctx)); err != nil {
			return err
		}
	}
	if gate != r.nextOpen() {
		if err := r.Etcd.Turn(ctx, gate, r.nextOpen()); err != nil {
			return err
		}
	}
	if first {
		if err := r.commit(ctx, r.place, fsm.Move{Phase: fsm.Relay, Epoch: r.Epoch + 1, Candidates: r.Request.Candidates}, nil); err != nil {
			return err
		}
	}
	return wait("the copy has begun")
}

func (r *round) mayStart(ctx context.Context) error {
	for _, o := range deletions(r.state, nil) {
		return refuse("Leasehold has Leases or LeaseCandidates of its own, such as %q, and a move does not merge them: "+
			"if no kube-apiserver uses them, delete them, or start all nodes with empty data directories", o.Key.String())
	}
	if unable := r.unable(); unable != "" {
		return refuse("every node must be able to relay: %s", unable)
	}
	if gate := r.gate.Gate; gate != "" && gate != r.nextOpen() && gate != r.ended() {
		return r.foreignGate("start")
	}
	if err := r.checkPrefix(ctx); err != nil {
		return err
	}
	err := r.Etcd.List(ctx, mainetcd.Resources(r.Request.Candidates), r.gate.Now, func(page *pb.RangeResponse) error {
		for _, kv := range page.Kvs {
			if _, err := r.decode(kv); err != nil {
				return refuse("Leasehold cannot store %.300q: %v", kv.Key, err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.enlist(ctx)
}

// enlist raises the feature level, and gives the cluster the ID for its gate.
func (r *round) enlist(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if err := r.Node.RaiseLevel(ctx, fsm.LevelMove); err != nil || r.cluster != "" {
		return err
	}
	id, err := r.Node.ClusterID(ctx)
	if err != nil {
		return err
	}
	// The ID took one revision. If anything else was written since the checks, the first commit fails.
	r.cluster, r.expect = id.Name, r.expect+1
	return nil
}

func (r *round) foreignGate(command string) error {
	return refuse("the gate in the main etcd is %q, which this cluster (%s) has not written. If the Leasehold that wrote it is gone for good, %s",
		r.gate.Gate, cmp.Or(r.cluster, "without an ID yet"), r.replaceGate(r.gate.Gate, command))
}

// checkPrefix refuses an etcd that is not the main one of a Kubernetes cluster with this prefix. It reads no value.
func (r *round) checkPrefix(ctx context.Context) error {
	prefix := r.Etcd.Prefix("namespaces")
	read, err := r.Etcd.Range(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(mainetcd.End(prefix)), CountOnly: true})
	if err == nil && read.Count == 0 {
		return refuse("that etcd has no key below %s, so it is not the cluster's main etcd: check --move-etcd-endpoints and --etcd-prefix", prefix)
	}
	return err
}

func (r *round) awaitCopy() error {
	switch {
	case r.copied() && r.leader.Alarms[skipAlarm] != "" && r.waited() > 3*tick: // the leader has looked again since the command began
		return Refusal(r.leader.Alarms[skipAlarm])
	case r.copied() && r.Skipped == "":
		return nil
	}
	return r.awaitLeader("copying")
}

// awaitLeader waits with the leader's progress, or else with what.
func (r *round) awaitLeader(what string) error {
	if r.leader == nil {
		if unable := r.unable(); unable != "" {
			return wait("%s; %s", what, unable)
		}
		return waiting(what)
	}
	if r.leader.Problem != "" {
		what += "; the leader retries after this error: " + r.leader.Problem
	}
	return waiting(cmp.Or(r.leader.Progress, what))
}

// cut closes the gate. Whoever leads does the rest.
func (r *round) cut(ctx context.Context) error {
	switch gate := r.gate.Gate; {
	case r.Phase == fsm.Own && gate == "" && r.leader != nil && r.leader.Alarms[directAlarm] != "":
		return Refusal(r.leader.Alarms[directAlarm]) // the Leases may have gone back since this state
	case r.Phase == fsm.Own && r.Base > 0 && gate == "":
		return cmp.Or(r.Etcd.Turn(ctx, "", r.closed()), wait("the gate is in place"))
	case r.misfit(r.place, gate) != "":
		return Refusal(r.misfit(r.place, gate))
	case r.Phase == fsm.Own && !Unstarted(r.state):
		return nil
	case r.Phase == fsm.Leaving:
		return refuse("the Leases are on their way back: run `leasehold move back` first")
	case r.Phase != fsm.Relay || gate == r.ended():
		return refuse("no move is under way: run `leasehold move start` first")
	case gate == r.closed():
		return r.awaitLeader("the gate is closed, and the leader copies the last changes")
	case gate == r.nextOpen():
		return r.awaitLeader("copying")
	}
	if err := r.mayCut(); err != nil {
		return err
	}
	began := time.Now()
	if err := r.Etcd.Turn(ctx, r.open(), r.closed()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if AwaitPhase(ctx, r.Node, r.Move) == nil {
		r.pause = time.Since(began)
	}
	return wait("the gate is closed")
}

func (r *round) mayCut() error {
	if err := r.checkMembers(); err != nil {
		return err
	}
	if err := r.awaitCopy(); err != nil {
		return err
	}
	if bytes := r.state.Bytes(); r.Quota > 0 && bytes > r.Quota {
		return refuse("the Leases take %d bytes, and --quota-bytes is %d: after the cut no Lease could be created", bytes, r.Quota)
	}
	all := r.servers()
	for _, name := range r.Gone {
		if !slices.ContainsFunc(all, func(s Server) bool { return s.Name == name || s.Host == name }) {
			return refuse("--gone: no kube-apiserver has the host or identity Lease %.300q; `leasehold move status` lists them", name)
		}
	}
	servers := slices.DeleteFunc(all, func(s Server) bool { return slices.Contains(r.Gone, s.Name) || slices.Contains(r.Gone, s.Host) })
	seen, behind := r.leader, named(servers, direct, unseen)
	switch quiet := min(seen.Watched, seen.SinceDirect); {
	case seen.SinceDirect < r.waited():
		return refuse("the kube-apiserver %s still writes to the main etcd directly, last %.300q: restart it with the override",
			cmp.Or(named(r.servers(), direct), "without an identity Lease"), seen.LastDirect)
	case quiet < r.Quiet:
		return wait("no direct write to the main etcd for %d of %.0f s", quiet/time.Second, r.Quiet.Seconds())
	case behind != "":
		return refuse("the kube-apiserver %s has not renewed its identity Lease through Leasehold: start it with the override. "+
			"If it is retired for good, name it with --gone", behind)
	case seen.SinceRelayed > r.Quiet && r.waited() < renewal:
		return wait("no kube-apiserver has written through Leasehold yet")
	case seen.SinceRelayed > max(r.Quiet, r.waited()):
		return refuse("no kube-apiserver has written through Leasehold for %s: restart them with the override", r.Quiet)
	case seen.Lag > maxLag:
		return wait("the copy is %s behind, and the cut needs less than %s", seen.Lag.Round(time.Millisecond), maxLag)
	}
	return nil
}

func (r *round) checkMembers() error {
	if unable := r.unable(); unable != "" && !r.Force {
		return refuse("%s. Mend that, or give --force", unable)
	}
	return nil
}

// back asks the leader for the way back, and is done when the gate is open.
func (r *round) back(ctx context.Context) error {
	switch gate := r.gate.Gate; {
	case r.Phase == fsm.Relay && gate == r.closed():
		return r.awaitLeader("a cut is under way")
	case r.Phase == fsm.Relay && r.leader == nil && r.waited() > 0:
		return r.awaitLeader("the leader has not reported the pause yet")
	case r.Phase != fsm.Own && r.misfit(r.place, gate) != "":
		return Refusal(r.misfit(r.place, gate))
	case r.Phase == fsm.Relay || r.Phase == fsm.Away:
		if r.leader != nil {
			r.pause = r.leader.Pause
		}
		return nil
	case Unstarted(r.state):
		return refuse("Leasehold has no Leases of a Kubernetes cluster")
	case r.Phase == fsm.Leaving:
		return r.awaitLeader("the last changes are on their way to the main etcd")
	case gate != "" && r.misfit(r.place, gate) != "":
		return Refusal(r.misfit(r.place, gate))
	case gate != "" && gate != r.closed():
		return r.foreignGate("back")
	}
	if err := r.mayGoBack(); err != nil {
		return err
	}
	if r.gate.Gate == "" { // the Leases came by a backup, or an operator has deleted a gate that did not fit
		if err := r.checkPrefix(ctx); err != nil {
			return err
		}
		if err := r.enlist(ctx); err != nil {
			return err
		}
		if err := r.Etcd.Turn(ctx, "", r.closed()); err != nil {
			return err
		}
		return wait("the gate is in place")
	}
	// A backup does not say whether LeaseCandidates have moved, but a sealed one does.
	prefix := r.Etcd.Prefix(mainetcd.Candidates)
	some, err := r.Etcd.Range(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(mainetcd.End(prefix)), Limit: 100})
	if err != nil {
		return err
	}
	if r.Request.Candidates || slices.ContainsFunc(some.Kvs, mainetcd.IsSealed) {
		r.tell(ctx, wishCandidates)
	}
	r.tell(ctx, wishBack)
	return r.awaitLeader("writing to the main etcd")
}

func (r *round) mayGoBack() error {
	if err := r.checkMembers(); err != nil {
		return err
	}
	if caches := r.watchCaches(); caches > 0 {
		return refuse("Leasehold serves %d watch caches, whose informers would hear nothing after the way back: "+
			"restart the kube-apiservers one at a time with %s", caches, cacheFlag(r.Move.Candidates || r.Request.Candidates || wroteCandidates(r.place)))
	}
	if ours, theirs := int64(r.state.Revision()), r.gate.Now; max(ours-theirs, theirs-ours) < minDistance {
		return refuse("Leasehold is at revision %d and the main etcd at %d, so a version could have two meanings: "+
			"go back with the kube-apiservers stopped, by `leasehold snapshot to-etcd`", ours, theirs)
	}
	seen := r.leader
	switch {
	case slices.Contains(r.members, Member{ID: r.leaderID, Problem: unconfigured}):
		return refuse("the leader %s lacks --move-etcd-endpoints: add that, or run `leasehold cluster transfer-leader`", r.leaderID)
	case seen == nil:
		return r.awaitLeader("the leader has not reported yet")
	case seen.SinceGaveUp < r.waited():
		return refuse("the Leases stay in Leasehold: %s", seen.GaveUp)
	case seen.Alarms[directAlarm] != "":
		return Refusal(seen.Alarms[directAlarm])
	case seen.Alarms[skipAlarm] != "":
		return Refusal(seen.Alarms[skipAlarm])
	case seen.Watched < r.Quiet:
		return r.awaitLeader(fmt.Sprintf("no direct write to the main etcd for %d of %.0f s", seen.Watched/time.Second, r.Quiet.Seconds()))
	}
	return nil
}

// finish ends the relay, waits until the leader has deleted the copy, and deletes the gate.
func (r *round) finish(ctx context.Context) error {
	switch gate := r.gate.Gate; {
	case r.Phase == fsm.Away || Unstarted(r.state):
		if gate == r.ended() || gate == r.nextOpen() { // the latter is left by a start that was interrupted
			if err := r.Etcd.Remove(ctx, gate); err != nil {
				return err
			}
			return wait("the gate is deleted")
		}
		return nil
	case r.Phase != fsm.Relay || gate == r.closed():
		return refuse("Leasehold holds the Leases: run `leasehold move back` first")
	case gate == r.ended():
		return r.awaitLeader("deleting the copy")
	case gate == r.nextOpen():
		return r.awaitLeader("copying")
	case gate != r.open() && gate != "":
		return Refusal(r.misfit(r.place, gate))
	case gate == r.open():
		if err := r.mayFinish(); err != nil {
			return err
		}
	}
	if err := r.Etcd.Turn(ctx, r.gate.Gate, r.ended()); err != nil {
		return err
	}
	return wait("deleting the copy")
}

func (r *round) mayFinish() error {
	if !r.copied() {
		return r.awaitLeader("the leader does not watch the main etcd yet")
	}
	if r.leader.SinceRelayed < r.waited() {
		return refuse("the kube-apiserver %s still writes through Leasehold: restart it without the override", cmp.Or(named(r.servers(), relayed), "without an identity Lease"))
	}
	if quiet := min(r.leader.Watched, r.leader.SinceRelayed) - r.leader.Lag; quiet < r.Quiet {
		return wait("no write through Leasehold for %d of %.0f s", max(0, quiet)/time.Second, r.Quiet.Seconds())
	}
	return nil
}
