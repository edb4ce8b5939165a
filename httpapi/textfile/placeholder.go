package textfile

import "regexp"

// placeholder matches the placeholders of Helm, Go templates, envsubst, OpenShift and the arguments of containers in
// Kubernetes, and the text that Go templates write for a missing value.
var placeholder = regexp.MustCompile(`\{\{.*?(\}\}|$)|\$\{[^}]*\}|\$\([A-Za-z_][A-Za-z0-9_]*\)|<no value>|<nil>`)

// Placeholder returns the first placeholder in a value, or "" if there is none. In a name it means that the template
// was not filled in.
func Placeholder(value string) string { return placeholder.FindString(value) }
