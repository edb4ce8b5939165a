package bundle

import (
	"regexp"
	"strings"
)

// The syntax of an EnvironmentFile, and the splitting of $PROXY_FLAGS into words; see systemd.exec(5) and systemd.service(5). A quote may
// stay open, and # starts a comment only at the start of a line. Before systemd 254, a backslash continues a comment.
const (
	quotedValue = `[ \t]*(?:'([^']*)'?|"((?:\\.|[^"\\])*)"?)`
	quotedWord  = `'((?:\\.|[^'\\])*)'?|"((?:\\.|[^"\\])*)"?`
)

var (
	// envEntry matches a comment, or a key with its quoted parts and the rest of its value, or a line without an assignment.
	envEntry = regexp.MustCompile(`(?s)[ \t]*(?:[#;](?:\\.|[^\\\r\n])*|([^\s=][^=\r\n]*)=((?:` + quotedValue + `)*)[ \t]*((?:\\.|[^\\\r\n])*)|[^\r\n]+)`)
	envQuote = regexp.MustCompile(`(?s)` + quotedValue)
	word     = regexp.MustCompile(`(?s)(?:` + quotedWord + `|\\.|[^\s'"\\])+`)
	wordPart = regexp.MustCompile(`(?s)` + quotedWord + `|((?:\\.|[^'"\\])+)`)
	escaped  = regexp.MustCompile(`(?s)\\\n|\\(.)`)
	// escapedInQuotes matches the escapes in double quotes. Any other backslash stays.
	escapedInQuotes = regexp.MustCompile("\\\\\n|\\\\([\"\\\\`$])")
	// strayLine matches a line that is no assignment, or whose key resembles a flag or PROXY_FLAGS.
	strayLine = regexp.MustCompile(`(?mi)^[ \t]*(?:[^#;=\s][^=\n]*$|-|[^#;=\n]*(?:PROXY_|FLAG))`)
	// backendFlag matches what bundles derive from the list of nodes.
	backendFlag = regexp.MustCompile(`--(?:(?:backends|forward-port)[ =]\S+|ca-file[ =]/etc/` + ProxyCA + `|kubeconfig[ =]/etc/` + ProxyKubeconfig + `)(?: |$)`)
)

// cutProxyFlags returns the last value of PROXY_FLAGS in an EnvironmentFile, and the rest of the file.
func cutProxyFlags(env string) (flags, others string) {
	others = envEntry.ReplaceAllStringFunc(env, func(entry string) string {
		found := envEntry.FindStringSubmatch(entry)
		if strings.TrimSpace(found[1]) != "PROXY_FLAGS" {
			return entry
		}
		flags = ""
		for _, part := range envQuote.FindAllStringSubmatch(found[2], -1) {
			flags += part[1] + escapedInQuotes.ReplaceAllString(part[2], "$1")
		}
		flags += escaped.ReplaceAllString(found[5], "$1")
		return ""
	})
	return flags, others
}

// ProxyArguments returns the arguments that systemd gives a proxy with this EnvironmentFile.
func ProxyArguments(env []byte) (arguments []string) {
	flags, _ := cutProxyFlags(string(env))
	for _, text := range word.FindAllString(flags, -1) {
		var argument strings.Builder
		for _, part := range wordPart.FindAllStringSubmatch(text, -1) {
			argument.WriteString(escaped.ReplaceAllString(part[1]+part[2]+part[3], "$1"))
		}
		arguments = append(arguments, argument.String())
	}
	return arguments
}

// MissesProxyFlags reports whether an EnvironmentFile seems meant to set PROXY_FLAGS, but does not.
func MissesProxyFlags(env []byte) bool {
	text := strings.TrimPrefix(string(env), "\ufeff")
	_, others := cutProxyFlags(text)
	return others == text && strayLine.MatchString(text)
}

// EditProxyFlags returns a proxy's EnvironmentFile with other flags.
func EditProxyFlags(env []byte, edit func(flags string) string) []byte {
	flags, others := cutProxyFlags(strings.ReplaceAll(strings.TrimPrefix(string(env), "\ufeff"), "\r\n", "\n"))
	flags = strings.TrimSpace(edit(strings.Join(strings.Fields(flags), " ")))
	flags = strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(flags)
	return []byte(strings.TrimSpace(strings.TrimSpace(others)+"\nPROXY_FLAGS=\""+flags+`"`) + "\n")
}

// WithoutBackends returns a proxy's EnvironmentFile without the flags that bundles derive from the list of nodes.
func WithoutBackends(env []byte) []byte {
	return EditProxyFlags(env, func(flags string) string { return backendFlag.ReplaceAllString(flags, "") })
}

// ProxyService returns the name of the systemd service that reads ProxyEnv or EtcdProxyEnv.
func ProxyService(env string) string {
	return "leasehold-" + strings.TrimSuffix(strings.TrimPrefix(env, ProxyDir+"/"), ".env")
}
