package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	byteOrderMark = '\uFEFF'
	endOfFile     = 0x1A // Control-Z, which "copy a+b c" of Windows appends
)

// Text returns a text in UTF-8, without byte order marks and with \n line ends. The data may be UTF-8 or UTF-16, with a mark
// or without, and its line ends \r\n, \n or \r. Anything that is no text is an error that begins with its line.
func Text(data []byte) ([]byte, error) {
	data, err := toUTF8(data)
	if err != nil {
		return nil, err
	}
	data = bytes.TrimSuffix(data, []byte{endOfFile})
	text, line := make([]byte, 0, len(data)), 1
	for i := 0; ; {
		start := i
		for i < len(data) && (data[i] >= ' ' && data[i] < 0x7F || data[i] == '\t') {
			i++
		}
		text = append(text, data[start:i]...)
		if i == len(data) {
			return text, nil
		}
		character, size := utf8.DecodeRune(data[i:])
		switch {
		case character == '\n', character == '\r':
			if character == '\r' && i+1 < len(data) && data[i+1] == '\n' {
				size = 2
			}
			text = append(text, '\n')
			line++
		case character == utf8.RuneError && size == 1:
			return nil, fmt.Errorf("line %d: the byte 0x%02X is not UTF-8: save the file as UTF-8", line, data[i])
		case character == byteOrderMark:
			// Files that were joined have one at the start of each.
			if len(text) > 0 && text[len(text)-1] != '\n' {
				return nil, fmt.Errorf("line %d: unexpected byte order mark within the line: if files were concatenated, add a newline between them", line)
			}
		case character == 0:
			return nil, fmt.Errorf("line %d: unexpected NUL byte: the file is binary or was not written completely", line)
		case character < 0xA0, character == 0xFFFE, character == 0xFFFF:
			return nil, fmt.Errorf("line %d: unexpected control character %U: the file must be plain text", line, character)
		default:
			text = append(text, data[i:i+size]...)
		}
		i += size
	}
}

// toUTF8 finds out the encoding by the first bytes, as YAML 1.2 does in section 5.2. The result may hold invalid UTF-8 only if
// data is in no other encoding.
func toUTF8(data []byte) ([]byte, error) {
	zero := func(i int) bool { return i < len(data) && data[i] == 0 }
	switch {
	case bytes.HasPrefix(data, []byte{0, 0, 0xFE, 0xFF}), bytes.HasPrefix(data, []byte{0xFF, 0xFE, 0, 0}),
		len(data) >= 4 && zero(2) && (zero(0) && zero(1) && !zero(3) || !zero(0) && zero(1) && zero(3)):
		return nil, fmt.Errorf("line 1: the file is in UTF-32: save it as UTF-8")
	case bytes.HasPrefix(data, []byte{0xFF, 0xFE}):
		return fromUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, []byte{0xFE, 0xFF}):
		return fromUTF16(data[2:], binary.BigEndian)
	case !zero(0) && zero(1) && mostlyASCII(data, binary.LittleEndian):
		return fromUTF16(data, binary.LittleEndian)
	case zero(0) && !zero(1) && mostlyASCII(data, binary.BigEndian):
		return fromUTF16(data, binary.BigEndian)
	}
	return data, nil
}

// mostlyASCII tells whether data without a mark looks like UTF-16: some binary data begins with a letter and a NUL too.
func mostlyASCII(data []byte, order binary.ByteOrder) bool {
	count := 0
	for i := 0; i+1 < len(data); i += 2 {
		if unit := order.Uint16(data[i:]); unit > 0 && unit < utf8.RuneSelf {
			count++
		}
	}
	return count > len(data)/4
}

func fromUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	text := make([]byte, 0, len(data))
	for i := 0; i < len(data); i += 2 {
		character := rune(utf8.RuneError)
		if i+1 < len(data) {
			character = rune(order.Uint16(data[i:]))
		}
		if high := character; utf16.IsSurrogate(high) {
			character = utf8.RuneError
			if i+3 < len(data) {
				character = utf16.DecodeRune(high, rune(order.Uint16(data[i+2:])))
			}
			i += 2
		}
		if character == utf8.RuneError {
			return nil, fmt.Errorf("line %d: incomplete UTF-16 character: the file is truncated or mixes two encodings", 1+bytes.Count(text, []byte("\n")))
		}
		text = utf8.AppendRune(text, character)
	}
	return text, nil
}
