package bundle

import (
	"regexp"
	"strings"
)

var (
	// flagsLine matches the assignment in a proxy's EnvironmentFile. See systemd.exec(5).
	flagsLine = regexp.MustCompile(`(?m)^[ \t]*PROXY_FLAGS[ \t]*=[ \t]*(?:"([^"]*)"|'([^']*)'|((?:\\\n|.)*))[ \t]*$`)
	// backendFlag matches what bundles derive from the list of nodes.
	backendFlag = regexp.MustCompile(`--(?:(?:backends|forward-port)[ =]\S+|ca-file[ =]/etc/` + ProxyCA + `|kubeconfig[ =]/etc/` + ProxyKubeconfig + `)(?: |$)`)
)

// EditProxyFlags returns a proxy's EnvironmentFile with other flags.
func EditProxyFlags(env []byte, edit func(flags string) string) []byte {
	text, flags := strings.ReplaceAll(string(env), "\r\n", "\n"), ""
	for _, found := range flagsLine.FindAllStringSubmatch(text, -1) { // the last one counts
		flags = strings.Join(strings.Fields(strings.ReplaceAll(found[1]+found[2]+found[3], "\\\n", "")), " ")
	}
	others := strings.TrimSpace(flagsLine.ReplaceAllString(text, ""))
	return []byte(strings.TrimSpace(others+"\nPROXY_FLAGS=\""+strings.TrimSpace(edit(flags))+`"`) + "\n")
}

// WithoutBackends returns a proxy's EnvironmentFile without the flags that bundles derive from the list of nodes.
func WithoutBackends(env []byte) []byte {
	return EditProxyFlags(env, func(flags string) string { return backendFlag.ReplaceAllString(flags, "") })
}
