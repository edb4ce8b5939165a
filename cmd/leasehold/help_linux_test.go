package main

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// callsIn lets bash split a script into words, and returns the arguments of each call of leasehold. It runs no other program, and
// without PATH it finds none.
func callsIn(t *testing.T, script string) (calls [][]string) {
	const prelude = `exec 9>&1 >/dev/null; PATH=/nonexistent
		leasehold() { printf '%s\0' "$@" $'\1' >&9; }; sudo() { [ "$1" != -u ] || shift 2; "$@"; }; command_not_found_handle() { echo x; }
	`
	script = regexp.MustCompile(` [<>] ?[^\s(]+`).ReplaceAllString(script, "") // redirections
	bash := exec.Command("bash", "-c", prelude+script+"\nwait")
	bash.Dir = t.TempDir()
	out, err := bash.Output()
	require.NoError(t, err, script)
	for call := range strings.SplitSeq(string(out), "\x01\x00") {
		if call != "" {
			calls = append(calls, strings.Split(strings.TrimSuffix(call, "\x00"), "\x00"))
		}
	}
	return calls
}

// The bash of macOS is too old for command_not_found_handle.
func TestEveryCommandHasExamplesThatParse(t *testing.T) {
	for _, command := range allCommands(rootCommand()) {
		own := command.Hidden
		for _, arguments := range callsIn(t, command.Example) {
			called, err := parseArguments(arguments)
			if assert.NoError(t, err, "%q", arguments) && !called.Flags().Changed("help") {
				assert.NoError(t, called.ValidateRequiredFlags(), "%q", arguments)
				assert.NoError(t, called.ValidateFlagGroups(), "%q", arguments)
				own = own || strings.HasPrefix(called.CommandPath()+" ", command.CommandPath()+" ")
			}
		}
		assert.True(t, own, "%s has no example of itself", command.CommandPath())
	}
}
