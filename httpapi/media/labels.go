package media

import (
	"encoding/binary"

	"k8s.io/apimachinery/pkg/labels"
)

// Labels looks up the labels of a stored object in its protobuf, without decoding the object.
type Labels struct {
	metadata []byte
}

var _ labels.Labels = Labels{}

// Labels returns the labels of a stored object.
func (s Stored) Labels() Labels {
	if metadata, _, ok := field(s.Data); ok && s.Data[0] == tagMetadata {
		return Labels{metadata: metadata}
	}
	return Labels{}
}

// Has implements labels.Labels.
func (l Labels) Has(label string) bool {
	_, found := l.Lookup(label)
	return found
}

// Get implements labels.Labels.
func (l Labels) Get(label string) string {
	value, _ := l.Lookup(label)
	return value
}

// Lookup implements labels.Labels.
func (l Labels) Lookup(label string) (value string, found bool) {
	l.each(func(name, held []byte) {
		if string(name) == label {
			value, found = string(held), true
		}
	})
	return value, found
}

// Set decodes the labels. Each Lookup reads all of them, so a Set is cheaper for many.
func (l Labels) Set() labels.Set {
	set := labels.Set{}
	l.each(func(name, value []byte) { set[string(name)] = string(value) })
	return set
}

func (l Labels) each(visit func(name, value []byte)) {
	for rest := l.metadata; len(rest) > 0; {
		tag := rest[0]
		if tag&7 != 2 {
			_, n := binary.Uvarint(rest[1:])
			if tag&7 != 0 || n <= 0 {
				return // malformed, or of a wire type that ObjectMeta does not use
			}
			rest = rest[1+n:]
			continue
		}
		content, after, ok := field(rest)
		if !ok {
			return
		}
		rest = after
		if tag != tagLabels {
			continue
		}
		name, tail, ok := field(content)
		if !ok || content[0] != tagFirst {
			continue
		}
		if held, _, ok := field(tail); ok && tail[0] == tagSecond {
			visit(name, held)
		}
	}
}

// field reads a length-delimited field whose tag is one byte, and returns its content and the data after it.
func field(data []byte) (content, rest []byte, ok bool) {
	if len(data) < 2 || data[0]&0x87 != 2 {
		return nil, nil, false
	}
	size, n := binary.Uvarint(data[1:])
	if n <= 0 || size > uint64(len(data)-1-n) {
		return nil, nil, false
	}
	start := 1 + n
	return data[start : start+int(size)], data[start+int(size):], true
}

const tagLabels = 11<<3 | 2 // of ObjectMeta; a map's entry has the name first and the value second
