package printable

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFieldsEscapesACopy(t *testing.T) {
	type value struct {
		Name  string
		Lists map[string][]string
	}
	original := value{"ü\x1b[2J\n\t", map[string][]string{"\u009b": {"\u202e"}}}
	assert.Equal(t, []value{{`ü\x1b[2J\n\t`, map[string][]string{`\u009b`: {`\u202e`}}}}, Fields([]value{original}))
	assert.Equal(t, "\u202e", original.Lists["\u009b"][0])
	assert.Equal(t, "ü\\x1b[2J\n\t", Lines(original.Name))
}

func TestJSONKeepsItsValue(t *testing.T) {
	const text = "a\x7f\u009b\U000e0001"
	var out strings.Builder
	require.NoError(t, WriteJSON(&out, text))
	assert.Equal(t, `"a\u007f\u009b\udb40\udc01"`+"\n", out.String())
	var read string
	require.NoError(t, json.Unmarshal([]byte(out.String()), &read))
	assert.Equal(t, text, read)
}

// A terminal with an 8-bit character set obeys the byte 0x9b.
func TestInvalidUTF8IsReplaced(t *testing.T) {
	assert.Equal(t, "a\ufffd", Line("a\x9b"))
	assert.Equal(t, "\"a\ufffd\"", JSON([]byte("\"a\x9b\"")))
}
