// Package help prints the help of cobra commands in groups and wrapped to the terminal, and explains mistakes on the command line.
package help

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"
)

const (
	pipeWidth = 80
	minWidth  = 40
	// maxWidth keeps lines readable on a wide terminal, as in kubectl. It does not limit COLUMNS.
	maxWidth = 120
	// maxTerm is the widest left column. A longer flag gets a line of its own.
	maxTerm = 32
)

// Group is a section of commands or flags.
type Group struct {
	Title string // the heading, without "Commands" or "Flags"
	Names string // separated by spaces
}

// Groups maps the path of a command, such as "leasehold serve", to its sections. What no section names is listed last.
type Groups map[string][]Group

// Install replaces the help of root and of all commands below it. A command that is not listed keeps its own help.
func Install(root *cobra.Command, commands, flags Groups, listed func(*cobra.Command) bool) {
	root.SetHelpFunc(func(command *cobra.Command, _ []string) {
		p := page{width: widthOf(command.OutOrStdout()), listed: listed}
		p.describe(command, commands[command.CommandPath()], flags[command.CommandPath()])
		_, _ = io.WriteString(command.OutOrStdout(), p.String()) // as in cobra, a closed pipe is no error
	})
}

func widthOf(out io.Writer) int {
	if columns, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && columns > 0 {
		return max(columns, minWidth)
	}
	if file, ok := out.(*os.File); ok {
		if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
			return min(max(width, minWidth), maxWidth)
		}
	}
	return pipeWidth
}

type page struct {
	strings.Builder
	width  int
	listed func(*cobra.Command) bool
}

// entry is a line of a list: a command or a flag.
type entry struct{ name, term, meaning string }

func (p *page) describe(command *cobra.Command, commandGroups, flagGroups []Group) {
	p.reflow(strings.TrimSpace(cmp.Or(command.Long, command.Short)))
	flags := flagEntries(command.Flags())
	p.WriteString("\nUsage:\n")
	if !command.HasAvailableSubCommands() || command.HasParent() && len(flags) > 1 { // a plain group has only --help
		p.wrap("  ", "      ", command.UseLine())
	}
	if command.HasAvailableSubCommands() {
		p.wrap("  ", "      ", command.CommandPath()+" COMMAND")
	}
	p.sections("Commands", "Available ", commandGroups, p.commandEntries(command))
	if command.HasExample() {
		p.WriteString("\nExamples:\n" + strings.Trim(command.Example, "\n") + "\n")
	}
	p.sections("Flags", "", flagGroups, flags)
	if command.HasAvailableSubCommands() {
		p.WriteString("\n")
		p.wrap("", "", `Use "`+command.CommandPath()+` COMMAND --help" for more information about a command.`)
	}
}

func (p *page) commandEntries(parent *cobra.Command) (entries []entry) {
	for _, command := range parent.Commands() {
		if command.IsAvailableCommand() && p.listed(command) || command.Name() == "help" {
			entries = append(entries, entry{command.Name(), command.Name(), command.Short})
		}
	}
	return entries
}

func flagEntries(flags *pflag.FlagSet) (entries []entry) {
	flags.VisitAll(func(flag *pflag.Flag) {
		var alone pflag.FlagSet // pflag knows how to write the type and the default
		alone.AddFlag(flag)
		if line := strings.TrimPrefix(alone.FlagUsages(), "  "); line != "" {
			gap := strings.Index(line, "--")
			gap += strings.Index(line[gap:], "  ")
			entries = append(entries, entry{flag.Name, line[:gap], line[gap:]})
		}
	})
	return entries
}

// sections lists entries by group. The rest follows under the heading "Other", or under prefix if there are no groups.
func (p *page) sections(noun, prefix string, groups []Group, entries []entry) {
	column := 0
	for _, e := range entries {
		if len(e.term) <= min(maxTerm, p.width*2/5) {
			column = max(column, len(e.term))
		}
	}
	for _, group := range groups {
		prefix = "Other "
		p.WriteString("\n" + group.Title + " " + noun + ":\n")
		for name := range strings.FieldsSeq(group.Names) {
			if i := slices.IndexFunc(entries, func(e entry) bool { return e.name == name }); i >= 0 {
				p.list(entries[i], column)
				entries = slices.Delete(entries, i, i+1)
			}
		}
	}
	if len(entries) > 0 {
		p.WriteString("\n" + prefix + noun + ":\n")
	}
	for _, e := range entries {
		p.list(e, column)
	}
}

func (p *page) list(e entry, column int) {
	indent := strings.Repeat(" ", 2+column+2)
	if len(e.term) <= column {
		p.wrap("  "+e.term+indent[2+len(e.term):], indent, e.meaning)
		return
	}
	p.WriteString("  " + e.term + "\n")
	p.wrap(indent, indent, e.meaning)
}

var listMarker = regexp.MustCompile(`^\s*(- |\d+\. )?`)

// reflow joins the lines of each paragraph and wraps them. A list item starts a line, and an indented line stays as it is if it fits.
func (p *page) reflow(text string) {
	for lines := strings.Split(text, "\n"); len(lines) > 0; {
		line, n := lines[0], 1
		marker := listMarker.FindString(line)
		indented := strings.TrimLeft(line, " \t") != line
		for ; line != "" && !indented && n < len(lines) && lines[n] != "" && listMarker.FindString(lines[n]) == ""; n++ {
			line += " " + lines[n]
		}
		if lines = lines[n:]; line == "" || indented && len(line) <= p.width {
			p.WriteString(line + "\n")
		} else {
			p.wrap(marker, strings.Repeat(" ", len(marker)), line[len(marker):])
		}
	}
}

// wrap writes the words of text after first, and after rest on further lines. It never breaks a word.
func (p *page) wrap(first, rest, text string) {
	line := first
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
			line += word
		case len(line)+1+len(word) > p.width:
			p.WriteString(line + "\n")
			line = rest + word
		default:
			line += " " + word
		}
	}
	p.WriteString(line + "\n")
}
