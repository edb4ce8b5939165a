package textfile

import (
	"bytes"
	"regexp"
)

// placeholder matches the placeholders of Helm, Go templates, envsubst, OpenShift and the arguments of containers in Kubernetes,
// and the text that Go templates write for a missing value.
var placeholder = regexp.MustCompile(`\{\{.*?(\}\}|$)|\$\{[^}]*\}|\$\([A-Za-z_][A-Za-z0-9_]*\)|<no value>|<nil>`)

// Placeholder returns the first placeholder in a value, or "" if there is none. In a name it means that the template was not filled
// in.
func Placeholder(value string) string { return placeholder.FindString(value) }

// directive matches the directives of Go templates, Jinja and ERB, which are not valid YAML.
var directive = regexp.MustCompile(`\{\{|\{%|<%`)

const unrendered = `this is a template: use the rendered file, such as the output of "helm template"`

// directiveNear returns the line of a template's directive in or next to the line fault, where YAML is invalid. It returns 0 if
// there is none. If fault is 0, its line is not known, and a directive in any line counts.
func directiveNear(text []byte, fault int) int {
	for line := 1; len(text) > 0; line++ {
		var this []byte
		this, text, _ = bytes.Cut(text, []byte("\n"))
		if (fault == 0 || line >= fault-1 && line <= fault+1) && directive.Match(this) {
			return line
		}
	}
	return 0
}
