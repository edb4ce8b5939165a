package fieldmanager

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxName is the maximum length of a manager's name, in bytes.
const maxName = 128

// Name returns the manager of a request: fieldManager, or else the part of its User-Agent before the first slash, without
// unprintable characters and cut to 128 bytes. If both are empty, Update uses "unknown".
func Name(fieldManager, userAgent string) string {
	if fieldManager != "" {
		return fieldManager
	}
	agent, _, _ := strings.Cut(userAgent, "/")
	if plain(agent) {
		return agent[:min(len(agent), maxName)]
	}
	var name strings.Builder
	for _, r := range agent {
		if !unicode.IsPrint(r) {
			continue
		}
		if name.Len()+utf8.RuneLen(r) > maxName {
			break
		}
		name.WriteRune(r)
	}
	return name.String()
}

// plain reports whether s is printable ASCII, so that it may be cut anywhere. Nearly all agents are.
func plain(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}
