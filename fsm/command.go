package fsm

import "encoding/binary"

// Op says what a command does. The numbers are part of the log's encoding and are never reused.
type Op uint8

// Operations on objects come first, operations on the machine itself from 64 on.
const (
	OpCreate Op = 1 // refused with Exists when the key is taken
	OpUpdate Op = 2 // refused with Missing or Conflict when Expect does not hold
	OpDelete Op = 3 // refused with Missing or Conflict when Expect does not hold
	OpMove   Op = 4 // see MoveCommand; refused with Conflict

	OpOpenSession Op = 64 // opens Session for Node and ends every earlier session of Node
	OpEndSession  Op = 65 // ends the sessions of Node (its removal)
	OpCompact     Op = 66 // forgets history up to and including Revision, and may set HistoryBytes
	OpReady       Op = 67 // changes nothing: a new leader's first command, or one that waits for all before it
	OpForm        Op = 68 // records the Incarnations of a new cluster's members; only the first has an effect
	OpLevel       Op = 69 // raises the cluster's feature level to Level; a lower one changes nothing
	OpMember      Op = 70 // records Node with Incarnation, Address and Nonvoter; refused with Exists when it is known with another Incarnation
	OpForget      Op = 71 // ends the sessions of Node and forgets it (its removal)
)

// SessionID identifies one run of one node. It is random, chosen by the node.
type SessionID [16]byte

// Command is one change on its way through the log.
type Command struct {
	Op Op

	// Session and Seq make an object command apply exactly once. Mark is the session's low-water mark: every Seq up to
	// and including it has been answered or given up. The machine may forget its result, and refuses a late copy of its
	// command. Commands on the machine itself carry Seq 0 and are idempotent.
	Session SessionID
	Seq     uint64
	Mark    uint64

	// Key, UID, Object and Expect belong to object commands. UID names a new object; an update keeps the UID that the
	// object has. Object is the data to store, in the caller's encoding, which the machine never reads. A delete
	// carries no Object, or the last state for its event. A create requires a free key and ignores Expect.
	Key    Key
	UID    string
	Object []byte
	Expect Expect

	Node         string            // OpOpenSession, OpEndSession, OpMember, OpForget
	Revision     uint64            // OpCompact
	HistoryBytes uint64            // OpCompact: the bound on History.Bytes from here on; 0 leaves it as it is
	Incarnations map[string]string // OpForm: node ID to the incarnation of its data directory
	Level        uint64            // OpLevel
	Incarnation  string            // OpMember: "" for a node that may join with any data directory
	Address      string            // OpMember: host:port of the peer port
	Nonvoter     bool              // OpMember: the leader does not promote the node by itself
}

// SetNonce distinguishes an object command from others with the same Session and Seq, which a process sends after it was reverted
// to a VM snapshot. The command then gets a stored result only if that was stored with the same nonce, and Stale otherwise.
// Zero means no nonce.
//
// The nonce replaces a field that Op ignores, so set Op first. It never affects the state: versions without it apply the same log.
func (c *Command) SetNonce(nonce uint64) {
	var field [nonceBytes]byte
	binary.BigEndian.PutUint64(field[1:], nonce)
	*c.nonceField() = string(field[:])
}

// nonceBytes is the size of an encoded nonce: a zero byte and the number.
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

// Expect is what must hold of the present object for an update or a delete to be accepted. Zero values expect nothing.
type Expect struct {
	Revision uint64
	UID      string
}

// Outcome is how a command ended. Every outcome is definite for this copy of the command: the machine reached it in the
// log, and it took effect or did not.
type Outcome uint8

const (
	Accepted Outcome = 1 // applied; Result.Revision is the revision of this change
	Exists   Outcome = 2 // create: the key is taken
	Missing  Outcome = 3 // update, delete: nothing under the key
	Conflict Outcome = 4 // update, delete: Expect does not hold
	Ended    Outcome = 5 // the session is unknown or has ended: not applied now, but an earlier copy may have been
	Stale    Outcome = 6 // Seq is at or below the mark, or in use (see SetNonce): not applied now, but an earlier copy may have been
	Early    Outcome = 7 // the command belongs to a feature level that the cluster has not reached
	Moved    Outcome = 8 // create, update, delete: the phase of the move is not Own
)

// Result is the result of one command. Revision is that of the store after the command, also if the command was
// refused.
type Result struct {
	Outcome  Outcome
	Revision uint64
}
