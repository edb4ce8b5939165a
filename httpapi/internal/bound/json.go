package bound

import (
	"bytes"
	"fmt"
)

// JSON returns ErrExceeded if a text is beyond a limit.
func JSON(text []byte) error {
	if IsSmall(text) {
		return nil
	}
	var t tally
	t.json(text)
	return t.err
}

// Resendable returns ErrExceeded unless the JSON of an object stays within the limits of a body, with room for what renewals add.
func Resendable(text []byte) error {
	const spareValues, spareBytes = 1000, 16 << 10
	if len(text) > MaxBytes-spareBytes {
		return exceeded("the object must not have more than %d bytes as JSON", MaxBytes-spareBytes)
	}
	t := tally{values: spareValues, nested: 8 * spareBytes}
	if t.json(text); t.err != nil {
		return fmt.Errorf("the object with its managedFields and room for renewals: %w", t.err)
	}
	return nil
}

// IsSmall reports whether JSON or protobuf is too short to reach a limit. It spares renewals the count.
func IsSmall(body []byte) bool {
	return len(body) <= 4<<10 && bytes.Count(body, []byte("{"))+bytes.Count(body, []byte("[")) <= MaxDepth/2
}

// json also counts malformed text to its end, since some decoders work until they meet the fault.
func (t *tally) json(text []byte) {
	isKey := false // whether a string here is a key
	for at := 0; at < len(text) && t.err == nil; at++ {
		switch c, start := text[at], at; c {
		case ' ', '\t', '\r', '\n', ':':
		case '{', '[':
			isKey = c == '{'
			t.open(isKey)
		case '}', ']':
			t.close()
		case ',':
			isKey = t.in.isMap
		case '"':
			for at++; at < len(text) && text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
			if isKey {
				t.key(at - start - 1)
			} else {
				t.value(at - start - 1)
			}
			isKey = false
		default:
			if size := bytes.IndexAny(text[at:], " \t\r\n,{}[]\""); size > 0 {
				at += size - 1
			} else {
				at = len(text) - 1
			}
			t.value(at + 1 - start)
		}
	}
}
