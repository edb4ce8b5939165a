package bundle

import (
	"bytes"
	"fmt"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// Settings is a configuration file of leasehold serve. It keeps the order of the keys, and their comments.
type Settings struct {
	Header, footer string // comment lines
	entries        []entry
}

type entry struct{ key, value *yaml.Node }

var commentLine = regexp.MustCompile(`(?m)^#.*`)

// ParseSettings checks only the syntax. Errors start with name.
func ParseSettings(name string, data []byte) (*Settings, error) {
	s := &Settings{}
	if err := s.parse(data); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

func (s *Settings) parse(data []byte) error {
	text, err := textfile.Text(data)
	if err != nil {
		return err
	}
	if _, err := textfile.Documents(data); err != nil { // it rejects duplicate keys at any depth
		return err
	}
	s.Header = strings.Join(commentLine.FindAllString(string(text), -1), "\n") // the decoder drops the comments of an empty file
	documents, err := textfile.YAML(text)
	if err != nil {
		return err
	}
	for _, document := range documents {
		root := document.Content[0]
		if root.Kind != yaml.MappingNode || s.entries != nil || len(root.Content) > 2000 {
			return fmt.Errorf("line %d: expected a single YAML document of KEY: VALUE pairs, with at most 1000 keys", root.Line)
		}
		s.Header, s.footer = document.HeadComment, document.FootComment
		for pair := range slices.Chunk(root.Content, 2) {
			if s.Has(pair[0].Value) {
				return fmt.Errorf("line %d: duplicate key %q", pair[0].Line, pair[0].Value)
			}
			s.entries = append(s.entries, entry{pair[0], withoutAliases(pair[1])})
		}
	}
	return nil
}

func withoutAliases(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	plain := *node
	plain.Anchor, plain.Content = "", nil
	for _, child := range node.Content {
		plain.Content = append(plain.Content, withoutAliases(child))
	}
	return &plain
}

// YAML returns the file.
func (s *Settings) YAML() []byte {
	if len(s.entries) == 0 {
		return []byte(strings.TrimSpace(s.Header+"\n"+s.footer) + "\n")
	}
	root := &yaml.Node{Kind: yaml.MappingNode}
	for _, e := range s.entries {
		root.Content = append(root.Content, e.key, e.value)
	}
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	// Nodes that were decoded, and strings, can always be encoded.
	_ = encoder.Encode(&yaml.Node{Kind: yaml.DocumentNode, HeadComment: s.Header, FootComment: s.footer, Content: []*yaml.Node{root}})
	_ = encoder.Close()
	return text.Bytes()
}

// Keys returns the keys in order, including those without a value.
func (s *Settings) Keys() (keys []string) {
	for _, e := range s.entries {
		keys = append(keys, e.key.Value)
	}
	return keys
}

// Has reports whether there is such a key, even without a value.
func (s *Settings) Has(key string) bool { return s.index(key) >= 0 }

func (s *Settings) index(key string) int {
	return slices.IndexFunc(s.entries, func(e entry) bool { return e.key.Value == key })
}

// Value returns a value as on the command line, "" if there is none.
func (s *Settings) Value(key string) string {
	if i := s.index(key); i >= 0 {
		return flatten(s.entries[i].value)
	}
	return ""
}

func flatten(node *yaml.Node) string {
	var items []string
	switch {
	case node.Kind == yaml.MappingNode:
		for pair := range slices.Chunk(node.Content, 2) {
			items = append(items, flatten(pair[0])+"="+flatten(pair[1]))
		}
		slices.Sort(items)
	case node.Kind == yaml.SequenceNode:
		for _, item := range node.Content {
			items = append(items, flatten(item))
		}
	case node.Tag != "!!null":
		return strings.TrimSpace(node.Value)
	}
	return strings.Join(items, ",")
}

// Pairs returns a value of the form NAME=VALUE,...
func (s *Settings) Pairs(key string) map[string]string {
	pairs := map[string]string{}
	for item := range strings.FieldsFuncSeq(s.Value(key), func(r rune) bool { return r == ',' || r == '\n' }) {
		if name, value, _ := strings.Cut(item, "="); strings.TrimSpace(item) != "" {
			pairs[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
	return pairs
}

// Set gives a key a string or a map of strings as its value.
func (s *Settings) Set(key string, value any) {
	e := entry{&yaml.Node{Kind: yaml.ScalarNode, Value: key}, &yaml.Node{}}
	_ = e.value.Encode(value) // strings can always be encoded
	if i := s.index(key); i >= 0 {
		e.key, e.value.LineComment = s.entries[i].key, s.entries[i].value.LineComment
	}
	s.put(e)
}

// Copy takes a key from other settings, with its comments. If they lack it, it gets an empty value, which a node treats as unset.
func (s *Settings) Copy(from *Settings, key string) {
	if i := from.index(key); i >= 0 {
		s.put(from.entries[i])
	} else {
		s.Set(key, "")
	}
}

func (s *Settings) put(e entry) {
	if i := s.index(e.key.Value); i >= 0 {
		s.entries[i] = e
	} else {
		s.entries = append(s.entries, e)
	}
}

// Delete removes a key.
func (s *Settings) Delete(key string) {
	s.entries = slices.DeleteFunc(s.entries, func(e entry) bool { return e.key.Value == key })
}

const jwksKey = "jwks-file" // its value has a path for each issuer

// IsOutput reports whether a node writes at the path of a key.
func IsOutput(key string) bool { return settings.Of(key).Output() }

// Paths yields each path with its key.
func (s *Settings) Paths() iter.Seq2[string, string] {
	return func(yield func(key, file string) bool) {
		for _, key := range s.Keys() {
			for _, file := range s.pathsOf(key) {
				if !yield(key, file) {
					return
				}
			}
		}
	}
}

// pathsOf returns the paths of a key by issuer, or its only path under "".
func (s *Settings) pathsOf(key string) map[string]string {
	if key == jwksKey {
		return s.Pairs(key)
	}
	if file := s.Value(key); (settings.Of(key).Input() || IsOutput(key)) && file != "" && file != "-" {
		return map[string]string{"": file}
	}
	return nil
}

// MapPaths replaces each path.
func (s *Settings) MapPaths(replace func(file string) string) {
	for _, key := range s.Keys() {
		files := s.pathsOf(key)
		for name, file := range files {
			files[name] = replace(file)
		}
		if key == jwksKey {
			s.Set(key, files)
		} else if files != nil {
			s.Set(key, files[""])
		}
	}
}

// OutputDirs returns the directories in which the node writes.
func (s *Settings) OutputDirs() (dirs []string) {
	for key, file := range s.Paths() {
		if IsOutput(key) {
			dirs = append(dirs, OutputDir(key, file))
		}
	}
	return dirs
}

// OutputDir returns the directory in which a node writes for a key and its path.
func OutputDir(key, file string) string {
	if strings.HasSuffix(key, "-dir") {
		return path.Clean(file)
	}
	return path.Dir(file)
}

// IsMembership reports whether bundles derive a key from the list of nodes.
func IsMembership(key string) bool { return settings.Of(key).Membership() }

// PeerAddress returns where the other nodes reach this one, if the settings say so.
func (s *Settings) PeerAddress() string {
	if at := s.Value("peer-advertise"); at != "" {
		return at
	}
	return s.Pairs("initial-cluster")[s.Value("id")]
}
