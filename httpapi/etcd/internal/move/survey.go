package move

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// What members ask one another. A report answers the first. The others are wishes of an operator.
const (
	askReport      = "move"
	wishCandidates = "move candidates" // LeaseCandidates move too
	wishBack       = "move back"
	wishStay       = "move stay" // withdraws the others
)

// askTimeout bounds the wait for the other members' reports.
const askTimeout = 3 * time.Second

const unconfigured = "it lacks --move-etcd-endpoints"

// report is what a node tells about its part in the move.
type report struct {
	Problem     string // why it cannot relay
	Gate        string // where its gate is
	Ready       bool
	Found       bool // the gate exists there
	WatchCaches int
	Leader      *observations
}

// Answer answers another member's question. known is false if the question is not about a move.
func (v *Mover) Answer(ctx context.Context, question string) (answer []byte, known bool) {
	switch question {
	case askReport:
		own, _ := v.report(ctx)
		answer, _ = json.Marshal(own) // it has no value that could fail
	case wishCandidates, wishStay:
		v.seen.wish(question)
	case wishBack:
		if v.seen.wish(question) {
			select {
			case v.wished <- struct{}{}:
			default: // the leader has been woken already
			}
		}
	default:
		return nil, false
	}
	return answer, true
}

func (v *Mover) report(ctx context.Context) (own report, gate mainetcd.Found) {
	own.Problem, own.Ready = unconfigured, v.Node.Summary().Ready
	if v.Etcd != nil {
		ctx, cancel := context.WithTimeout(ctx, askTimeout-time.Second)
		defer cancel()
		var err error
		if gate, err = v.Etcd.Look(ctx); err != nil {
			own.Problem = "cannot read the main etcd at --move-etcd-endpoints: " + status.Convert(err).Message()
		} else {
			own.Problem, own.Gate = "", fmt.Sprintf("%s in the etcd cluster %x", v.Etcd.GateKey(), gate.Etcd)
			own.Found = gate.Gate != ""
		}
	}
	if v.WatchCaches != nil {
		own.WatchCaches = v.WatchCaches()
	}
	own.Leader = v.seen.observations()
	return own, gate
}

// survey is the state of the move in the whole cluster, as one node has gathered it.
type survey struct {
	*place
	gate     mainetcd.Found // valid unless blind is set
	blind    error          // why this node has not read the gate
	members  []Member
	leaderID string
	leader   *observations // nil if the leader has not reported about this phase
}

// reports asks the other members.
func (v *Mover) reports(ctx context.Context) map[string]report {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	reports := make(map[string]report)
	for id, answer := range v.Node.AskMembers(ctx, askReport) {
		var theirs report
		if answer.Err != nil {
			theirs.Problem = "the node is not responding: " + answer.Err.Error()
		} else if err := json.Unmarshal(answer.Body, &theirs); err != nil {
			theirs.Problem = "the node sent an invalid migration status: " + err.Error()
		}
		reports[id] = theirs
	}
	return reports
}

// tell sends a wish to all members, of which the leader heeds it.
func (v *Mover) tell(ctx context.Context, wish string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	v.Answer(ctx, wish)
	v.Node.AskMembers(ctx, wish)
}

func (v *Mover) survey(ctx context.Context) (*survey, error) {
	reports := v.reports(ctx)
	for {
		before, err := v.newest(ctx)
		if err != nil {
			return nil, err
		}
		own, gate := v.report(ctx)
		s := &survey{gate: gate}
		if s.place, err = v.newest(ctx); err != nil {
			return nil, err
		}
		if !samePhase(before.Move, s.Move) {
			continue // the gate may belong to either
		}
		node := v.Node.Summary()
		if reports[node.ID] = own; own.Problem != "" {
			s.blind = fmt.Errorf("%s: %s", node.ID, own.Problem)
		}
		for _, id := range slices.Sorted(maps.Keys(reports)) {
			theirs := reports[id]
			if s.blind == nil && theirs.Problem == "" && theirs.Gate != own.Gate {
				theirs.Problem = fmt.Sprintf("it uses %s, but %s uses %s: all nodes need the same etcd in --move-etcd-endpoints, and the same --etcd-prefix", theirs.Gate, node.ID, own.Gate)
			}
			s.members = append(s.members, Member{ID: id, Problem: theirs.Problem, WatchCaches: theirs.WatchCaches})
		}
		s.leaderID = node.Leader
		if seen := reports[node.Leader].Leader; seen != nil && seen.Phase == s.Phase && seen.Epoch == s.Epoch {
			if s.leader = seen; s.blind == nil && v.misfit(s.place, gate.Gate) == "" {
				delete(seen.Alarms, gateAlarm) // the leader's look is older
			}
		}
		return s, nil
	}
}
