// Package help groups the commands and flags in cobra's help, and explains mistakes on the command line.
package help

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	cliflag "k8s.io/component-base/cli/flag"
)

// Width is the number of columns of the help. Flags are wrapped to it. Descriptions and examples are printed as they are written.
const Width = 80

// Group is a section of commands or flags.
type Group struct {
	Title string // the heading, without "Commands" or "flags"
	Names string // separated by spaces
}

func (g Group) has(name string) bool { return slices.Contains(strings.Fields(g.Names), name) }

// GroupCommands sorts the subcommands of parent into sections. cobra lists the others last.
func GroupCommands(parent *cobra.Command, groups []Group) {
	for _, group := range groups {
		parent.AddGroup(&cobra.Group{ID: group.Title, Title: group.Title + " Commands:"})
		for _, command := range parent.Commands() {
			if group.has(command.Name()) {
				command.GroupID = group.Title
			}
		}
	}
}

// Install makes the help of root, and of all commands below it, print flags as kube-apiserver does. flagGroups has the sections by the
// path of a command. A command that is not listed keeps its own help.
//
// It sets no template, because text/template would make the linker keep every exported method.
func Install(root *cobra.Command, flagGroups map[string][]Group, listed func(*cobra.Command) bool) {
	cobraHelp := root.HelpFunc()
	root.SetHelpFunc(func(command *cobra.Command, args []string) {
		for _, below := range command.Commands() {
			below.Hidden = below.Hidden || !listed(below)
		}
		sections := flagSections(command.Flags(), flagGroups[command.CommandPath()])
		command.Flags().VisitAll(func(flag *pflag.Flag) { flag.Hidden = true }) // cobra would print them without wrapping
		cobraHelp(command, args)
		cliflag.PrintSections(command.OutOrStdout(), sections, Width)
	})
}

// flagSections returns copies of the flags. Those that no group names are in the section General, which comes first.
func flagSections(flags *pflag.FlagSet, groups []Group) (sections cliflag.NamedFlagSets) {
	const general = "General"
	sections.FlagSet(general)
	for _, group := range groups {
		sections.FlagSet(group.Title)
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		title := general
		if i := slices.IndexFunc(groups, func(g Group) bool { return g.has(flag.Name) }); i >= 0 {
			title = groups[i].Title
		}
		sections.FlagSet(title).AddFlag(new(*flag))
	})
	return sections
}
