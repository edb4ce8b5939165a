package textfile

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// inUTF16 is a text as PowerShell and Notepad save it.
func inUTF16(text string, order binary.AppendByteOrder) []byte {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestTextIsTheSameHoweverItWasSaved(t *testing.T) {
	const want = "name: Zoë 🔑\n\n\t# 一\nlast"
	windows := strings.ReplaceAll(want, "\n", "\r\n")
	for name, data := range map[string][]byte{
		"as it is":                []byte(want),
		"with a mark":             []byte("\uFEFF" + want),
		"with two marks":          []byte("\uFEFF\uFEFF" + want),
		"of Windows":              []byte(windows),
		"of an old Macintosh":     []byte(strings.ReplaceAll(want, "\n", "\r")),
		"joined by copy a+b":      []byte(windows + "\x1A"),
		"joined files with marks": []byte("\uFEFFname: Zoë 🔑\n\n\uFEFF\t# 一\nlast"),
		"UTF-16, little endian":   inUTF16("\uFEFF"+windows, binary.LittleEndian),
		"UTF-16, big endian":      inUTF16("\uFEFF"+want, binary.BigEndian),
		"UTF-16LE without a mark": inUTF16(want, binary.LittleEndian),
		"UTF-16BE without a mark": inUTF16(windows, binary.BigEndian),
	} {
		text, err := Text(data)
		require.NoError(t, err, name)
		assert.Equal(t, want, string(text), name)
	}
}

func TestWhatIsNoTextIsRefusedWithItsLine(t *testing.T) {
	for name, c := range map[string]struct{ data, want string }{
		"Latin-1":                  {"a: 1\nb: Zo\xEB\n", "line 2: the byte 0xEB is not UTF-8"},
		"NUL":                      {"a: 1\r\nb: 2\r\n\x00\x00\x00\x00", "line 3: unexpected NUL byte"},
		"escape":                   {"a\rb\r\x1B[0m", "line 3: unexpected control character U+001B"},
		"backspace":                {"a\x08", "line 1: unexpected control character U+0008"},
		"delete":                   {"a\x7F", "line 1: unexpected control character U+007F"},
		"a control of Latin-1":     {"a\u0085b", "line 1: unexpected control character U+0085"},
		"end of file in the midst": {"a\x1Ab", "line 1: unexpected control character U+001A"},
		"mark within a line":       {"a: 1\nb: 2\uFEFFc: 3", "line 2: unexpected byte order mark within the line"},
		"gzip":                     {"\x1F\x8B\x08\x00", "line 1: unexpected control character U+001F"},
		"UTF-32LE":                 {"\xFF\xFE\x00\x00a\x00\x00\x00", "line 1: the file is in UTF-32"},
		"UTF-32BE":                 {"\x00\x00\xFE\xFF\x00\x00\x00a", "line 1: the file is in UTF-32"},
		"UTF-32LE without a mark":  {"a\x00\x00\x00b\x00\x00\x00", "line 1: the file is in UTF-32"},
		"UTF-32BE without a mark":  {"\x00\x00\x00a\x00\x00\x00b", "line 1: the file is in UTF-32"},
		"UTF-16 that is cut off":   {"\xFF\xFEa\x00\n\x00b", "line 2: incomplete UTF-16 character"},
		"UTF-16, half a pair":      {"\xFF\xFE\x3D\xD8a\x00", "line 1: incomplete UTF-16 character"},
		"UTF-16, the other half":   {"\xFF\xFE\x11\xDDa\x00", "line 1: incomplete UTF-16 character"},
		"binary with a letter":     {"P\x00\xC3\x99\xE1\x88\x01\x17\xFF\xFA", "line 1: unexpected NUL byte"},
	} {
		_, err := Text([]byte(c.data))
		assert.ErrorContains(t, err, c.want, name)
	}
	text, err := Text(nil)
	require.NoError(t, err)
	assert.Empty(t, text)
}

func TestTextOfTextIsItself(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text, err := Text(rapid.SliceOf(rapid.SampledFrom([]byte("a\x00\r\n\xEF\xBB\xBF\xFF\xFE\xC3\xAB\x1A"))).Draw(t, "data"))
		if err != nil {
			return
		}
		again, err := Text(text)
		require.NoError(t, err)
		require.Equal(t, string(text), string(again))
		require.False(t, bytes.ContainsAny(text, "\r\x00\uFEFF"))
	})
}
