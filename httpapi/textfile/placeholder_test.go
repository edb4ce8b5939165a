package textfile

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPlaceholdersAreFound(t *testing.T) {
	for value, want := range map[string]string{
		"{{ .Release.Name }}-x": "{{ .Release.Name }}", "a-${USER}": "${USER}", "$(POD_NAME)": "$(POD_NAME)", "{{": "{{", "a-<no value>": "<no value>", "<nil>": "<nil>",
		"cost$": "", "a{b}": "", "$(": "", "(a)$": "", "system:node:a": "",
	} {
		assert.Equal(t, want, Placeholder(value), value)
	}
}
