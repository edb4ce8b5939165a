package fsm

import (
	"encoding/binary"
	"unsafe"
)

// cursor decodes fields from a byte slice. After the first missing or invalid field, failed is set and every read returns a zero value, so
// a decoder needs to check failed only once, at the end.
type cursor struct {
	data   []byte
	failed bool
}

func (c *cursor) fail() {
	c.data, c.failed = nil, true
}

func (c *cursor) byte() byte {
	if len(c.data) == 0 {
		c.fail()
		return 0
	}
	b := c.data[0]
	c.data = c.data[1:]
	return b
}

func (c *cursor) boolean() bool {
	b := c.byte()
	if b > 1 {
		c.fail()
	}
	return b == 1
}

func (c *cursor) uvarint() uint64 {
	value, n := binary.Uvarint(c.data)
	if n <= 0 {
		c.fail()
		return 0
	}
	c.data = c.data[n:]
	return value
}

// fixedBytes returns the next n bytes. If fewer remain, it sets failed and returns nil.
func (c *cursor) fixedBytes(n uint64) []byte {
	if n > uint64(len(c.data)) {
		c.fail()
		return nil
	}
	field := c.data[:n:n]
	c.data = c.data[n:]
	return field
}

// bytes reads a length-prefixed field, and returns nil if the field is empty. The result aliases c.data.
func (c *cursor) bytes() []byte {
	if field := c.fixedBytes(c.uvarint()); len(field) > 0 {
		return field
	}
	return nil
}

// string reads a length-prefixed string. The result aliases c.data, so c.data must not be modified, and a caller that keeps the string should clone it.
func (c *cursor) string() string {
	field := c.bytes()
	return unsafe.String(unsafe.SliceData(field), len(field))
}

func (c *cursor) key() Key {
	return Key{Resource: c.string(), Namespace: c.string(), Name: c.string()}
}

func (c *cursor) session() (id SessionID) {
	copy(id[:], c.fixedBytes(uint64(len(id))))
	return id
}

// appendField appends a length-prefixed value, in the format that cursor.bytes and cursor.string read.
func appendField[T ~string | ~[]byte](dst []byte, value T) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(dst, value...)
}

func (k Key) appendTo(dst []byte) []byte {
	return appendField(appendField(appendField(dst, k.Resource), k.Namespace), k.Name)
}
