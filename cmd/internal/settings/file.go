package settings

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// fromFile sets the flags that no other source has set from a YAML file. A key that is no flag is an error: a mistyped limit
// must not silently be the default.
func fromFile(flags *pflag.FlagSet, file *pflag.Flag) error {
	path := file.Value.String()
	data, err := smallfile.Read(path)
	if err != nil {
		return &Fault{Flag: file.Name, Err: err}
	}
	root, err := onlyDocument(path, data)
	if err != nil {
		return &Fault{Flag: file.Name, Err: err}
	}
	if root == nil {
		return nil
	}
	var faults []error
	seen := make(map[string]int) // line by key
	for i := 0; i < len(root.Content); i += 2 {
		key, value := root.Content[i], root.Content[i+1]
		source := fmt.Sprintf("%s:%d", path, key.Line)
		if first := seen[key.Value]; first > 0 {
			faults = append(faults, &Fault{key.Value, source, fmt.Errorf("duplicate key, first set on line %d", first)})
			continue
		}
		seen[key.Value] = key.Line
		if err := fromKey(flags, key.Value, value, source); err != nil {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// onlyDocument returns the mapping that a file holds, nil if the file is empty or has only comments.
func onlyDocument(path string, data []byte) (*yaml.Node, error) {
	documents, err := textfile.YAML(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(documents) == 0 {
		return nil, nil
	}
	root := documents[0].Content[0]
	if root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: expected KEY: VALUE", path, root.Line)
	}
	if len(documents) > 1 {
		return nil, fmt.Errorf("%s:%d: found a second YAML document (the first starts on line %d): the file must contain only one",
			path, documents[1].Content[0].Line, root.Line)
	}
	return root, nil
}

func fromKey(flags *pflag.FlagSet, key string, value *yaml.Node, source string) error {
	flag := flags.Lookup(key)
	if flag == nil || slices.Contains(fileFlags, key) || slices.Contains(commandLineOnly, key) {
		if meant := alike(flags, key); meant != "" {
			return &Fault{meant, source, fmt.Errorf("unknown key %q: did you mean %s?", key, meant)}
		}
		return fmt.Errorf("%s: unknown key %q", source, key)
	}
	text, err := flagText(flag, value)
	if err == nil && text != "" && !flag.Changed {
		err = set(flags, flag, text, source)
	}
	if err != nil {
		return &Fault{key, source, err}
	}
	return nil
}

// alike returns the flag that a key such as dataDir, data_dir or LEASEHOLD_DATA_DIR resembles, "" if there is none.
func alike(flags *pflag.FlagSet, key string) (meant string) {
	plain := func(name string) string {
		return strings.TrimPrefix(strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(name)), "leasehold")
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden && flag.Name != key && plain(flag.Name) == plain(key) {
			meant = flag.Name
		}
	})
	return meant
}

// flagText returns a YAML value as on a command line: lists with commas, maps as KEY=VALUE. It is empty for an empty value.
func flagText(flag *pflag.Flag, value *yaml.Node) (string, error) {
	kind := flag.Value.Type()
	one := slices.Contains([]string{"bool", "duration", "int", "int64", "string"}, kind)
	value = target(value)
	switch {
	case value.Kind == yaml.ScalarNode:
		return scalar(kind, value), nil
	case value.Kind == yaml.MappingNode && len(value.Content) > 0 && value.Content[0].Kind == yaml.MappingNode: // {{ x }}
		return "", errors.New("contains a template placeholder that was not replaced")
	case one:
		return "", errors.New("must be a single value, not a list or map")
	case value.Kind == yaml.MappingNode && kind == "strings":
		return "", errors.New("must be a list, not a map")
	}
	var all []string
	step := 1
	if value.Kind == yaml.MappingNode {
		step = 2
	}
	for i := 0; i < len(value.Content); i += step {
		item := target(value.Content[i+step-1])
		if kind == pairsType && step == 1 && item.Kind == yaml.MappingNode { // a list of NAME: VALUE
			pairs, err := flagText(flag, item)
			if err != nil {
				return "", err
			}
			all = append(all, pairs)
			continue
		}
		if item.Kind != yaml.ScalarNode {
			return "", fmt.Errorf("line %d: must be a single value, not a list or map", item.Line)
		}
		text := scalar(kind, item)
		switch {
		case step == 2:
			text = scalar("string", target(value.Content[i])) + "=" + text
		case kind == pairsType && text != "" && !strings.Contains(text, "="):
			return "", fmt.Errorf("%q is not NAME=VALUE", text)
		}
		if text != "" {
			all = append(all, quoted(text))
		}
	}
	return strings.Join(all, ","), nil
}

// scalar returns a value as the file has it, for a string may look like a number. Only YAML 1.1's words for true and false, and
// whole numbers such as 1e9, are converted to the form that flags take.
func scalar(kind string, value *yaml.Node) string {
	if isNull(value) {
		return ""
	}
	text := strings.TrimSpace(value.Value)
	switch {
	case strings.Contains(kind, "bool"):
		return truth(text)
	case strings.HasPrefix(kind, "int") && value.Tag == "!!float":
		about, err := strconv.ParseFloat(text, 64)
		if err != nil || math.Abs(about) < 1 || math.Abs(about) > math.MaxInt64 {
			return text
		}
		if exact, ok := new(big.Rat).SetString(text); ok && exact.IsInt() {
			return exact.Num().String()
		}
	}
	return text
}

// truth converts the words of YAML 1.1 for true and false, such as yes and off, to the form that flags take.
func truth(text string) string {
	switch strings.ToLower(text) {
	case "yes", "on", "y":
		return "true"
	case "no", "off", "n":
		return "false"
	}
	return text
}

func isNull(value *yaml.Node) bool { return value.Kind == yaml.ScalarNode && value.Tag == "!!null" }

// target returns the value that an alias refers to, and other values as they are.
func target(value *yaml.Node) *yaml.Node {
	if value.Kind == yaml.AliasNode {
		return value.Alias
	}
	return value
}
