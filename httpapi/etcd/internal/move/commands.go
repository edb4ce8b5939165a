package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// Request is one round of an operator's command. The caller repeats it while the answer has Waiting.
type Request struct {
	Command    string   `json:"command"`                   // status, start, cut, back or finish; stay withdraws a back
	Candidates bool     `json:"leaseCandidates,omitempty"` // start, back: LeaseCandidates move too
	Gone       []string `json:"gone,omitempty"`            // cut: hosts or identity Leases of kube-apiservers that will not return
	Force      bool     `json:"force,omitempty"`           // cut, back: pass over members that cannot relay; start: do not check the source
	// Seal makes a cut also seal etcd's old objects. Programs up to v0.7.0 do not set it: their `move seal` must find
	// the objects readable to save them.
	Seal bool `json:"seal,omitempty"`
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

// unavailable is cluster.ErrUnavailable without its text, which blames Leasehold's quorum.
type unavailable string

func (e unavailable) Error() string { return string(e) }
func (e unavailable) Unwrap() error { return cluster.ErrUnavailable }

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

// Do does one round of a command, on any node. After a Refusal nothing has changed, except that some objects may be sealed.
// After any other error the round can be repeated.
func (v *Mover) Do(ctx context.Context, request Request) (Status, error) {
	commands := map[string]func(*round, context.Context) error{"start": (*round).start, "cut": (*round).cut, "back": (*round).back, "finish": (*round).finish}
	command := commands[request.Command]
	if request.Command == "stay" {
		v.tell(ctx, wishStay)
		return Status{}, nil
	}
	if command == nil && request.Command != "status" {
		return Status{}, refuse("unknown move command %.100q", request.Command)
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
		return Status{}, unavailable(s.blind.Error())
	}
	described := v.describe(s)
	r := &round{Mover: v, survey: s, Request: request}
	err = command(r, ctx)
	if request.Seal && err == nil {
		described = v.describe(s) // with the seal
	}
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
		err = unavailable("a request to the main etcd failed: " + status.Convert(err).Message())
	}
	return described, err
}

// enlist raises the feature level, and gives the cluster the ID for its gate.
func (v *Mover) enlist(ctx context.Context, p *place) error {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if err := v.Node.RaiseLevel(ctx, fsm.LevelMove); err != nil || p.cluster != "" {
		return err
	}
	id, err := v.Node.ClusterID(ctx)
	if err != nil {
		return err
	}
	// The ID took one revision. If anything else was written since the checks, the first commit fails.
	p.cluster, p.expect = id.Name, p.expect+1
	return nil
}

func (r *round) foreignGate(command string) error {
	return refuse("another Leasehold cluster has started a migration: the migration gate (a marker key in the main etcd) is %q, which this cluster (%s) did not write. If the other cluster is permanently gone, %s",
		r.gate.Gate, cmp.Or(r.cluster, "no cluster ID yet"), r.replaceGate(r.gate.Gate, command))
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
		what += "; the leader is retrying after an error: " + r.leader.Problem
	}
	return waiting(cmp.Or(r.leader.Progress, what))
}

func (r *round) checkMembers() error {
	if unable := r.unable(); unable != "" && !r.Force {
		return refuse("%s. Fix these members, or use --force to ignore them", unable)
	}
	return nil
}
