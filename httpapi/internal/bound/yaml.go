package bound

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"

	yamlv2 "go.yaml.in/yaml/v2"
	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// The parser builds its whole tree before it returns anything. These limits bound the tree by the text.
const (
	// MaxIndicators limits the characters that can begin a value. Only the parser knows which of them are in strings, so the limit
	// is above the 256 KiB that annotations may have.
	MaxIndicators = 300_000
	// MaxComments limits what may be comments. The parser goes through them again at the end of each level.
	MaxComments = 10_000
	// MaxTagDirectives limits the bytes of all %TAG directives. The parser copies a directive into each value that uses it.
	MaxTagDirectives = 128
)

// YAML returns ErrExceeded if the first document of a body is beyond a limit; the decoders ignore the others. It returns another
// error if the decoders could read a body that it cannot count.
func YAML(body []byte) error {
	if json.Valid(body) { // as most clients send for an apply
		return JSON(body)
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), body) // the parser also reads UTF-16
	if err != nil {
		return err
	}
	if tagDirectives(text) > MaxTagDirectives {
		return exceeded("more than %d bytes of YAML %%TAG directives", MaxTagDirectives)
	}
	switch count, comments := indicators(text); {
	case comments > MaxComments:
		return exceeded("more than %d comments in YAML", MaxComments)
	case count > MaxIndicators:
		return exceeded("more than %d of the characters ',:?-[{#' in the YAML body; send JSON instead, which has no such limit", MaxIndicators)
	case count <= MaxDepth && IsSmall(text) && !bytes.Contains(text, []byte("*")):
		return nil
	}
	// The decoders use version 2 of the library. Only version 3 returns the tree with its aliases unexpanded.
	var document yaml.Node
	if err := yaml.Unmarshal(body, &document); err != nil {
		if isMalformed(body) {
			return nil // the decoder reports it, in the words that clients know
		}
		return err
	}
	var t tally
	for _, root := range document.Content {
		t.yaml(root)
	}
	return t.err
}

// yaml counts a node as the decoder expands it. An anchor that contains itself ends at MaxDepth.
func (t *tally) yaml(node *yaml.Node) {
	if node = resolved(node); node.Kind == yaml.ScalarNode {
		t.value(len(node.Value))
		return
	}
	isMap := node.Kind == yaml.MappingNode
	t.open(isMap)
	defer t.close()
	for i := 0; i < len(node.Content) && t.err == nil; i++ {
		if child := resolved(node.Content[i]); isMap && i%2 == 0 && child.Kind == yaml.ScalarNode {
			t.key(len(child.Value))
		} else {
			t.yaml(child)
		}
	}
}

func resolved(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

// indicators counts the characters that can begin a value or a comment. Each causes at most three nodes: a map, a key and a value.
func indicators(text []byte) (count, comments int) {
	for i, c := range text {
		switch c {
		case ',', ':', '?', '[', '{':
			count++
		case '-':
			if mayBeBlank(text, i+1) {
				count++
			}
		case '#':
			if count++; mayBeBlank(text, i-1) {
				comments++
			}
		}
	}
	return count, comments
}

// mayBeBlank is also true beyond ASCII, where YAML has three more line breaks.
func mayBeBlank(text []byte, at int) bool {
	return at < 0 || at == len(text) || text[at] <= ' ' || text[at] > '~'
}

var tagDirective = regexp.MustCompile(`%TAG[ \t]+![!-~]*[ \t]+[!-~]+`)

// tagDirectives returns the bytes of what may be %TAG directives, and stops beyond the limit.
func tagDirectives(text []byte) (size int) {
	for _, directive := range tagDirective.FindAll(text, MaxTagDirectives) {
		size += len(directive)
	}
	return size
}

// isMalformed reports whether the decoders fail to parse a body. No list or map fits into a bool, so it expands nothing.
func isMalformed(body []byte) bool {
	var unfit *yamlv2.TypeError
	err := yamlv2.Unmarshal(body, new(bool))
	return err != nil && !errors.As(err, &unfit)
}
