package cluster

import (
	"errors"

	"github.com/leasehold/leasehold/cluster/internal/proposer"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
)

var (
	// ErrUnknownOutcome says that a proposal may have been applied, may still be applied later, or may never be.
	ErrUnknownOutcome = proposer.ErrUnknownOutcome
	// ErrUnavailable says that nothing was done and a retry may succeed. Its message says that there is no quorum, which is the usual cause. To report
	// another cause, wrap it with the verb %.0w, which prints nothing but keeps errors.Is working.
	ErrUnavailable = proposer.ErrUnavailable
	// ErrOverloaded says that nothing was done because too many requests are queued.
	ErrOverloaded = rpc.ErrOverloaded
	// ErrTooLarge says that nothing was done because the object does not fit into a log entry.
	ErrTooLarge = proposer.ErrTooLarge
	// ErrNotVoter says that nothing was done because the target of a leadership transfer is not a voter.
	ErrNotVoter = errors.New("not a voting member of the cluster")
	// ErrNotMember says that a node is not a member of the cluster, and that nothing was done.
	ErrNotMember = errors.New("not a member of the cluster")
	// ErrRefused says that a membership change or recovery was rejected and had no effect. The wrapping error has the reason and the remedy.
	ErrRefused = errors.New("refused")
	// ErrClosed says that nothing was done because this node is stopping.
	ErrClosed = rpc.ErrClosed
)

var (
	// errNotApplied says that the commands definitely did not reach any log.
	errNotApplied = rpc.ErrNotApplied
	// errUncertain says that the commands may have reached a log, so their outcome is unknown.
	errUncertain = rpc.ErrUncertain

	errNoLeader  = errors.New("no leader is known")
	errNotLeader = errors.New("this node is not the leader, or is not ready to lead")
)

func isNotApplied(err error) bool { return errors.Is(err, errNotApplied) }

// ErrWiped says that the cluster has a different data directory on record for this node's ID, as after the loss of a disk. The node has lost
// the votes and log entries that it acknowledged under this ID, so it must not take part in Raft until the cluster has removed the member.
var ErrWiped = errors.New("the cluster has registered this node's ID with a different data directory: this node's data is missing or was replaced. Check that the data volume is mounted. If the data is lost, run `leasehold repair --data-is-lost` on an empty directory")

// errDataDirIDRejected is like ErrWiped, but comes from a single peer, which may lag or belong to another cluster. No quorum has confirmed it.
var errDataDirIDRejected = errors.New("this node's ID is registered with a different data directory")

// errFormerClusterData says that a new cluster cannot start from a restored state, because a node still has the former cluster's data.
var errFormerClusterData = errors.New("see \"After a restore\" in docs/operations/troubleshooting.md")

// errJoinNotStored is not a failure: it says that the dry run of a join (purposeCheckJoin) passed. The joining node then persists Config.Join and joins.
var errJoinNotStored = errors.New("the joining node must first store its --join addresses")

// errMustTransferFirst says that a leader cannot remove itself, and must first transfer leadership.
var errMustTransferFirst = errors.New("the leader must transfer leadership first")

// errorsByCode maps the error codes that are sent between nodes to their errors.
var errorsByCode = map[string]error{
	"refused":    ErrRefused,
	"not member": ErrNotMember,
	"wiped":      ErrWiped,
	"former":     errFormerClusterData,
	"unbound":    errJoinNotStored,
	"hand over":  errMustTransferFirst,
}

// rejectionError pairs a message, often one received from another node, with a sentinel error that errors.Is can match.
type rejectionError struct {
	text string
	kind error
}

func (r rejectionError) Error() string { return r.text }

func (r rejectionError) Unwrap() error { return r.kind }
