package cluster

import (
	"errors"

	"github.com/leasehold/leasehold/cluster/internal/proposer"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
)

var (
	// ErrUnknownOutcome says that a proposal may or may not have been applied, now or later. It is neither failure
	// nor success.
	ErrUnknownOutcome = proposer.ErrUnknownOutcome
	// ErrUnavailable says that nothing was done and the reason may pass: no leader was found in time, or no quorum
	// answered a read.
	ErrUnavailable = proposer.ErrUnavailable
	// ErrOverloaded says that nothing was done because too much is waiting already.
	ErrOverloaded = rpc.ErrOverloaded
	// ErrTooLarge says that nothing was done because the object does not fit into a log entry.
	ErrTooLarge = proposer.ErrTooLarge
	// ErrNotVoter says that nothing was done because the node that should become leader is not a voter.
	ErrNotVoter = errors.New("not a voting member of the cluster")
	// ErrNotMember says that a node is not a member of the cluster, and that nothing was done.
	ErrNotMember = errors.New("not a member of the cluster")
	// ErrRefused says that a change of the members was rejected, and that nothing was done. The text around it says
	// why, and what to do.
	ErrRefused = errors.New("refused")
	// ErrClosed says that nothing was done because this node is stopping.
	ErrClosed = rpc.ErrClosed
)

var (
	// errNotApplied says that commands surely never reached a log.
	errNotApplied = rpc.ErrNotApplied
	// errUncertain says that commands may be in a log.
	errUncertain = rpc.ErrUncertain

	errNoLeader  = errors.New("no leader is known")
	errNotLeader = errors.New("this node is not the leader, or is not ready to lead")
)

func isNotApplied(err error) bool { return errors.Is(err, errNotApplied) }

// ErrWiped says that the cluster knows this node's ID with another data directory. The votes and acknowledgements that
// were given under this ID are lost, so the node must not take part again until the cluster has removed the member.
var ErrWiped = errors.New("the cluster knows this node's ID with another data directory: check that its data volume is mounted; if that directory is lost, run `leasehold repair --data-is-lost` on an empty one")

// errDoubted says that one peer knows this node's ID with another data directory. That peer may lag, or belong to another cluster.
var errDoubted = errors.New("it knows this node's ID with another data directory")

// errFormer says that a new cluster is to begin with a restored state, but a node still holds data of the former cluster.
var errFormer = errors.New("see \"After a restore\" in docs/operations/troubleshooting.md")

// errUnbound says that a cluster would consider a node's join, once the node has bound itself to that cluster.
var errUnbound = errors.New("the node must first store which cluster it asks")

// errHandOver says that a leader cannot remove itself: it must first hand over the leadership.
var errHandOver = errors.New("the leader must transfer leadership first")

// refusals are the errors that travel between nodes, by their codes.
var refusals = map[string]error{
	"refused":    ErrRefused,
	"not member": ErrNotMember,
	"wiped":      ErrWiped,
	"former":     errFormer,
	"unbound":    errUnbound,
	"hand over":  errHandOver,
}

// refusal is an error with a text of its own, such as one that came from another node.
type refusal struct {
	text string
	kind error
}

func (r refusal) Error() string { return r.text }

func (r refusal) Unwrap() error { return r.kind }
