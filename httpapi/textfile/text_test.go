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
		"of Windows":              []byte(windows),
		"of an old Macintosh":     []byte(strings.ReplaceAll(want, "\n", "\r")),
		"joined files with marks": []byte("\uFEFFname: Zoë 🔑\n\n\uFEFF\t# 一\nlast"),
		"UTF-16, little endian":   inUTF16("\uFEFF"+windows, binary.LittleEndian),
		"UTF-16, big endian":      inUTF16("\uFEFF"+want, binary.BigEndian),
	} {
		text, err := Text(data)
		require.NoError(t, err, name)
		assert.Equal(t, want, string(text), name)
	}
}

func TestWhatIsNoTextIsRefusedWithItsLine(t *testing.T) {
	for name, c := range map[string]struct{ data, want string }{
		"Latin-1":                {"a: 1\nb: Zo\xEB\n", "line 2: invalid UTF-8"},
		"Latin-1 after a mark":   {"\uFEFFa: 1\nb: Zo\xEB\n", "line 2: invalid UTF-8"},
		"NUL":                    {"a: 1\r\nb: 2\r\n\x00\x00\x00\x00", "line 3: unexpected control character U+0000"},
		"escape":                 {"a\rb\r\x1B[0m", "line 3: unexpected control character U+001B"},
		"mark within a line":     {"a: 1\n# b\uFEFFc: 3", "line 2: unexpected byte order mark"},
		"UTF-16 without a mark":  {"#\x00\n\x00a\x00", "line 1: unexpected control character U+0000"},
		"UTF-16 after UTF-8":     {"a\nb\x00\n\x00", "line 2: unexpected control character U+0000"},
		"UTF-32":                 {"\xFF\xFE\x00\x00a\x00\x00\x00", "line 1: unexpected control character U+0000"},
		"UTF-16 that is cut off": {"\xFF\xFEa\x00\n\x00b", "line 2: invalid UTF-8 or UTF-16"},
		"UTF-16, half a pair":    {"\xFF\xFE\x3D\xD8a\x00", "line 1: invalid UTF-8 or UTF-16"},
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
