package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v3"
)

const (
	// maxYAML limits the bytes of a YAML file, because the parsers need over 100 times as much memory.
	maxYAML = 16 << 20
	// maxDepth limits nesting, also that of an anchor that contains its own alias.
	maxDepth = 200
)

// ErrExpansion means that a YAML file would need far more memory than its size suggests.
var ErrExpansion = errors.New("the document is too large or too deeply nested after expanding its YAML aliases")

// YAML returns the document nodes of a YAML file, without those that are empty or null. Each has one child, its root.
// Aliases are not expanded, but it is safe to follow them: together they add at most ten times the file's size and
// 1 MiB. Duplicate keys are left to the caller.
func YAML(data []byte) ([]*yaml.Node, error) {
	text, err := Text(data)
	if err != nil {
		return nil, err
	}
	return parseYAML(text)
}

func parseYAML(text []byte) ([]*yaml.Node, error) {
	if len(text) > maxYAML {
		return nil, fmt.Errorf("the YAML file is larger than %d MiB: split it, or use JSON", maxYAML>>20)
	}
	var documents []*yaml.Node
	budget := 10*len(text) + 1<<20
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		document := new(yaml.Node)
		err := decoder.Decode(document)
		if errors.Is(err, io.EOF) {
			return documents, nil
		}
		if err != nil {
			return nil, err
		}
		root := document.Content[0]
		budget = spend(budget, root, 0)
		if budget < 0 {
			return nil, fmt.Errorf("line %d: %w", root.Line, ErrExpansion)
		}
		if !isNull(root) {
			documents = append(documents, document)
		}
	}
}

// spend subtracts the expanded size of a node from a budget, and stops when the result is negative. The library
// limits only the number of aliases, not the size of what they refer to.
func spend(budget int, node *yaml.Node, depth int) int {
	if depth > maxDepth {
		return -1
	}
	node = resolve(node)
	budget -= 8 + len(node.Value)
	for _, child := range node.Content {
		if budget < 0 {
			break
		}
		budget = spend(budget, child, depth+1)
	}
	return budget
}

// resolve returns the node that an alias refers to, and any other node as it is.
func resolve(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

func isNull(node *yaml.Node) bool { return node.Kind == yaml.ScalarNode && node.Tag == "!!null" }
