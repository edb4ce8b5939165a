package fsm

import "encoding/binary"

// Op is the type of a command. The values are part of the log encoding and must never be reused.
type Op uint8

// Values below 64 are object commands, which change stored objects. Values from 64 on change the machine's own metadata.
const (
	OpCreate Op = 1 // rejected with Exists if the key exists
	OpUpdate Op = 2 // rejected with Missing if the key does not exist, or with Conflict if Expect is not met
	OpDelete Op = 3 // rejected with Missing if the key does not exist, or with Conflict if Expect is not met
	OpMove   Op = 4 // updates the state of a migration from or to etcd (see MoveCommand); rejected with Conflict if Expect is not met

	OpOpenSession Op = 64 // opens Session for Node and ends every earlier session of Node
	OpEndSession  Op = 65 // ends the session of Node but, unlike OpForget, keeps its member record
	OpCompact     Op = 66 // discards the history up to and including Revision, and may set HistoryBytes
	OpReady       Op = 67 // a no-op; a leader commits it at the start of its term, or to wait until all earlier commands are applied
	OpForm        Op = 68 // records a new cluster's members and their data directory IDs (Incarnations); only the first OpForm has an effect
	OpLevel       Op = 69 // raises the cluster's feature level to Level; a Level below the current one changes nothing
	OpMember      Op = 70 // adds or updates the Member record of Node; rejected with Exists if Node is recorded with another data directory
	OpForget      Op = 71 // ends the sessions of Node and deletes its member record; proposed when Node is removed from the cluster
)

// SessionID identifies the session in which a node proposes commands. The node chooses a new random ID for each session.
type SessionID [16]byte

// Command is one operation in the Raft log.
type Command struct {
	Op Op

	// Session and Seq (a sequence number) identify a command that changes objects, so that it is applied exactly once. Mark is the
	// session's low-water mark: the proposer has completed or abandoned every Seq up to and including Mark, so the machine may discard
	// those results and rejects late duplicates. Commands that do not change objects have Seq 0 and are idempotent.
	Session SessionID
	Seq     uint64
	Mark    uint64 // unrelated to the type Mark

	// Key, UID, Object and Expect are used by object commands. UID is the UID of a new object; an update keeps the existing UID. Object is
	// the data to store, and is opaque to the machine. In a delete, Object is optional, and is the final state for the Deleted event. A
	// create requires that the key does not exist, and ignores Expect.
	Key    Key
	UID    string
	Object []byte
	Expect Expect

	Node         string            // OpOpenSession, OpEndSession, OpMember, OpForget: the node's ID
	Revision     uint64            // OpCompact: the last revision to discard from the history
	HistoryBytes uint64            // OpCompact: the new limit on History.Bytes; 0 keeps the current limit
	Incarnations map[string]string // OpForm: maps each node ID to the random ID of the node's data directory
	Level        uint64            // OpLevel: the new feature level
	Incarnation  string            // OpMember: the random ID of the node's data directory; "" lets the node join with any directory
	Address      string            // OpMember: host:port of the peer port
	Nonvoter     bool              // OpMember: the leader does not promote the node automatically
}

// SetNonce sets a random value that distinguishes two commands with the same Session and Seq. A process reuses sequence numbers if its VM is reverted
// to a snapshot. The state machine returns a cached result only if the nonces match, and the outcome Stale otherwise. Zero means no nonce.
//
// The nonce is stored in a field that the Op does not use, so set Op first. It never affects the state, so older versions can ignore it.
func (c *Command) SetNonce(nonce uint64) {
	var field [nonceBytes]byte
	binary.BigEndian.PutUint64(field[1:], nonce)
	*c.nonceField() = string(field[:])
}

// nonceBytes is the size of an encoded nonce: a zero byte followed by a big-endian uint64.
const nonceBytes = 1 + 8

func (c *Command) nonce() uint64 {
	if field := *c.nonceField(); len(field) == nonceBytes && field[0] == 0 {
		return binary.BigEndian.Uint64([]byte(field[1:]))
	}
	return 0
}

func (c *Command) nonceField() *string {
	if c.Op == OpCreate {
		return &c.Expect.UID
	}
	return &c.UID
}

// Expect contains the preconditions that the current object must meet for an update or a delete. A zero field is not checked.
type Expect struct {
	Revision uint64
	UID      string
}

// Outcome says whether a command took effect, and if not, why. It describes one occurrence of the command in the log; a retried command can
// occur more than once.
type Outcome uint8

const (
	Accepted Outcome = 1 // applied; Result.Revision is the revision of this change
	Exists   Outcome = 2 // create: the key exists
	Missing  Outcome = 3 // update, delete: the key does not exist
	Conflict Outcome = 4 // update, delete: the preconditions in Expect are not met
	Ended    Outcome = 5 // the session is unknown or has ended: not applied now, but an earlier attempt may have been
	Stale    Outcome = 6 // Seq is too old, or another command has used it (see SetNonce): not applied now, but an earlier attempt may have been
	Early    Outcome = 7 // the command requires a feature level that the cluster has not reached
	Moved    Outcome = 8 // create, update, delete: this store is read-only because of a migration from or to etcd
)

// Result is the result of one command. Revision is the store's revision after the command, even if the command was rejected.
type Result struct {
	Outcome  Outcome
	Revision uint64
}
