package bound

import (
	"errors"
	"fmt"
)

// The limits of one body. The aliases of YAML count as what they stand for.
const (
	// MaxBytes limits the body as it is sent, as in kube-apiserver, and its keys and scalars together.
	MaxBytes = 3 << 20
	// MaxValues limits scalars, lists and maps together. A value of one byte can take some hundred when decoded. An object with 5,000
	// owners has 40,000.
	MaxValues = 100_000
	// MaxKeys limits one map. The time to read a set of managed fields grows with the square of its keys. An object has at most 5,000
	// labels.
	MaxKeys = 6_000
	// MaxElements limits one list. Each operation of a JSON patch may copy a list, and a patch is a list of up to 10,000.
	MaxElements = 12_000
	// MaxDepth limits the levels of lists and maps. An answer in YAML grows with their square.
	MaxDepth = 100
	// MaxNested limits the sum, over all values, of a value's bytes times its level and of the bytes of the keys above it. Patches
	// decode a value again at each level, and each warning repeats the keys above its field.
	MaxNested = 16 << 20
)

// ErrExceeded matches the errors about a limit: 413.
var ErrExceeded = errors.New("the body exceeds a limit")

func exceeded(format string, limit int) error {
	return fmt.Errorf("%w: %s", ErrExceeded, fmt.Sprintf(format, limit))
}

// tally counts the parts of a body in the order of its text. Once err is set, it stays.
type tally struct {
	values, bytes, nested int
	in                    level   // the innermost open list or map, at first the body itself
	outer                 []level // those around it. An array here would grow the stack of each renewal
	err                   error
}

type level struct {
	isMap   bool
	members int
	above   int // bytes of the keys that lead to this list or map
	key     int // bytes of its latest key
}

// key counts the key of the next value.
func (t *tally) key(size int) {
	t.in.key = size
	t.bytes += size
	t.nested += size * len(t.outer)
}

// value counts a scalar of size bytes.
func (t *tally) value(size int) {
	if t.err != nil {
		return
	}
	in := &t.in
	in.members++
	t.values++
	t.bytes += size
	t.nested += size*len(t.outer) + in.above + in.key
	switch {
	case t.values > MaxValues:
		t.err = exceeded("more than %d values", MaxValues)
	case t.bytes > MaxBytes:
		t.err = exceeded("the decoded keys and values expand to more than %d bytes", MaxBytes)
	case in.isMap && in.members > MaxKeys:
		t.err = exceeded("more than %d keys in one map", MaxKeys)
	case in.members > MaxElements:
		t.err = exceeded("more than %d elements in one list", MaxElements)
	case t.nested > MaxNested:
		t.err = exceeded("too much deeply nested data: flatten or shrink the object. The limit is %d bytes, where deeply nested values and long keys count extra", MaxNested)
	}
}

// open counts a list or a map, whose members follow until close.
func (t *tally) open(isMap bool) {
	if t.value(0); t.err != nil {
		return
	}
	if len(t.outer) == MaxDepth {
		t.err = exceeded("more than %d levels of nesting", MaxDepth)
		return
	}
	t.outer = append(t.outer, t.in)
	t.in = level{isMap: isMap, above: t.in.above + t.in.key}
}

func (t *tally) close() {
	if last := len(t.outer) - 1; t.err == nil && last >= 0 {
		t.in, t.outer = t.outer[last], t.outer[:last]
	}
}
