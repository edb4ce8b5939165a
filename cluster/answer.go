package cluster

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/cluster/internal/trust"
)

// server answers the calls of this node's peers.
type server struct {
	greeter
	calls *rpc.Server
	tasks sync.WaitGroup // answers that take time
}

func newServer(n *Node) *server {
	s := &server{greeter: greeter{n}}
	s.calls = rpc.NewServer(n.config.Listener, s, n.logger)
	return s
}

func (s *server) run() { s.calls.Run(s.node.ctx) }

// close closes all connections and waits for the goroutines that serve them.
func (s *server) close() {
	s.calls.Close()
	s.tasks.Wait()
}

// Answer implements rpc.Handler.
func (s *server) Answer(peer string, kind byte, payload []byte, reply rpc.Reply) {
	switch kind {
	case kindIdentity:
		reply.Done(encodeJSON(s.node.identity(peer)))
	case kindPropose:
		s.node.answerPropose(peer, payload, reply)
	case kindReadIndex:
		s.node.rounds.join(func(index uint64, err error) {
			if err != nil {
				reply.Reject(err.Error())
				return
			}
			s.node.committer.Hurry(peer)
			reply.Done(binary.BigEndian.AppendUint64(nil, index))
		})
	case kindHash:
		s.hash(payload, reply)
	case kindSyncTime:
		s.syncTime(reply)
	case kindBlame:
		s.blame(payload, reply)
	case kindTransfer:
		s.tasks.Go(func() { s.transfer(payload, reply) })
	case kindMember:
		s.tasks.Go(func() { s.member(payload, reply) })
	case kindQuestion:
		s.tasks.Go(func() { s.question(payload, reply) })
	case kindLeave:
		s.tasks.Go(func() { s.leave(string(payload), reply) })
	default:
		reply.Reject(unknownKind(kind))
	}
}

// transfer makes this node hand over the leadership, which takes five election timeouts at most unless the disk is slow.
func (s *server) transfer(payload []byte, reply rpc.Reply) {
	ctx, cancel := context.WithTimeout(s.node.ctx, 6*s.node.config.ElectionTimeout)
	defer cancel()
	if err := s.node.transfer(ctx, string(payload)); err != nil {
		reply.Fail(err)
		return
	}
	reply.Done()
}

// hash answers a peer's hashAt.
func (s *server) hash(payload []byte, reply rpc.Reply) {
	if len(payload) == 8 {
		if hash, known := s.node.comparison.at(binary.BigEndian.Uint64(payload)); known {
			reply.Done(binary.BigEndian.AppendUint64(nil, hash))
			return
		}
	}
	reply.Reject("this node has no state hash for that index")
}

// member answers another node's request about the members.
func (s *server) member(payload []byte, reply rpc.Reply) {
	ctx, cancel := context.WithTimeout(s.node.ctx, s.node.varied("memberTimeout", memberTimeout, memberTimeout/10))
	defer cancel()
	var request memberRequest
	if err := json.Unmarshal(payload, &request); err != nil {
		reply.Reject(err.Error())
		return
	}
	answer, err := s.node.changeMembers(ctx, request)
	for code, kind := range refusals {
		if errors.Is(err, kind) {
			answer, err = memberAnswer{Refusal: err.Error(), Code: code}, nil
			break
		}
	}
	if err != nil {
		reply.Fail(err)
		return
	}
	reply.Done(encodeJSON(answer))
}

// leave lets this node's clients leave before the leader removes it.
func (s *server) leave(incarnation string, reply rpc.Reply) {
	if incarnation != "" && incarnation != s.node.config.Incarnation { // the call has waited for a connection
		reply.Reject(trust.ErrOtherDirectory.Error())
		return
	}
	ctx, cancel := context.WithTimeout(s.node.ctx, leaveTimeout)
	defer cancel()
	if s.node.config.Leave != nil {
		s.node.logger.Info("about to be removed from the cluster")
		s.node.config.Leave(ctx)
	}
	reply.Done()
}

// questionTimeout bounds the work on one answer.
const questionTimeout = 5 * time.Second

// question answers another member's AskMembers.
func (s *server) question(payload []byte, reply rpc.Reply) {
	ctx, cancel := context.WithTimeout(s.node.ctx, questionTimeout)
	defer cancel()
	answer, err := []byte(nil), ErrNotTold
	if s.node.config.Answer != nil {
		answer, err = s.node.config.Answer(ctx, string(payload))
	}
	if err != nil {
		reply.Reject(err.Error())
		return
	}
	reply.Done(answer)
}
