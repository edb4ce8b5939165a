package pkidir

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// setAside matches documentation, scripts, examples, and a file that was renamed on purpose, such as tokens.bak or team.yaml.off.
var setAside = regexp.MustCompile(`(?i)example|sample|template|\.(md|sh|bak|old|orig)$|\.(ya?ml|json|csv)[^a-z]`)

var tokenFileName = regexp.MustCompile(`token|\.csv`)

// skipUnused handles a file in configDir that none of a node's settings uses. It sets misplaced if the file may be a misnamed one, so
// that a delivery would keep or withdraw access by mistake.
func (d builder) skipUnused(file string, current *bundle.Settings) {
	name := strings.TrimSuffix(filepath.Base(file), ".txt") // Windows editors append that by themselves
	if place := d.placeOf(file, current); place != "" && !setAside.MatchString(name) {
		d.misplaced = fmt.Errorf("no node would use %s; %s. To keep it as a copy, move it out of %s", printable.Line(file), place, d.source())
	}
	d.note("no setting uses %s, so it is not copied to the hosts", file)
}

// placeOf says where the nodes read what an unused file has. It returns "" if the file does not affect access.
func (d builder) placeOf(file string, current *bundle.Settings) string {
	data, _ := d.Out.Read(file) // an unreadable file is judged by its name
	text, _ := textfile.Text(data)
	name := strings.ToLower(filepath.Base(file))
	tokens, _, _ := auth.ReadTokens(data)
	switch {
	case bytes.Contains(text, []byte(rbacv1.GroupName)):
		return fmt.Sprintf("RBAC files belong in %s and end in .yaml", d.source(bundle.RightsDir))
	case strings.HasPrefix(name, "serve.") || hasSettings(data):
		return fmt.Sprintf("settings belong in %s, or in %s for one node", d.source(bundle.SettingsFile), d.source("ID", bundle.SettingsFile))
	case bytes.Contains(text, []byte("AuthenticationConfiguration")):
		return d.placeOfInput(file, current, "authentication-config", issuersFile)
	case bytes.Contains(text, []byte(`"kty"`)): // RFC 7517 requires it in each key
		return d.placeOfInput(file, current, "jwks-file", "")
	case tokenFileName.MatchString(name) && (len(tokens) > 0 || current.Has("token-auth-file")):
		return d.placeOfInput(file, current, "token-auth-file", tokensFile)
	}
	return ""
}

// placeOfInput is placeOf for the file of a setting. usual is the name that needs no setting, or "".
func (d builder) placeOfInput(file string, current *bundle.Settings, key, usual string) string {
	switch {
	case current.Has(key):
		return fmt.Sprintf("the nodes read %s: %s", key, printable.Line(current.Value(key)))
	case usual == "" || file == d.source(usual): // the setting is turned off
		return ""
	}
	return fmt.Sprintf("rename it to %s, or name it in %s", d.source(usual), key)
}

// hasSettings reports whether a file is YAML with a flag of leasehold serve among its keys.
func hasSettings(data []byte) bool {
	parsed, err := bundle.ParseSettings("", data)
	return err == nil && slices.ContainsFunc(parsed.Keys(), func(key string) bool { return settings.Of(key) != 0 })
}
