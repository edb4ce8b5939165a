package cluster

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/rpc"
)

// Kinds of calls between nodes. They are never reused. Beside each kind stand its purpose, its payload and, after the
// semicolon, the payload of the reply.
const (
	kindIdentity  byte = 2  // asks for a node's identity, and whether it belongs to a cluster: nothing; identity
	kindPropose   byte = 3  // commands for the log: count (4 bytes), commands; results, perhaps a raftnet.Notice
	kindReadIndex byte = 4  // asks the leader for a read index: nothing; index (8 bytes)
	kindTransfer  byte = 5  // asks the leader to resign in favour of another voter: its ID, or nothing for any; nothing
	kindMember    byte = 6  // asks the leader about the members, or to change them: memberRequest; memberAnswer
	kindLeave     byte = 7  // tells a member that it is about to be removed: its incarnation, if known; nothing, once its clients have left
	kindHash      byte = 8  // asks what the state was at a mark: index (8 bytes); hash (8 bytes)
	kindQuestion  byte = 9  // asks the program around a member: question; answer
	kindSyncTime  byte = 10 // asks a member that is ready how long its syncs take on average: nothing; nanoseconds (8 bytes)
	kindBlame     byte = 11 // asks which leader a member reaches badly: the one that the caller does, if any; last index (8 bytes), ID
)

// links makes this node's calls to its peers.
type links struct{ *rpc.Client }

// newLinks keeps a connection young for longer than the proposer takes to notice a late group (see rpc.Client.Hung).
func newLinks(n *Node) *links {
	return &links{rpc.NewClient(n.ctx, greeter{n}, 2*n.timing.Call, n.timing.Call/2)}
}

// readIndex asks the leader for a read index.
func (l *links) readIndex(ctx context.Context, leader string) (uint64, error) {
	payload, err := l.Ask(ctx, leader, kindReadIndex)
	if err != nil {
		return 0, err
	}
	if len(payload) != 8 {
		return 0, fmt.Errorf("read index of %d bytes", len(payload))
	}
	return binary.BigEndian.Uint64(payload), nil
}

// transfer asks the leader to make another voter lead.
func (l *links) transfer(ctx context.Context, leader, to string) error {
	_, err := l.Ask(ctx, leader, kindTransfer, []byte(to))
	return err
}

// identity asks a peer for its identity.
func (l *links) identity(ctx context.Context, peer string) (identity, error) {
	payload, err := l.Ask(ctx, peer, kindIdentity)
	if err != nil {
		return identity{}, err
	}
	var id identity
	return id, json.Unmarshal(payload, &id)
}

// unknownKind returns the error text for a call that only newer versions know. Callers of newer versions look for this
// text.
func unknownKind(kind byte) string { return fmt.Sprintf("call of kind %d is not known here", kind) }

// ErrNotTold means that a member runs a version that answers no questions of AskMembers.
var ErrNotTold = errors.New("it runs an older version, which does not report its status to other members")

var errNoAnswer = errors.New("no response in time: its process or network may be hung")

// Answer is one member's answer to a question. Asked and Answered are this node's times right before and right after
// it.
type Answer struct {
	Body            []byte
	Err             error
	Asked, Answered time.Time
}

// AskMembers sends a question to all other members, where Config.Answer answers it. It returns the answers by node ID, once all members
// have answered or ctx has ended.
func (n *Node) AskMembers(ctx context.Context, question string) map[string]Answer {
	return n.askMembers(ctx, kindQuestion, []byte(question))
}

func (n *Node) askMembers(ctx context.Context, kind byte, question []byte) map[string]Answer {
	answers := make(map[string]Answer)
	var mu sync.Mutex // guards answers
	var asking sync.WaitGroup
	for _, server := range n.servers() {
		id := string(server.ID)
		if id == n.config.ID {
			continue
		}
		asking.Go(func() {
			answer := n.question(ctx, id, kind, question)
			mu.Lock()
			defer mu.Unlock()
			answers[id] = answer
		})
	}
	asking.Wait()
	return answers
}

// question asks one member. Unlike links.Ask it leaves the connection alone if there is no answer in time: proposals share it.
func (n *Node) question(ctx context.Context, id string, kind byte, question []byte) Answer {
	answered := make(chan Answer, 1)
	asked := time.Now()
	n.links.Call(id, kind, func(payload []byte, err error) {
		answered <- Answer{Body: payload, Err: err, Asked: asked, Answered: time.Now()}
	}, question)
	select {
	case answer := <-answered:
		if answer.Err != nil && strings.Contains(answer.Err.Error(), unknownKind(kind)) {
			answer.Err = ErrNotTold
		}
		return answer
	case <-ctx.Done():
		return Answer{Err: errNoAnswer, Asked: asked, Answered: time.Now()}
	}
}
