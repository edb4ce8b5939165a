package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

func (r release) addCompletions(binary string) error {
	for _, shell := range []string{"bash", "fish", "zsh"} {
		script, err := output("", nil, binary, "completion", shell)
		if err != nil {
			return err
		}
		r.manuals["completions/leasehold."+shell] = []byte(script)
	}
	return nil
}

// addManPages adds the pages of a command and of all commands below it. They are made from the help, so that the server need not
// carry a generator.
func (r release) addManPages(binary string, command []string, summary string) error {
	help, err := output("", nil, binary, slices.Concat([]string{"help", "--all"}, command)...)
	if err != nil {
		return err
	}
	name := strings.Join(slices.Concat([]string{"leasehold"}, command), "-")
	page, below := r.manPage(name, summary, help)
	r.manuals["man/"+name+".1.gz"] = compress([]byte(page))
	for word, summary := range below {
		if err := r.addManPages(binary, slices.Concat(command, []string{word}), summary); err != nil {
			return err
		}
	}
	return nil
}

var (
	// sections maps the headings of cobra's help to those of a man page.
	sections = map[string]string{
		"Usage:": "SYNOPSIS", "Aliases:": "ALIASES", "Examples:": "EXAMPLES", "Available Commands:": "COMMANDS",
	}
	sectionOrder = []string{"SYNOPSIS", "DESCRIPTION", "ALIASES", "COMMANDS", "OPTIONS", "EXAMPLES"}

	groupLine = regexp.MustCompile(`^([A-Z][\w ()]*) (Commands|flags):$`)
	flagLine  = regexp.MustCompile(`^ {2,6}(-.*?)(?:  +(.*))?$`) // the meaning may be on the next lines
	roff      = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`)
)

// manPage turns a command's help into roff. It also returns the summaries of the commands below, by name.
func (r release) manPage(name, summary, help string) (page string, below map[string]string) {
	below = make(map[string]string)
	bodies, section := make(map[string]string), "DESCRIPTION"
	for line := range strings.SplitSeq(help, "\n") {
		text, flag, group := strings.TrimSpace(line), flagLine.FindStringSubmatch(line), groupLine.FindStringSubmatch(line)
		switch {
		case sections[line] != "":
			section = sections[line]
		case group != nil:
			section = map[string]string{"Commands": "COMMANDS", "flags": "OPTIONS"}[group[2]]
			bodies[section] += ".SS " + group[1] + "\n"
		case strings.HasPrefix(line, `Use "leasehold`): // the hint at --help
		case text == "":
			bodies[section] += ".PP\n"
		case section == "COMMANDS":
			if word, meaning, _ := strings.Cut(text, " "); word != "help" {
				below[word] = strings.TrimSpace(meaning)
				bodies[section] += entry(name+"-"+word+"(1)", below[word])
			}
		case section == "OPTIONS" && flag != nil:
			bodies[section] += entry(flag[1], flag[2])
		case section == "OPTIONS":
			bodies[section] = strings.TrimSuffix(bodies[section], textLine("")) + textLine(text)
		case text != line: // an indented line is not joined with others
			bodies[section] += ".br\n" + textLine(text) + ".br\n"
		default:
			bodies[section] += textLine(text)
		}
	}
	page = fmt.Sprintf(".TH %s 1 %s \"Leasehold %s\"\n.nh\n.ad l\n", strings.ToUpper(name), r.date.Format(time.DateOnly), r.version)
	page += ".SH NAME\n" + name + ` \- ` + roff.Replace(summary) + "\n"
	for _, section := range sectionOrder {
		if bodies[section] != "" {
			page += ".SH " + section + "\n" + bodies[section]
		}
	}
	return page, below
}

func entry(term, meaning string) string {
	return ".TP\n\\fB" + roff.Replace(term) + "\\fR\n" + textLine(meaning)
}

// textLine begins with an empty character, or roff would take a leading dot for a request.
func textLine(text string) string { return `\&` + roff.Replace(text) + "\n" }
