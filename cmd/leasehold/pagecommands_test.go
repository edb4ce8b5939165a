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

// TestPagesShowValidCommandLines parses each call of leasehold in the shell examples of docs/operations and the Kubernetes guides.
// Package e2e also runs those that install a cluster and change its authorities.
func TestPagesShowValidCommandLines(t *testing.T) {
	shellBlock := regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```$")
	call := regexp.MustCompile(`(?m)^ *(?:sudo -u \w+ )?leasehold ([^#|&>\n]+)`)
	plain := strings.NewReplacer("\\\n", "", " ...", "")
	pages, err := filepath.Glob(filepath.Join(repository, "docs", "operations", "*.md"))
	require.NoError(t, err)
	seen := 0
	for _, page := range append(pages, filepath.Join(repository, "docs", "kubeadm.md"), filepath.Join(repository, "docs", "kubernetes.md"), filepath.Join(repository, "docs", "move-by-backup.md"), filepath.Join(repository, "docs", "aggregated-api.md")) {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, block := range shellBlock.FindAllStringSubmatch(string(text), -1) {
			for _, line := range call.FindAllStringSubmatch(plain.Replace(block[1]), -1) {
				assert.NoError(t, parseCommandLine(line[1]), "%s: %s", page, line[0])
				seen++
			}
		}
	}
	assert.Greater(t, seen, 20, "too few examples were found")
	for _, wrong := range []string{"stats", "status --wach", "cluster remov n1", "cluster remove"} {
		assert.Error(t, parseCommandLine(wrong), wrong)
	}
}

func TestPagesNameTheImageThatTheManifestUses(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(repository, "docs", "kubeadm.md"))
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
