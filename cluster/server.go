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

// server handles RPCs from this node's peers.
type server struct {
	helloExchanger
	calls *rpc.Server
	tasks sync.WaitGroup // handlers that run in their own goroutine
}

func newServer(n *Node) *server {
	s := &server{helloExchanger: helloExchanger{n}}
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
		s.node.handlePropose(peer, payload, reply)
	case kindReadIndex:
		s.node.readIndexRounds.join(func(index uint64, err error) {
			if err != nil {
				reply.Reject(err.Error())
				return
			}
			s.node.committer.Hurry(peer)
			reply.Done(binary.BigEndian.AppendUint64(nil, index))
		})
	case kindHash:
		s.handleHash(payload, reply)
	case kindFsyncLatency:
		s.handleFsyncLatency(reply)
	case kindSlowLeader:
		s.handleSlowLeader(payload, reply)
	case kindTransfer:
		s.tasks.Go(func() { s.handleTransfer(payload, reply) })
	case kindMember:
		s.tasks.Go(func() { s.handleMember(payload, reply) })
	case kindQuestion:
		s.tasks.Go(func() { s.handleQuestion(payload, reply) })
	case kindLeave:
		s.tasks.Go(func() { s.handleLeave(string(payload), reply) })
	default:
		reply.Reject(unknownKind(kind))
	}
}

// handleTransfer transfers this node's leadership. With a healthy disk, a transfer takes at most five election timeouts, so the limit is six.
func (s *server) handleTransfer(payload []byte, reply rpc.Reply) {
	ctx, cancel := context.WithTimeout(s.node.ctx, 6*s.node.config.ElectionTimeout)
	defer cancel()
	if err := s.node.transfer(ctx, string(payload)); err != nil {
		reply.Fail(err)
		return
	}
	reply.Done()
}

func (s *server) handleHash(payload []byte, reply rpc.Reply) {
	if len(payload) == 8 {
		if hash, known := s.node.stateHashes.at(binary.BigEndian.Uint64(payload)); known {
			reply.Done(binary.BigEndian.AppendUint64(nil, hash))
			return
		}
	}
	reply.Reject("this node has no state hash for that index")
}

// handleMember handles a request to list or change the members, which another node has forwarded to this node as the leader.
func (s *server) handleMember(payload []byte, reply rpc.Reply) {
	ctx, cancel := context.WithTimeout(s.node.ctx, s.node.overridable("memberTimeout", memberTimeout, memberTimeout/10))
	defer cancel()
	var request memberRequest
	if err := json.Unmarshal(payload, &request); err != nil {
		reply.Reject(err.Error())
		return
	}
	resp, err := s.node.changeMembers(ctx, request)
	for code, kind := range errorsByCode {
		if errors.Is(err, kind) {
			resp, err = memberResponse{Refusal: err.Error(), Code: code}, nil
			break
		}
	}
	if err != nil {
		reply.Fail(err)
		return
	}
	reply.Done(encodeJSON(resp))
}

// handleLeave drains this node's clients before the leader removes the node from the cluster.
func (s *server) handleLeave(dataDirID string, reply rpc.Reply) {
	if dataDirID != "" && dataDirID != s.node.config.Incarnation { // a delayed call, meant for a former member with this ID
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

// questionTimeout bounds one call of Config.Answer.
const questionTimeout = 5 * time.Second

func (s *server) handleQuestion(payload []byte, reply rpc.Reply) {
	ctx, cancel := context.WithTimeout(s.node.ctx, questionTimeout)
	defer cancel()
	resp, err := []byte(nil), ErrNotTold
	if s.node.config.Answer != nil {
		resp, err = s.node.config.Answer(ctx, string(payload))
	}
	if err != nil {
		reply.Reject(err.Error())
		return
	}
	reply.Done(resp)
}
