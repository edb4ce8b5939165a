package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/httpapi/textfile"
)

// Variable returns the environment variable that sets a flag: LEASEHOLD_HISTORY_AGE for history-age.
func Variable(flag string) string {
	return "LEASEHOLD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Fault is an error in the value of a flag.
type Fault struct {
	Flag   string
	Source string // FILE:LINE or a variable, "" for the command line
	Err    error
}

// Error implements error.
func (f *Fault) Error() string {
	if f.Source != "" {
		return fmt.Sprintf("--%s (%s): %v", f.Flag, f.Source, f.Err)
	}
	return fmt.Sprintf("--%s: %v", f.Flag, f.Err)
}

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

// commandLineOnly are flags that neither the environment nor the file may set, since they make the command do something else.
var commandLineOnly = []string{"check", "help"}

// fileFlags name YAML files with settings, of which the first wins. No such file may name another.
var fileFlags = []string{"pod-config", "config"}

// Fill sets every flag that the command line does not set from the environment, and else from the YAML files that --pod-config and
// --config name. Empty variables and empty keys count as unset. The error joins all faults of both.
func Fill(flags *pflag.FlagSet, lookup func(name string) (string, bool)) error {
	var faults []error
	flags.VisitAll(func(flag *pflag.Flag) {
		value, _ := lookup(Variable(flag.Name))
		value = unquoted(strings.TrimSpace(value)) // a secret from a file often ends with a newline
		if flag.Changed || value == "" || slices.Contains(commandLineOnly, flag.Name) {
			return
		}
		if strings.Contains(flag.Value.Type(), "bool") {
			value = truth(value)
		}
		if err := set(flags, flag, value, Variable(flag.Name)); err != nil {
			faults = append(faults, &Fault{flag.Name, Variable(flag.Name), err})
		}
	})
	for _, name := range fileFlags {
		if flag := flags.Lookup(name); flag != nil && flag.Value.String() != "" {
			faults = append(faults, fromFile(flags, flag))
		}
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		if err := filledIn(flag.Value.String()); err != nil {
			faults = append(faults, &Fault{flag.Name, Source(flags, flag.Name), err})
		}
	})
	return errors.Join(faults...)
}

// unquoted takes off the quotes that docker run --env-file leaves around a value.
func unquoted(value string) string {
	for _, quote := range []string{`"`, "'"} {
		if inner, ok := strings.CutPrefix(value, quote); ok && strings.Count(inner, quote) == 1 && strings.HasSuffix(inner, quote) {
			return strings.TrimSpace(strings.TrimSuffix(inner, quote))
		}
	}
	return value
}

// filledIn returns an error for a placeholder or a ~ that was not replaced: it would become part of a file's or a node's name.
func filledIn(value string) error {
	if found := textfile.Placeholder(value); found != "" {
		return fmt.Errorf("%q contains a placeholder that was not replaced: %s", value, found)
	}
	if value == "~" || strings.HasPrefix(value, "~/") {
		return fmt.Errorf("%q starts with ~, which only a shell expands: use the full path", value)
	}
	return nil
}

// Unknown returns, in order, the LEASEHOLD_* variables of an environment that match no flag. It leaves out those that Kubernetes sets
// in every pod beside a Service named leasehold.
func Unknown(flags *pflag.FlagSet, environment []string) []string {
	known := make(map[string]bool)
	flags.VisitAll(func(flag *pflag.Flag) { known[Variable(flag.Name)] = !slices.Contains(commandLineOnly, flag.Name) })
	var unknown []string
	for _, setting := range environment {
		name, _, _ := strings.Cut(setting, "=")
		if strings.HasPrefix(name, "LEASEHOLD_") && !known[name] && !strings.HasPrefix(name, "LEASEHOLD_SERVICE_") && !strings.HasPrefix(name, "LEASEHOLD_PORT") {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// sourceKey is the annotation of a flag that holds the source of its value, if that is not the command line.
const sourceKey = "leasehold-source"

// Source returns where a flag's value comes from: FILE:LINE or a variable, "" for the command line and for defaults.
func Source(flags *pflag.FlagSet, name string) string {
	if flag := flags.Lookup(name); flag != nil && len(flag.Annotations[sourceKey]) > 0 {
		return flag.Annotations[sourceKey][0]
	}
	return ""
}

// leadingZero matches an integer that a flag would read as octal, and that has another value as a decimal number.
var leadingZero = regexp.MustCompile(`^[+-]?0[0_]*[1-9]_*[0-9]`)

func set(flags *pflag.FlagSet, flag *pflag.Flag, value, source string) error {
	if strings.HasPrefix(flag.Value.Type(), "int") && leadingZero.MatchString(value) {
		return fmt.Errorf("%q would be read as an octal number: remove the leading zero", value)
	}
	err := flags.Set(flag.Name, value)
	if err == nil {
		return flags.SetAnnotation(flag.Name, sourceKey, []string{source})
	}
	cause := err
	if invalid := new(pflag.InvalidValueError); errors.As(err, &invalid) {
		cause = invalid.Unwrap()
	}
	wants, known := map[string]string{"bool": "true or false", "duration": "a duration such as 5m or 90s", "int": "an integer", "int64": "an integer"}[flag.Value.Type()]
	switch {
	case errors.Is(cause, strconv.ErrRange):
		return fmt.Errorf("%s is out of range", value)
	case known:
		return fmt.Errorf("%q is not %s", value, wants)
	}
	return cause
}
