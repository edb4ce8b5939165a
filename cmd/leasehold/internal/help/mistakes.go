package help

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// cobra has no error types, so its errors are recognized by their text.
var (
	unknownCommand = regexp.MustCompile(`^unknown command (".*") for "`)
	argumentCount  = regexp.MustCompile(`^(?:accepts|requires) .*arg\(s\), (?:only )?received (\d+)$`)
	missingFlags   = regexp.MustCompile(`^required flag\(s\) ".*" not set$`)
)

// Explain adds what to do to an error about the command line, and returns other errors as they are. synonyms maps a word that is no
// command to the command lines that do what it says.
func Explain(command *cobra.Command, err error, synonyms map[string][]string) error {
	if err == nil {
		return nil
	}
	seeHelp := fmt.Sprintf(`see "%s --help"`, command.CommandPath())
	if found := unknownCommand.FindStringSubmatch(err.Error()); found != nil {
		word, _ := strconv.Unquote(found[1]) // cobra has quoted it
		if !command.HasAvailableSubCommands() {
			return fmt.Errorf("unexpected argument %q: %s takes only flags; %s", word, command.CommandPath(), seeHelp)
		}
		text := fmt.Sprintf("unknown command %q for %q", word, command.CommandPath())
		if lines := suggestions(command, strings.ToLower(word), synonyms); len(lines) > 0 {
			return fmt.Errorf("%s\n\nDid you mean this?\n\t%s", text, strings.Join(lines, "\n\t"))
		}
		return fmt.Errorf("%s; %s", text, seeHelp)
	}
	if found := argumentCount.FindStringSubmatch(err.Error()); found != nil {
		return fmt.Errorf("wrong number of arguments (%s)\nUsage: %s", found[1], command.UseLine())
	}
	if missingFlags.MatchString(err.Error()) {
		return fmt.Errorf("%w; %s", err, seeHelp)
	}
	_, unknownFlag := errors.AsType[*pflag.NotExistError](err)
	if _, noValue := errors.AsType[*pflag.ValueRequiredError](err); unknownFlag || noValue {
		return fmt.Errorf("%w; %s", err, seeHelp)
	}
	return err
}

// suggestions returns the synonyms of word, or else the commands of that name anywhere, or else those below parent that are spelled
// similarly.
func suggestions(parent *cobra.Command, word string, synonyms map[string][]string) (lines []string) {
	if lines = synonyms[word]; lines != nil {
		return lines
	}
	for next := slices.Clone(parent.Root().Commands()); len(next) > 0; next = append(next[1:], next[0].Commands()...) {
		if next[0].Name() == word {
			lines = append(lines, next[0].CommandPath())
		}
	}
	if lines != nil {
		return lines
	}
	parent.SuggestionsMinimumDistance = 2
	for _, name := range parent.SuggestionsFor(word) {
		lines = append(lines, parent.CommandPath()+" "+name)
	}
	return lines
}
