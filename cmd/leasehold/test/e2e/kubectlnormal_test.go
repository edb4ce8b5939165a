package e2e

import (
	"regexp"
	"slices"
	"strings"
)

// substitution replaces text that differs from run to run.
type substitution struct {
	pattern *regexp.Regexp
	with    string
}

func substitute(text string, with []substitution) string {
	for _, one := range with {
		text = one.pattern.ReplaceAllString(text, one.with)
	}
	return text
}

// passing are the substitutions for text that differs between two runs of the same kubectl.
var passing = []substitution{
	{regexp.MustCompile(`((?:uid"?|UID):\s+"?)[0-9a-f-]{36}`), "${1}UID"},
	{regexp.MustCompile(`(resourceVersion"?: )"\d+"`), "${1}RV"},
	{regexp.MustCompile(`(Resource Version:\s+)\d+`), "${1}RV"},
	{regexp.MustCompile(`((?:creationTimestamp|time)"?: )"20[^"]+"`), "${1}T"},
	{regexp.MustCompile(`(Creation Timestamp:\s+)\S+`), "${1}T"},
	{regexp.MustCompile(`https://127\.0\.0\.1:\d+`), "URL"},
}

// readable converts kubectl's output to the form that scripts expect. The width of columns depends on their contents, so each run of
// blanks within a line becomes one blank. Each age becomes 0s.
func readable(text string) string {
	return substitute(substitute(text, passing), plain)
}

// age matches how long ago something was, or how long it took.
var age = regexp.MustCompile(`(?m)(^|[\s(])(?:\d+(?:\.\d+)?(?:d|h|m|s|ms))+($|[\s),])`)

// plain are the further substitutions for scripts.
var plain = []substitution{
	{age, "${1}0s$2"},
	{regexp.MustCompile(`(\S)[ \t]+`), "$1 "},
	{regexp.MustCompile(`(?m)[ \t]+$`), ""},
}

// normal converts kubectl's output to the form of the recordings. It removes more than readable, since files and versions differ.
func normal(text string, more ...substitution) string {
	return strings.TrimSpace(substitute(text, slices.Concat(more, passing, recordings)))
}

// recordings are the substitutions for text that depends on kubectl's version or on the machine.
var recordings = []substitution{
	{age, "${1}AGE$2"},
	{regexp.MustCompile(`kubectl-\w+`), "kubectl-X"}, // its name as a manager
	{regexp.MustCompile(`\b(LIVE|MERGED)-\d+`), "TMP"},
	{regexp.MustCompile(`(?m)^(---|\+\+\+) .*$`), "$1 FILE"},
	{regexp.MustCompile(`(?m)^diff .*$`), "diff FILE FILE"},
	{regexp.MustCompile(`(?m)^I\d{4} .*\n`), ""}, // what kubectl logs for itself
	{regexp.MustCompile(`(?mi)^warning: version difference between client .*$`), ""},
	{regexp.MustCompile(`(?m)^([EW])\d{4} [\d:.]+ +\d+ `), "$1 "},
	{regexp.MustCompile(`[ \t]+`), " "},
	{regexp.MustCompile(`(?m) +$`), ""},
	{regexp.MustCompile(`\n{3,}`), "\n\n"}, // explain ends a description with two in some versions
}
