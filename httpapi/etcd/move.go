package etcd

import (
	"cmp"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/move"
)

// The parts of a live move that a program needs. docs/reference/live-migration.md describes the move.
type (
	// Main is the client of a Kubernetes cluster's main etcd.
	Main = mainetcd.Client
	// Gate is a value of the key by which the main etcd admits the relay's calls.
	Gate = mainetcd.Gate
	// Mover is one node's part in a move: the leader's task, and the operator's commands.
	Mover = move.Mover
	// MoveNode holds the methods of a cluster node that a Mover needs.
	MoveNode = move.Node
	// MoveConfig configures a Mover.
	MoveConfig = move.Config
	// MoveRequest is one round of an operator's command.
	MoveRequest = move.Request
	// MoveStatus describes a move.
	MoveStatus = move.Status
	// MoveRefusal is the error of a command that cannot be done.
	MoveRefusal = move.Refusal
)

// MoveSettle is how long kube-apiserver's watch caches should stay off after the way back.
const MoveSettle = move.Settle

// NewMain returns the client of a main etcd with kube-apiserver's --etcd-prefix, DefaultPrefix if it is empty. Lists and watches use bulk.
func NewMain(calls, bulk grpc.ClientConnInterface, prefix string) *Main {
	return mainetcd.New(calls, bulk, cmp.Or(prefix, DefaultPrefix))
}

// SkipLearners returns a connection to an etcd that repeats a unary call if a learner rejects it. NewMain does so itself.
func SkipLearners(conn grpc.ClientConnInterface) grpc.ClientConnInterface {
	return mainetcd.SkipLearners(conn)
}

// Original returns a sealed object with the value that its seal contains, or nil if there is none.
func Original(sealed *mvccpb.KeyValue) *mvccpb.KeyValue { return mainetcd.Original(sealed) }

// NewMover returns a Mover. The caller runs it while its node leads, and passes other members' questions to its method Answer.
func NewMover(config MoveConfig) *Mover { return move.New(config) }

// WatchCaches returns how many watch caches of kube-apiservers the port serves from this store. Only they ask for progress notifications.
func (s *Server) WatchCaches() int { return int(s.caches.Load()) }
