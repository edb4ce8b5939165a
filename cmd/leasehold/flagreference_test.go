package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/settings"
)

var updateFlagReference = flag.Bool("update", false, "write docs/reference/flags.md anew")

// TestFlagReference compares docs/reference/flags.md with the flags that the program has. To write the page anew:
//
//	go test ./cmd/leasehold -run TestFlagReference -update
func TestFlagReference(t *testing.T) {
	skip.UnderRace(t)
	page := filepath.Join(repository, "docs", "reference", "flags.md")
	current := flagReference(t)
	if *updateFlagReference {
		require.NoError(t, os.MkdirAll(filepath.Dir(page), 0o755))
		require.NoError(t, os.WriteFile(page, []byte(current), 0o644))
	}
	written, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Equal(t, current, string(written), "the page is not current: run `go test ./cmd/leasehold -run TestFlagReference -update`")
}

func TestFlagReferenceListsTheSettingsThatMustMatch(t *testing.T) {
	skip.UnderRace(t)
	rows := map[string][]string{}
	for _, key := range settings.Keys() {
		row := "Values (other)"
		switch class := settings.Of(key); {
		case !class.Shared():
			continue
		case class.Presence() && class.Access():
			row = "Set everywhere or nowhere (access control)"
		case class.Presence():
			row = "Set everywhere or nowhere (other)"
		case class.Input():
			row = "File contents (access control)"
		case class.Access():
			row = "Values (access control)"
		}
		rows[row] = append(rows[row], "`"+key+"`")
	}
	table := "| What must match | Settings |\n|---|---|\n"
	for _, row := range slices.Sorted(maps.Keys(rows)) {
		table += fmt.Sprintf("| %s | %s |\n", row, strings.Join(rows[row], ", "))
	}
	page := filepath.Join(repository, "docs", "reference", "configuration.md")
	written, err := os.ReadFile(page)
	require.NoError(t, err)
	listed := regexp.MustCompile(`\| What must match .*\n(\|.*\n)*`).FindString(string(written))
	require.NotEmpty(t, listed)
	if *updateFlagReference {
		require.NoError(t, os.WriteFile(page, []byte(strings.Replace(string(written), listed, table, 1)), 0o644))
		return
	}
	require.Equal(t, table, listed, "the page is not current: run `go test ./cmd/leasehold -run TestFlagReference -update`")
}

func flagReference(t *testing.T) string {
	t.Helper()
	var page strings.Builder
	page.WriteString(`# Commands and flags

<!-- Generated from the code by: go test ./cmd/leasehold -run TestFlagReference -update -->

For explanations and examples, run a command with --help.
` + "`leasehold serve` also reads its flags from [environment variables and a YAML file](configuration.md#flags-variables-and-yaml).\n")
	commands := listedCommands(rootCommand())
	common := commonFlags(commands)
	page.WriteString("\nSeveral commands share the following flags. Each command's section lists the ones it accepts:\n" + flagTableHeader)
	for _, name := range slices.Sorted(maps.Keys(common)) {
		page.WriteString(common[name])
	}
	for _, command := range commands {
		describeCommand(&page, command, common)
	}
	return page.String()
}

const flagTableHeader = "\n| Flag | Default | Description |\n|---|---|---|\n"

// listedCommands returns the commands below parent, each followed by its subcommands.
func listedCommands(parent *cobra.Command) (commands []*cobra.Command) {
	for _, command := range parent.Commands() {
		if command.Hidden || command.Name() == "help" || command.Name() == "completion" { // cobra's own
			continue
		}
		commands = append(commands, command)
		if command.Name() != "chart" { // only the chart's own Jobs run its subcommands
			commands = append(commands, listedCommands(command)...)
		}
	}
	return commands
}

func listedFlags(command *cobra.Command) (flags []*pflag.Flag) {
	command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden && flag.Name != "help" {
			flags = append(flags, flag)
		}
	})
	return flags
}

// commonFlags maps the name of a flag to its row, if at least four commands, and most of those with such a flag, have the same row.
func commonFlags(commands []*cobra.Command) map[string]string {
	rows, uses := map[string][]string{}, map[string]int{}
	for _, command := range commands {
		for _, flag := range listedFlags(command) {
			rows[flag.Name] = append(rows[flag.Name], flagRow(flag))
			uses[flagRow(flag)]++
		}
	}
	common := map[string]string{}
	for name, all := range rows {
		for _, row := range all {
			if uses[row] >= 4 && 2*uses[row] > len(all) {
				common[name] = row
			}
		}
	}
	return common
}

func describeCommand(page *strings.Builder, command *cobra.Command, common map[string]string) {
	parent := command.Parent().CommandPath()
	fmt.Fprintf(page, "\n## %s\n\n%s.\n", command.CommandPath(), command.Short)
	if command.Use != command.Name() {
		fmt.Fprintf(page, "\n    %s %s\n", parent, command.Use)
	}
	var rows, named []string
	for _, flag := range listedFlags(command) {
		if row := flagRow(flag); row == common[flag.Name] {
			named = append(named, "`--"+flag.Name+"`")
		} else {
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		page.WriteString(flagTableHeader + strings.Join(rows, ""))
	}
	if len(named) > 0 {
		fmt.Fprintf(page, "\n[Common flags](#commands-and-flags): %s.\n", strings.Join(named, ", "))
	}
	if command.HasAvailableInheritedFlags() {
		fmt.Fprintf(page, "\nThe flags of `%s` also apply.\n", parent)
	}
}

func flagRow(flag *pflag.Flag) string {
	name := "`--" + flag.Name + "`"
	if flag.Shorthand != "" {
		name += ", `-" + flag.Shorthand + "`"
	}
	value, meaning := flagDefault(flag)
	return fmt.Sprintf("| %s | %s | %s |\n", name, cellEscaper.Replace(value), cellEscaper.Replace(meaning))
}

var cellEscaper = strings.NewReplacer("|", `\|`, "*", `\*`)

var defaultInUsage = regexp.MustCompile(`^(.*) \(default[:,]? (.*)\)$`)

// flagDefault returns a flag's default in Markdown, and its meaning. A help text names the default itself where the flag's zero value stands for
// something else.
func flagDefault(flag *pflag.Flag) (value, meaning string) {
	if found := defaultInUsage.FindStringSubmatch(flag.Usage); found != nil {
		return found[2], found[1]
	}
	value = flag.DefValue
	switch flag.Value.Type() {
	case "duration": // as people write it: 5m, not 5m0s
		for _, zero := range []string{"m0s", "h0m"} {
			if strings.HasSuffix(value, zero) {
				value = strings.TrimSuffix(value, zero[1:])
			}
		}
	case "int64":
		if bytes, err := strconv.ParseInt(value, 10, 64); err == nil && bytes >= 1<<20 && bytes%(1<<20) == 0 {
			return fmt.Sprintf("`%s` (%d MiB)", value, bytes>>20), flag.Usage
		}
	}
	if value == "" || value == "[]" {
		return "", flag.Usage
	}
	return "`" + value + "`", flag.Usage
}
