package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v2"
)

// maxYAML bounds one document, in bytes: the library takes up to 100 times as much memory.
const maxYAML = 16 << 20

// fromYAML returns the only document of a text as JSON, nil if there is none. sigs.k8s.io/yaml would ignore everything after the
// first document, expand aliases without limit, and drop one of two keys that differ in YAML but not in JSON.
func (r *documents) fromYAML(text []byte) ([]byte, error) {
	if len(text) > maxYAML {
		return nil, fmt.Errorf("YAML document is larger than %d MiB: split it into several documents, or use JSON", maxYAML>>20)
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.SetStrict(true)
	var value any
	var faults *yaml.TypeError
	if err := decoder.Decode(&value); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil && !(errors.As(err, &faults) && r.mayRepeat(faults.Errors)) {
		return nil, err
	}
	var more any
	if err := decoder.Decode(&more); err == nil {
		return nil, errors.New("found a second document without a separator: put a line --- between the documents")
	} else if !errors.Is(err, io.EOF) {
		return nil, err
	}
	converted, err := r.convert(value)
	if err != nil {
		return nil, err
	}
	made, err := json.Marshal(converted)
	if err == nil && faults != nil && r.isMine(made) {
		return nil, faults
	}
	return made, err
}

var errAliases = errors.New("the document is too large after expanding its YAML aliases")

// CheckAliases returns an error if the aliases of a YAML file expand to much more than its size. It is for files that another parser
// reads, and leaves all other faults to that.
func CheckAliases(data []byte) error {
	var value any
	if !bytes.Contains(data, []byte("*")) || yaml.Unmarshal(data, &value) != nil {
		return nil
	}
	if _, err := newDocuments(data, nil).convert(value); errors.Is(err, errAliases) {
		return err
	}
	return nil
}

// convert converts a value of YAML to one that encoding/json accepts.
func (r *documents) convert(value any) (any, error) {
	r.budget -= 8
	if text, is := value.(string); is {
		r.budget -= len(text)
	}
	if r.budget < 0 {
		return nil, errAliases
	}
	var err error
	switch value := value.(type) {
	case map[any]any:
		object := make(map[string]any, len(value))
		for k, v := range value {
			key, err := keyOf(k)
			if err != nil {
				return nil, err
			}
			if _, twice := object[key]; twice {
				return nil, fmt.Errorf("duplicate key %q", key)
			}
			r.budget -= len(key)
			if object[key], err = r.convert(v); err != nil {
				return nil, err
			}
		}
		return object, nil
	case []any:
		for i := range value {
			if value[i], err = r.convert(value[i]); err != nil {
				return nil, err
			}
		}
	}
	return value, nil
}

// keyOf converts a key as sigs.k8s.io/yaml does.
func keyOf(key any) (string, error) {
	switch key := key.(type) {
	case string:
		return key, nil
	case int, int64, bool:
		return fmt.Sprint(key), nil
	case float64:
		switch text := strconv.FormatFloat(key, 'g', -1, 32); text {
		case "+Inf":
			return ".inf", nil
		case "-Inf":
			return "-.inf", nil
		case "NaN":
			return ".nan", nil
		default:
			return text, nil
		}
	}
	return "", fmt.Errorf("the key %v is not a string", key)
}

var (
	linePrefix = regexp.MustCompile(`^line (\d+): `)
	// The library counts the lines of these faults from 0, and those of all others from 1.
	fromZero = regexp.MustCompile(`^(did not find expected (<document start>|key|node content|'-' indicator|',' or)|found undefined tag)`)
)

// maxFaults is the maximum number of faults in an error about one document.
const maxFaults = 5

// atLine adds to an error of the library its line in the file. first is the line at which the text begins.
func atLine(first int, text []byte, err error) error {
	messages := []string{strings.TrimPrefix(err.Error(), "yaml: ")}
	if several := (*yaml.TypeError)(nil); errors.As(err, &several) {
		messages = several.Errors[:min(len(several.Errors), maxFaults)]
	}
	lines := 1 + bytes.Count(bytes.TrimRight(text, "\n"), []byte("\n"))
	for i, message := range messages {
		line := 0
		if found := linePrefix.FindStringSubmatch(message); found != nil {
			line, _ = strconv.Atoi(found[1])
			message = message[len(found[0]):]
		}
		if at := directiveNear(text, line); at > 0 {
			return fmt.Errorf("line %d: %s", first+at-1, unrendered)
		}
		if line == 0 || fromZero.MatchString(message) {
			line++
		}
		line = min(line, lines) // the library reports a missing end after the last line
		messages[i] = fmt.Sprintf("line %d: %s", first+line-1, explained(message, text, line))
	}
	return errors.New(strings.Join(messages, "; "))
}

// explained replaces messages of the library that do not say what to correct.
func explained(message string, text []byte, line int) string {
	switch {
	case message == "did not find expected <document start>":
		return "unexpected content after the end of the document: fix the indentation, or put a line --- between two documents"
	case strings.HasPrefix(message, "invalid map key: "):
		return "a map or a list cannot be used as a key"
	case message == `key "apiVersion" already set in map`, message == `key "kind" already set in map`:
		return message + ": put a line --- between two objects"
	case message != "found character that cannot start any token":
		return message
	}
	for ; line > 1; line-- {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	switch this := bytes.TrimLeft(text, " "); {
	case bytes.HasPrefix(this, []byte("\t")):
		return "the line begins with a tab: YAML must be indented with spaces"
	case bytes.HasPrefix(this, []byte("```")):
		return "unexpected Markdown code fence: copy only the text between the fences"
	}
	return message + ": put the value in quotes"
}
