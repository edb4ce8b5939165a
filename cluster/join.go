package cluster

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/quietlog"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

// A node that is no member, or does not know whether it still is one, asks any member one question on a connection of its
// own: a hello with a joinQuestion, answered by one with a joinAnswer. The node's certificate must
// be of the peers' authority and name its ID.

// joinQuestion asks to become a member, or, with Only, whether the asker is one.
type joinQuestion struct {
	Version     int    `json:"version"` // helloVersion
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Address     string `json:"address"` // of its peer port
	Level       uint64 `json:"level"`   // the highest feature level that it knows
	Nonvoter    bool   `json:"nonvoter,omitempty"`
	Only        bool   `json:"only,omitempty"`
	Unbound     bool   `json:"unbound,omitempty"` // see askBound; versions up to v0.3.0 ignore it

	// Versions up to v0.3.1 ignore the rest.
	Cluster   string        `json:"cluster,omitempty"`
	Committed lineage.Point `json:"committed,omitzero"`
	Probe     bool          `json:"probe,omitempty"`     // with Only: the asker wants no verdict
	Peer      string        `json:"peer,omitempty"`      // with Probe: the ID that the asker expects here
	Directory string        `json:"directory,omitempty"` // and its incarnation
	CallBack  bool          `json:"callBack,omitempty"`  // with Probe: the asker has found a conflict
}

// joinAnswer is the answer of the cluster, which the member that was asked passes on.
type joinAnswer struct {
	ID          string            `json:"id"`                    // of the member that answers
	Incarnation string            `json:"incarnation,omitempty"` // of that member
	Revision    uint64            `json:"revision,omitempty"`    // that its state has reached; versions up to v0.3.1 need it
	Addresses   map[string]string `json:"addresses,omitempty"`   // of the members, if the node that asks is one now
	Admission   uint64            `json:"admission,omitempty"`   // see admission.go; 0 for a voter, and from versions up to v0.3.0
	Refusal     string            `json:"refusal,omitempty"`
	Code        string            `json:"code,omitempty"` // of the refusal, where it is one of refusals

	// Versions up to v0.3.1 do not send the rest, which describes the member that answers.
	Cluster   string           `json:"cluster,omitempty"`
	Process   string           `json:"process,omitempty"`
	Address   string           `json:"address,omitempty"`
	Committed lineage.Point    `json:"committed,omitzero"`
	Relation  lineage.Relation `json:"relation,omitempty"` // of its history and the asker's
	Voters    []string         `json:"voters,omitempty"`   // see ledVoters
}

const (
	// joinTimeout bounds one question.
	joinTimeout = 15 * time.Second
	// stillMemberTimeout bounds one question whether a node still is a member.
	stillMemberTimeout = 2 * time.Second
	// joinAgain is the pause between two rounds of questions.
	joinAgain = 500 * time.Millisecond
	// maxJoining bounds the questions that a member answers at the same time.
	maxJoining = 16
)

// joinCluster asks at the addresses in Config.Join, one after the other, until the cluster has made this node a member.
func (n *Node) joinCluster(ctx context.Context) error {
	for reported := ""; ; {
		var problems []error
		for _, address := range n.config.Join {
			answer, err := n.askBound(ctx, address)
			if err == nil {
				n.logger.Info("joined the cluster", "by", answer.ID)
				if err := n.addresses.keep(n.stores.Stable, answer.Addresses); err != nil {
					return err
				}
				n.peers.LearnCluster(answer.Cluster)
				return cmp.Or(n.peers.store(), n.keepAdmission(answer.Admission))
			}
			if errors.Is(err, ErrWiped) || ctx.Err() != nil {
				return err
			}
			problems = append(problems, fmt.Errorf("%s: %w", address, err))
		}
		if n.narrowed {
			problems = append(problems, errors.New("the other addresses in --join are ignored, because a cluster at those above may have accepted this directory: "+
				"to use them, remove this node from the cluster if it is a member, and start it with a new, empty data directory"))
		}
		err := fmt.Errorf("waiting to join: %w", errors.Join(problems...))
		if err.Error() != reported {
			reported = err.Error()
			n.logger.Info("not part of a cluster yet", "reason", err)
			n.readiness.fail(err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(n.varied("joinAgain", joinAgain, joinAgain/10)):
		}
	}
}

// askBound asks the node at address to make this node a member. A cluster may accept a node whose question fails, and would overwrite
// what the directory holds for another cluster by then. So the node binds itself to Config.Join before a cluster acts on its question.
func (n *Node) askBound(ctx context.Context, address string) (joinAnswer, error) {
	question := n.joinQuestion()
	question.Unbound = !n.bound
	answer, err := n.ask(ctx, address, question)
	if !errors.Is(err, errUnbound) {
		return answer, err
	}
	if err := n.stores.Stable.Set([]byte(raftstore.KeyBound), encodeJSON(n.config.Join)); err != nil {
		return answer, err
	}
	n.bound, question.Unbound = true, false
	return n.ask(ctx, address, question)
}

// loadBinding narrows Config.Join to the addresses to which an earlier run has bound this directory. It fails if none is left.
func (n *Node) loadBinding() error {
	var bound []string
	if err := loadJSON(n.stores.Stable, raftstore.KeyBound, &bound); err != nil || bound == nil {
		return err
	}
	n.bound = true
	given := len(n.config.Join)
	n.config.Join = slices.DeleteFunc(slices.Clone(n.config.Join), func(address string) bool { return !slices.Contains(bound, address) })
	n.narrowed = len(n.config.Join) < given
	if len(n.config.Join) == 0 {
		return fmt.Errorf("this directory has asked to join a cluster, which may have accepted it: to continue, start this node with --join %s; "+
			"to use other addresses, empty the directory, which holds no Leases yet", strings.Join(bound, ","))
	}
	return nil
}

// joinQuestion returns a question that describes this node.
func (n *Node) joinQuestion() joinQuestion {
	return joinQuestion{
		Version: helloVersion, ID: n.config.ID, Incarnation: n.config.Incarnation, Address: n.config.Advertise,
		Level: fsm.LevelNewest, Nonvoter: n.config.JoinAsNonvoter, Cluster: n.peers.clusterID(), Committed: n.fullHistory().Tip(),
	}
}

// ask sends one question to the node at address. The answer names its sender, also if the error is a refusal.
func (n *Node) ask(ctx context.Context, address string, question joinQuestion) (answer joinAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.varied("joinTimeout", joinTimeout, joinTimeout/10))
	defer cancel()
	conn, err := n.config.JoinDial(ctx, address)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := rpc.WriteHello(conn, encodeJSON(question)); err != nil {
		return answer, err
	}
	reply, err := rpc.ReadHello(bufio.NewReader(conn))
	if err != nil {
		return answer, err
	}
	if err := json.Unmarshal(reply, &answer); err != nil {
		return joinAnswer{}, err
	}
	if proven := provenNames(conn); proven != nil && !slices.Contains(proven, answer.ID) {
		return joinAnswer{}, fmt.Errorf("%w: %v, not %s", peerport.ErrWrongPeer, proven, answer.ID)
	}
	if answer.Process == "" && strings.Contains(answer.Refusal, "not applied") {
		answer.Code = "" // versions up to v0.3.1 report their own failed call to the leader as a verdict
	}
	if answer.Refusal != "" {
		return answer, refusal{answer.ID + " says: " + answer.Refusal, refusals[answer.Code]}
	}
	return answer, nil
}

// provenNames returns the IDs that the certificate at the other end names, nil if the connection proves none.
func provenNames(conn net.Conn) []string {
	if proof, ok := conn.(interface{ PeerNames() []string }); ok {
		return proof.PeerNames()
	}
	return nil
}

// acceptJoining answers nodes that ask to become members, or whether they still are, until the listener is closed.
func (n *Node) acceptJoining() {
	slots := make(chan struct{}, maxJoining)
	unanswered := quietlog.NewRefusals(n.logger, "failed to respond to a join request or probe")
	for {
		conn, err := n.config.JoinListener.Accept()
		if err != nil {
			return
		}
		select {
		case slots <- struct{}{}:
		default:
			_ = conn.Close() // the node asks again
			continue
		}
		n.tasks.Go(func() {
			defer func() { <-slots }()
			defer conn.Close()
			ctx, cancel := context.WithTimeout(n.ctx, n.varied("joinTimeout", joinTimeout, joinTimeout/10))
			defer cancel()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if err := n.answerJoining(ctx, conn); err != nil && n.ctx.Err() == nil {
				unanswered.Log(conn.RemoteAddr(), err)
			}
		})
	}
}

func (n *Node) answerJoining(ctx context.Context, conn net.Conn) error {
	payload, err := rpc.ReadHello(bufio.NewReaderSize(conn, 4<<10))
	if err != nil {
		return err
	}
	var question joinQuestion
	if err := json.Unmarshal(payload, &question); err != nil {
		return err
	}
	answer, err := n.considerJoining(ctx, conn, question)
	if err != nil {
		answer = joinAnswer{Refusal: err.Error()}
		for code, kind := range refusals {
			if errors.Is(err, kind) {
				answer.Code = code
			}
		}
	}
	answer.ID, answer.Incarnation, answer.Revision = n.config.ID, n.config.Incarnation, n.State().Revision()
	answer.Cluster, answer.Process, answer.Address, answer.Voters = n.peers.clusterID(), n.peers.process, n.config.Advertise, n.ledVoters()
	history := n.fullHistory()
	answer.Committed, answer.Relation = history.Tip(), history.Compare(question.Committed)
	return rpc.WriteHello(conn, encodeJSON(answer))
}

func (n *Node) considerJoining(ctx context.Context, conn net.Conn, question joinQuestion) (joinAnswer, error) {
	proven := provenNames(conn)
	switch {
	case question.Version != helloVersion:
		return joinAnswer{}, fmt.Errorf("unsupported protocol version %d", question.Version)
	case question.ID == "" || question.Incarnation == "":
		return joinAnswer{}, errors.New("the request names no node")
	case proven != nil && !slices.Contains(proven, question.ID):
		return joinAnswer{}, fmt.Errorf("the certificate names %v, not %s", proven, question.ID)
	case question.Probe:
		n.probedBy(ctx, question)
		return joinAnswer{}, nil
	case n.peers.otherCluster(question.ID, question.introduction()):
		return joinAnswer{}, trust.ErrOtherCluster
	case n.peers.suspended() != nil:
		return joinAnswer{}, n.peers.suspended()
	case !question.Only && !n.formed() && n.forming.known()[question.ID] == question.Incarnation:
		// This node has formed the cluster with the node that asks, and may need its vote before a leader can answer.
		return joinAnswer{Addresses: n.addresses.known()}, nil
	case question.Only && n.life.now().phase == restoring:
		return joinAnswer{}, fmt.Errorf("a restore is in progress here, and node %s has data of the former cluster: %w", question.ID, errFormer)
	case !n.formed():
		return joinAnswer{}, errors.New("this node is not part of a cluster yet, or has not caught up with it (to form a new one, all its members need --initial-cluster)")
	case question.Only:
		return joinAnswer{}, n.stillMember(ctx, question)
	case question.Unbound:
		return joinAnswer{}, errUnbound
	}
	answer, err := n.requestMembers(ctx, memberRequest{
		Op: memberJoin, ID: question.ID, Address: question.Address, Incarnation: question.Incarnation,
		Level: question.Level, Nonvoter: question.Nonvoter,
	})
	return joinAnswer{Addresses: answer.Addresses, Admission: answer.Admission}, err
}

// stillMember returns ErrNotMember or ErrWiped if the node that asks is no longer a member. It waits for a read barrier
// first, because a member that lags may not know the latest changes.
func (n *Node) stillMember(ctx context.Context, question joinQuestion) error {
	ctx, cancel := context.WithTimeout(ctx, n.varied("stillMemberTimeout", stillMemberTimeout, stillMemberTimeout/4))
	defer cancel()
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	member, recorded := n.machine.Member(question.ID)
	switch {
	case !recorded && !n.configured(question.ID):
		return ErrNotMember
	case member.Incarnation != "" && member.Incarnation != question.Incarnation:
		return ErrWiped
	}
	return nil
}

// forgetRejoin removes what a Repair has left for this start: the node holds data of its cluster again.
func (n *Node) forgetRejoin() error {
	if n.config.Dir == "" {
		return nil
	}
	return datadir.ForgetRejoin(n.config.Dir)
}
