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

// Kinds of RPCs between nodes. The numbers are never reused. Each comment has the form "purpose: request payload -> response payload".
const (
	kindIdentity     byte = 2  // get a node's identity and cluster membership: empty -> identity
	kindPropose      byte = 3  // propose commands: count (4 bytes), commands -> results, optional raftnet.Notice
	kindReadIndex    byte = 4  // get a read index from the leader: empty -> index (8 bytes)
	kindTransfer     byte = 5  // transfer leadership: ID of the new leader (optional) -> empty
	kindMember       byte = 6  // list or change the members: memberRequest -> memberResponse
	kindLeave        byte = 7  // drain the receiver's clients before it is removed: the receiver's data directory ID (optional) -> empty
	kindHash         byte = 8  // get the state hash at a log index: index (8 bytes) -> hash (8 bytes)
	kindQuestion     byte = 9  // call Config.Answer on a member: argument of AskMembers -> result of Config.Answer
	kindFsyncLatency byte = 10 // get the mean fsync latency of a ready member: empty -> nanoseconds (8 bytes)
	kindSlowLeader   byte = 11 // ask whether the receiver finds the leader slow (see handleSlowLeader for the payloads)
)

// peerClient sends this node's RPCs to its peers.
type peerClient struct{ *rpc.Client }

// newPeerClient returns the RPC client. When an RPC times out, the client closes the connection as hung, unless the connection has recently received
// data or is younger than 2*Timing.Call. This minimum age exceeds the RPC timeout, so an RPC that was sent on an earlier connection cannot close a new
// one.
func newPeerClient(n *Node) *peerClient {
	return &peerClient{rpc.NewClient(n.ctx, helloExchanger{n}, 2*n.timing.Call, n.timing.Call/2)}
}

func (c *peerClient) readIndex(ctx context.Context, leader string) (uint64, error) {
	payload, err := c.Ask(ctx, leader, kindReadIndex)
	if err != nil {
		return 0, err
	}
	if len(payload) != 8 {
		return 0, fmt.Errorf("invalid read index from the leader: %d bytes instead of 8", len(payload))
	}
	return binary.BigEndian.Uint64(payload), nil
}

// transfer asks the leader to transfer leadership to the voter with ID to, or to any voter if to is empty.
func (c *peerClient) transfer(ctx context.Context, leader, to string) error {
	_, err := c.Ask(ctx, leader, kindTransfer, []byte(to))
	return err
}

func (c *peerClient) identity(ctx context.Context, peer string) (identity, error) {
	payload, err := c.Ask(ctx, peer, kindIdentity)
	if err != nil {
		return identity{}, err
	}
	var id identity
	return id, json.Unmarshal(payload, &id)
}

// unknownKind returns the error text for an RPC kind that this version does not support. Newer versions match this text: do not change it.
func unknownKind(kind byte) string { return fmt.Sprintf("call of kind %d is not known here", kind) }

// ErrNotTold means that a member's version is too old to support AskMembers. Do not change its text, which other processes match.
var ErrNotTold = errors.New("it runs an older version, which does not report its status to other members")

var errNoResponse = errors.New("the member did not respond in time: its process may be hung, or the network may be down")

// Answer is one member's response to AskMembers. Asked and Answered are the local times just before the request and just after the response.
type Answer struct {
	Body            []byte
	Err             error
	Asked, Answered time.Time
}

// AskMembers sends an application-defined request (question) to all other members, which handle it in their Config.Answer. It returns the
// responses by node ID, once all members have responded or ctx is done.
func (n *Node) AskMembers(ctx context.Context, question string) map[string]Answer {
	return n.askMembers(ctx, kindQuestion, []byte(question))
}

func (n *Node) askMembers(ctx context.Context, kind byte, question []byte) map[string]Answer {
	responses := make(map[string]Answer)
	var mu sync.Mutex // guards responses
	var wg sync.WaitGroup
	for _, server := range n.servers() {
		id := string(server.ID)
		if id == n.config.ID {
			continue
		}
		wg.Go(func() {
			resp := n.askMember(ctx, id, kind, question)
			mu.Lock()
			defer mu.Unlock()
			responses[id] = resp
		})
	}
	wg.Wait()
	return responses
}

// askMember sends one RPC to a member. Unlike peerClient.Ask, it does not close the connection after a timeout, which would disrupt proposals on it.
func (n *Node) askMember(ctx context.Context, id string, kind byte, question []byte) Answer {
	done := make(chan Answer, 1)
	sentAt := time.Now()
	n.client.Call(id, kind, func(payload []byte, err error) {
		done <- Answer{Body: payload, Err: err, Asked: sentAt, Answered: time.Now()}
	}, question)
	select {
	case resp := <-done:
		if resp.Err != nil && strings.Contains(resp.Err.Error(), unknownKind(kind)) {
			resp.Err = ErrNotTold
		}
		return resp
	case <-ctx.Done():
		return Answer{Err: errNoResponse, Asked: sentAt, Answered: time.Now()}
	}
}
