package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrEncoding means that a log entry is corrupt or contains a command that this version does not support.
var ErrEncoding = errors.New("unknown or corrupt command encoding")

// EntryHeader is the format version byte at the start of every log entry. The encoded commands follow it.
const EntryHeader = 1

// AppendCommand appends the encoding of command to dst. A log entry is EntryHeader followed by any number of encoded commands. Fields that
// the command's Op does not use are omitted. An empty Object or map decodes as nil.
func AppendCommand(dst []byte, command *Command) []byte {
	dst = append(dst, byte(command.Op))
	switch command.Op {
	case OpCreate, OpUpdate, OpDelete, OpMove:
		dst = append(dst, command.Session[:]...)
		dst = binary.AppendUvarint(dst, command.Seq)
		dst = binary.AppendUvarint(dst, command.Mark)
		dst = command.Key.appendTo(dst)
		dst = appendField(dst, command.UID)
		dst = binary.AppendUvarint(dst, command.Expect.Revision)
		dst = appendField(dst, command.Expect.UID)
		dst = appendField(dst, command.Object)
	case OpOpenSession:
		dst = append(dst, command.Session[:]...)
		dst = appendField(dst, command.Node)
	case OpEndSession, OpForget:
		dst = appendField(dst, command.Node)
	case OpCompact:
		dst = binary.AppendUvarint(dst, command.Revision)
		dst = binary.AppendUvarint(dst, command.HistoryBytes)
	case OpForm:
		dst = appendMap(dst, command.Incarnations)
	case OpLevel:
		dst = binary.AppendUvarint(dst, command.Level)
	case OpMember:
		dst = appendField(appendField(appendField(dst, command.Node), command.Incarnation), command.Address)
		dst = append(dst, boolByte(command.Nonvoter))
	}
	return dst
}

// DecodeCommand decodes the first command in data and returns the remaining bytes. The command, including its strings, aliases data, so data
// must not be modified while the command is in use. Arbitrary input is safe: an invalid command returns an error that wraps ErrEncoding.
func DecodeCommand(data []byte) (command Command, rest []byte, err error) {
	rest, err = decodeCommand(data, &command)
	return command, rest, err
}

// decodeCommand decodes into command, which must be zero.
func decodeCommand(data []byte, command *Command) (rest []byte, err error) {
	c := cursor{data: data}
	command.Op = Op(c.byte())
	switch command.Op {
	case OpCreate, OpUpdate, OpDelete, OpMove:
		command.Session = c.session()
		command.Seq = c.uvarint()
		command.Mark = c.uvarint()
		command.Key = c.key()
		command.UID = c.string()
		command.Expect.Revision = c.uvarint()
		command.Expect.UID = c.string()
		command.Object = c.bytes()
		if command.Op == OpMove && !validMoveData(command.Object) {
			c.fail()
		}
	case OpOpenSession:
		command.Session = c.session()
		command.Node = c.string()
	case OpEndSession, OpForget:
		command.Node = c.string()
	case OpCompact:
		command.Revision = c.uvarint()
		command.HistoryBytes = c.uvarint()
	case OpReady:
	case OpForm:
		command.Incarnations = c.stringMap()
	case OpLevel:
		if command.Level = c.uvarint(); command.Level > LevelNewest {
			return nil, fmt.Errorf("command requires feature level %d, but this binary supports up to %d: %w", command.Level, LevelNewest, ErrEncoding)
		}
	case OpMember:
		command.Node, command.Incarnation, command.Address = c.string(), c.string(), c.string()
		command.Nonvoter = c.boolean()
	default:
		if !c.failed {
			return nil, fmt.Errorf("unknown operation code %d: %w", command.Op, ErrEncoding)
		}
	}
	if c.failed {
		return nil, fmt.Errorf("command with operation code %d is truncated or invalid: %w", command.Op, ErrEncoding)
	}
	return c.data, nil
}

// appendMap writes a map in the order of its keys.
func appendMap(dst []byte, m map[string]string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(m)))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		dst = appendField(appendField(dst, key), m[key])
	}
	return dst
}

// stringMap decodes the output of appendMap, and returns nil for an empty map. It sets failed if the keys are not strictly ascending.
func (c *cursor) stringMap() map[string]string {
	n := c.uvarint()
	if n == 0 || n > uint64(len(c.data)) { // a count above the remaining bytes is corrupt, as each pair takes at least two
		c.failed = c.failed || n > 0
		return nil
	}
	m := make(map[string]string)
	last := ""
	for i := range n {
		key, value := c.string(), c.string()
		if c.failed || i > 0 && key <= last {
			c.fail()
			return nil
		}
		m[key], last = value, key
	}
	return m
}
