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

// Questions that members ask one another. A report answers each.
const (
	askReport         = "move"
	askBack           = "move back"
	askBackCandidates = "move back with candidates"
)

// askTimeout bounds the wait for the other members' reports.
const askTimeout = 3 * time.Second

const unconfigured = "it lacks --move-etcd-endpoints"

// report is what a node tells about its part in the move.
type report struct {
	Problem     string // why it cannot relay
	WatchCaches int
	Leader      *observations
}

// Answer answers another member's question. known is false if the question is not about a move.
func (v *Mover) Answer(ctx context.Context, question string) (answer []byte, known bool) {
	switch question {
	case askReport:
		own, _ := v.report(ctx)
		answer, _ = json.Marshal(own) // it has no value that could fail
	case askBack, askBackCandidates:
		if v.seen.wish(question == askBackCandidates) {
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
	own.Problem = unconfigured
	if v.Etcd != nil {
		ctx, cancel := context.WithTimeout(ctx, askTimeout-time.Second)
		defer cancel()
		var err error
		if gate, err = v.Etcd.Look(ctx); err != nil {
			own.Problem = "it cannot read the main etcd: " + status.Convert(err).Message()
		} else {
			own.Problem = ""
		}
	}
	if v.WatchCaches != nil {
		own.WatchCaches = v.WatchCaches()
	}
	own.Leader, _ = v.seen.observations()
	return own, gate
}

// survey is the state of the move in the whole cluster, as one node has gathered it.
type survey struct {
	*place
	gate    mainetcd.Found // valid unless blind is set
	blind   error          // why this node has not read the gate
	members []Member
	leader  *observations // nil if the leader has not reported about this phase
}

func (v *Mover) survey(ctx context.Context) (*survey, error) {
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := v.Node.AskMembers(asking, askReport)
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
		if own.Problem != "" {
			s.blind = fmt.Errorf("%s: %s", node.ID, own.Problem)
		}
		reports := map[string]report{node.ID: own}
		for id, answer := range answers {
			var theirs report
			if answer.Err != nil {
				theirs.Problem = "it does not answer: " + answer.Err.Error()
			} else if err := json.Unmarshal(answer.Body, &theirs); err != nil {
				theirs.Problem = "its answer cannot be read: " + err.Error()
			}
			reports[id] = theirs
		}
		for _, id := range slices.Sorted(maps.Keys(reports)) {
			s.members = append(s.members, Member{ID: id, Problem: reports[id].Problem, WatchCaches: reports[id].WatchCaches})
		}
		if seen := reports[node.Leader].Leader; seen != nil && seen.Phase == s.Phase && seen.Epoch == s.Epoch {
			s.leader = seen
		}
		return s, nil
	}
}
