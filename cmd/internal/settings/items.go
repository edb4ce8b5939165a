package settings

import (
	"encoding/csv"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// items splits text at commas and line ends. It drops blanks around an item, and empty items, because templates leave commas at
// the end. An item that contains a comma needs quotes, as in CSV.
func items(text string) ([]string, error) {
	reader := csv.NewReader(strings.NewReader(text))
	reader.FieldsPerRecord = -1
	reader.TrimLeadingSpace = true
	records, err := reader.ReadAll()
	if err != nil {
		return nil, err
	}
	var all []string
	for _, item := range slices.Concat(records...) {
		if item = strings.TrimSpace(item); item != "" {
			all = append(all, item)
		}
	}
	return all, nil
}

// quoted returns an item in the form that items reads, in quotes if necessary.
func quoted(item string) string {
	if !strings.ContainsAny(item, ",\"\n") {
		return item
	}
	return `"` + strings.ReplaceAll(item, `"`, `""`) + `"`
}

// List defines a flag that takes ITEM,... and may be repeated.
func List(flags *pflag.FlagSet, to *[]string, name, usage string) {
	flags.Var((*list)(to), name, usage)
}

type list []string

// Set implements pflag.Value.
func (l *list) Set(text string) error {
	given, err := items(text)
	if err != nil {
		return err
	}
	*l = append(*l, given...)
	return nil
}

// String implements pflag.Value.
func (l *list) String() string { return joined(*l) }

// Type implements pflag.Value.
func (l *list) Type() string { return "strings" }

// Pairs defines a flag that takes NAME=VALUE,... and may be repeated. A repeated name is an error, since it is unclear which value
// is meant, and so is a name without a value.
func Pairs(flags *pflag.FlagSet, to *map[string]string, name, usage string) {
	flags.Var((*pairs)(to), name, usage)
}

type pairs map[string]string

// Set implements pflag.Value.
func (p *pairs) Set(text string) error {
	given, err := pairItems(text)
	if err != nil {
		return err
	}
	next := maps.Clone(*p)
	if next == nil {
		next = make(pairs)
	}
	for _, pair := range given {
		name, value, found := strings.Cut(pair, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		switch {
		case !found:
			return fmt.Errorf("%q is not NAME=VALUE", pair)
		case name == "":
			return fmt.Errorf("%q has no name before the =", pair)
		case value == "":
			return fmt.Errorf("%q has no value", name)
		}
		if _, twice := next[name]; twice {
			return fmt.Errorf("%q is specified more than once", name)
		}
		next[name] = value
	}
	*p = next
	return nil
}

// pairItems works like items, but a single pair needs no quotes for commas in its value, such as a file's name.
func pairItems(text string) ([]string, error) {
	alone := strings.Trim(text, ", \t\r\n")
	if strings.Count(alone, "=") != 1 || strings.HasPrefix(alone, `"`) {
		return items(text)
	}
	return []string{alone}, nil
}

// String implements pflag.Value.
func (p *pairs) String() string {
	var all []string
	for name, value := range *p {
		all = append(all, name+"="+value)
	}
	slices.Sort(all)
	return joined(all)
}

// Type implements pflag.Value.
func (p *pairs) Type() string { return pairsType }

const pairsType = "NAME=VALUE,..."

func joined(all []string) string {
	parts := make([]string, len(all))
	for i, item := range all {
		parts[i] = quoted(item)
	}
	return strings.Join(parts, ",")
}
