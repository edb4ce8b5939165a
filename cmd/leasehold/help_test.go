package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/help"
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

func TestHelpFitsATerminal(t *testing.T) {
	skip.UnderRace(t)
	for _, command := range allCommands(rootCommand()) {
		if strings.HasPrefix(command.CommandPath(), "leasehold completion") {
			continue // cobra has written it
		}
		for line := range strings.SplitSeq(helpOf(t, command), "\n") {
			if !strings.HasPrefix(line, `Use "leasehold`) && !strings.HasSuffix(line, command.Use) { // cobra does not wrap these
				assert.LessOrEqual(t, len(line), help.Width, "%s: %s", command.CommandPath(), line)
			}
		}
	}
}

func TestEveryFlagOfServeIsInOneGroup(t *testing.T) {
	skip.UnderRace(t)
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
	assert.Regexp(t, `\nBackup flags:\n\n +--backup-dir string\s`, helpOf(t, serve))
}

func TestHelpListsCommandsByTask(t *testing.T) {
	skip.UnderRace(t)
	text := helpOf(t, rootCommand())
	assert.Regexp(t, `(?s)Start with.*\nGetting Started Commands:\n  dev .*\nAdditional Commands:\n  bench [^\n]*\n  completion [^\n]*\n  help [^\n]*\n  version [^\n]*\n\n`, text)
}

func TestOnlyHelpAllListsTheCommandsForManualSetups(t *testing.T) {
	skip.UnderRace(t)
	var omitted []string
	for _, command := range allCommands(rootCommand())[1:] {
		if command.Hidden {
			continue
		}
		entry, parent := regexp.MustCompile(`(?m)^  `+command.Name()+` +[A-Z]`), strings.Fields(command.Parent().CommandPath())[1:]
		all := program.MustRun(t, append([]string{"help", "--all"}, parent...)...)
		assert.Len(t, entry.FindAllString(all, -1), 1, command.CommandPath())
		assert.Contains(t, helpOf(t, command), "Usage:\n  "+command.CommandPath())
		if !entry.MatchString(helpOf(t, command.Parent())) {
			omitted = append(omitted, strings.TrimPrefix(command.CommandPath(), "leasehold "))
		}
	}
	assert.ElementsMatch(t, []string{"chart", "config bundle", "config export", "config install", "pki bundle", "pki init", "pki node", "pki secrets"}, omitted)
}

func TestKubectlsFlagsAreWhereTheyApply(t *testing.T) {
	skip.UnderRace(t)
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
	skip.UnderRace(t)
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
