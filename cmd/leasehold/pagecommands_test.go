package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// TestPagesShowValidCommandLines parses each call of leasehold in the shell examples of the documentation.
// Package e2e also runs the procedures.
func TestPagesShowValidCommandLines(t *testing.T) {
	skip.UnderRace(t)
	call := regexp.MustCompile(`(?m)^ *(?:sudo -u \w+ )?leasehold ([^#|&>\n]+)`)
	plain := strings.NewReplacer("\\\n", "", " ...", "")
	seen := 0
	for _, page := range markdownPages(t) {
		for _, block := range manual.Read(t, page).FindBlocks("sh") {
			for _, line := range call.FindAllStringSubmatch(plain.Replace(block.Text), -1) {
				assert.NoError(t, parseCommandLine(line[1]), "%s: %s", page, line[0])
				seen++
			}
		}
	}
	assert.NotZero(t, seen, "no example was found")
	for _, wrong := range []string{"stats", "status --wach", "cluster remov n1", "cluster remove"} {
		assert.Error(t, parseCommandLine(wrong), wrong)
	}
}

func TestPagesNameTheImageThatTheManifestUses(t *testing.T) {
	skip.UnderRace(t)
	text := manual.Read(t, repository, "docs", "migrate", "kubeadm.md").Text
	assert.Equal(t, []string{staticpod.Default().Image}, slices.Compact(regexp.MustCompile(`localhost/leasehold:v\S+`).FindAllString(text, -1)))
}

func TestPageShowsCompiledCode(t *testing.T) {
	skip.UnderRace(t)
	var sources string
	for _, file := range []string{"leaselock/example_test.go", "test/e2e/mover/main.go"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		sources += string(text)
	}
	unindented := func(code string) string { return regexp.MustCompile(`(?m)^\t+`).ReplaceAllString(code, "") }
	for _, page := range []string{"leader-election.md", "two-servers.md"} {
		for _, block := range manual.Read(t, repository, "docs/develop", page).Blocks("go") {
			if !strings.HasPrefix(block.Text, "package main\n") { // package e2e builds and runs that one
				assert.Contains(t, unindented(sources), unindented(block.Text))
			}
		}
	}
}

// Package leaselock tests that the timings in this row are safe.
func TestPageOnElectionsUsesTheAdvisedTimings(t *testing.T) {
	skip.UnderRace(t)
	program := manual.Read(t, repository, "docs/develop/leader-election.md").Code("go", "leaderelection.RunOrDie")
	row := "\n| off |"
	for _, field := range []string{"LeaseDuration", "RenewDeadline", "RetryPeriod"} {
		seconds := regexp.MustCompile(field + `: +(\d+) \* time.Second`).FindStringSubmatch(program)
		require.NotNil(t, seconds, field)
		row += " " + seconds[1] + " s |"
	}
	assert.Contains(t, manual.Read(t, repository, "docs/develop/timings.md").Text, row)
	assert.NotContains(t, program, "ReleaseOnCancel")
}

func parseCommandLine(line string) error {
	_, err := parseArguments(strings.Fields(line))
	return err
}

func parseArguments(arguments []string) (*cobra.Command, error) {
	command, rest, err := rootCommand().Find(arguments)
	if err != nil {
		return nil, err
	}
	command.InitDefaultHelpFlag()
	if err := command.ParseFlags(rest); err != nil || command.Flags().Changed("help") {
		return command, err
	}
	return command, command.ValidateArgs(command.Flags().Args())
}
