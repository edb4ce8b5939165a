package printable

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAShellWordIsPrintableAndKeepsItsValue(t *testing.T) {
	for _, text := range []string{"", "plain", "Jane Doe", "$(id)", "o'b`id`", `a\nb`, "\x1b[2J'", "a\u00a0\u202eb", "\xff", "Zoë", "a\nb\n"} {
		word := ShellWord(text)
		assert.Equal(t, word, Line(word))
		for _, shell := range []string{"sh", "bash"} {
			if _, err := exec.LookPath(shell); err != nil || shell == "sh" && strings.Contains(text, "\n") {
				continue
			}
			out, err := exec.Command(shell, "-c", "printf '[%s]' "+word).Output()
			require.NoError(t, err)
			assert.Equal(t, "["+text+"]", string(out), word)
		}
	}
}
