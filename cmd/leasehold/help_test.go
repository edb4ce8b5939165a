package main

import (
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// allCommands returns parent and every command below it.
func allCommands(parent *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{parent}
	for _, command := range parent.Commands() {
		all = append(all, allCommands(command)...)
	}
	return all
}

func helpOf(t *testing.T, command *cobra.Command) string {
	return program.MustRun(t, append(strings.Fields(command.CommandPath())[1:], "--help")...)
}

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

func TestHelpFitsTheTerminalAndLosesNoWord(t *testing.T) {
	examples := regexp.MustCompile(`(?ms)^Examples:.*?^\S`) // a wrapped command could not be pasted
	for _, command := range allCommands(rootCommand()) {
		t.Setenv("COLUMNS", "100000")
		words := strings.Fields(helpOf(t, command))
		for _, width := range []int{70, 80, 132} {
			t.Setenv("COLUMNS", strconv.Itoa(width))
			text := helpOf(t, command)
			assert.Equal(t, words, strings.Fields(text), command.CommandPath())
			if width < 80 {
				text = examples.ReplaceAllString(text, "")
			}
			for line := range strings.SplitSeq(text, "\n") {
				assert.LessOrEqual(t, len(line), width, "%s: %s", command.CommandPath(), line)
			}
		}
	}
}

func TestEveryFlagOfServeIsInOneGroup(t *testing.T) {
	serve, _, err := rootCommand().Find([]string{"serve"})
	require.NoError(t, err)
	serve.InitDefaultHelpFlag()
	var flags, grouped []string
	serve.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			flags = append(flags, flag.Name)
		}
	})
	for _, group := range flagGroups["leasehold serve"] {
		grouped = append(grouped, strings.Fields(group.Names)...)
	}
	assert.ElementsMatch(t, flags, grouped)
	assert.Regexp(t, `\nBackup Flags:\n +--backup-dir string `, helpOf(t, serve))
}

func TestHelpListsCommandsByTask(t *testing.T) {
	text := helpOf(t, rootCommand())
	assert.Regexp(t, `(?s)Start with.*\nGetting Started Commands:\n  dev .*\nOther Commands:\n  bench [^\n]*\n  completion [^\n]*\n  help [^\n]*\n  version [^\n]*\n\n`, text)
	for _, command := range rootCommand().Commands() {
		assert.Len(t, regexp.MustCompile(`(?m)^  `+command.Name()+`  `).FindAllString(text, -1), 1, command.Name())
	}
}

func TestKubectlsFlagsAreWhereTheyApply(t *testing.T) {
	for _, command := range allCommands(rootCommand()) {
		if flags := command.Flags(); flags.Lookup("kubeconfig") != nil {
			assert.NotNil(t, flags.Lookup("context"), command.CommandPath())
		}
		if namespace := command.Flags().Lookup("namespace"); namespace != nil {
			assert.Equal(t, "n", namespace.Shorthand, command.CommandPath())
		}
	}
}

func TestAMistakeOnTheCommandLineSaysWhatToDo(t *testing.T) {
	for line, want := range map[string]string{
		"backup file --kubeconfig x": "Did you mean this?\n\tleasehold snapshot save FILE\n",
		"restore --help":             "\tleasehold snapshot restore\n",
		"members":                    "\tleasehold cluster members\n",
		"migrate":                    "\tleasehold move\n",
		"renew":                      "\tleasehold pki renew\n\tleasehold kubeconfig",
		"stauts":                     "\tleasehold status\n",
		"cluster memebrs":            "\tleasehold cluster members\n",
		"cluster backup":             "\tleasehold snapshot save FILE\n",
		"xyzzy":                      `see "leasehold --help"`,
		"status n1":                  `unexpected argument "n1"`,
		"status --wach":              `unknown flag: --wach; see "leasehold status --help"`,
		"snapshot inspect":           "Usage: leasehold snapshot inspect FILE",
		"repair":                     `see "leasehold repair --help"`,
	} {
		process := leaseholdProcess(strings.Fields(line)...)
		out, _ := process.CombinedOutput()
		assert.Equal(t, 1, process.ProcessState.ExitCode(), line)
		assert.Contains(t, string(out), want, line)
	}
	for word, lines := range synonyms {
		for _, line := range lines {
			_, err := parseArguments(strings.Fields(line)[1:])
			assert.NoError(t, err, word)
		}
	}
}
