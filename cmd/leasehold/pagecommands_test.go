package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/staticpod"
)

// TestPagesShowValidCommandLines parses each call of leasehold in the shell examples of the documentation.
// Package e2e also runs the procedures.
func TestPagesShowValidCommandLines(t *testing.T) {
	shellBlock := regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```$")
	call := regexp.MustCompile(`(?m)^ *(?:sudo -u \w+ )?leasehold ([^#|&>\n]+)`)
	plain := strings.NewReplacer("\\\n", "", " ...", "")
	seen := 0
	for _, page := range markdownPages(t) {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, block := range shellBlock.FindAllStringSubmatch(string(text), -1) {
			for _, line := range call.FindAllStringSubmatch(plain.Replace(block[1]), -1) {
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
	text, err := os.ReadFile(filepath.Join(repository, "docs", "migrate", "kubeadm.md"))
	require.NoError(t, err)
	assert.Equal(t, []string{staticpod.Default().Image}, slices.Compact(regexp.MustCompile(`localhost/leasehold:v\S+`).FindAllString(string(text), -1)))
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
