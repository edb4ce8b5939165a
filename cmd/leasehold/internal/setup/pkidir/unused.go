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
	"github.com/leasehold/leasehold/httpapi/textfile"
)

// setAside matches documentation, scripts, examples, and a file that was renamed on purpose, such as tokens.bak or team.yaml.off.
var setAside = regexp.MustCompile(`(?i)example|sample|template|\.(md|sh|bak|old|orig)$|\.(ya?ml|json|csv)[^a-z]`)

// skipUnused handles a file in configDir that none of a node's settings uses. It sets misplaced if the file may be a misnamed one that is
// meant to withdraw access.
func (d builder) skipUnused(file string, current *bundle.Settings) {
	name := strings.TrimSuffix(filepath.Base(file), ".txt") // Windows editors append that by themselves
	if place := d.placeOf(file, current); place != "" && !setAside.MatchString(name) {
		d.misplaced = fmt.Errorf("no node would use %s; %s. To keep it as a copy, move it out of %s", printable.Line(file), place, d.source())
	}
	d.note("no setting uses %s, so it is not copied to the hosts", file)
}

// placeOf says where the nodes read what an unused file has. It returns "" if they read nothing of that kind.
func (d builder) placeOf(file string, current *bundle.Settings) string {
	data, _ := d.Out.Read(file) // an unreadable file is judged by its name
	text, _ := textfile.Text(data)
	name := strings.ToLower(filepath.Base(file))
	key := ""
	switch {
	case bytes.Contains(text, []byte(rbacv1.GroupName)):
		return fmt.Sprintf("RBAC files belong in %s and end in .yaml", d.source(bundle.RightsDir))
	case strings.HasPrefix(name, "serve.") || hasSettings(data):
		return fmt.Sprintf("settings belong in %s, or in %s for one node", d.source(bundle.SettingsFile), d.source("ID", bundle.SettingsFile))
	case bytes.Contains(text, []byte("AuthenticationConfiguration")):
		key = "authentication-config"
	case bytes.Contains(text, []byte(`"kty"`)): // RFC 7517 requires it in each key
		key = "jwks-file"
	case strings.Contains(name, "token") || strings.Contains(name, ".csv"):
		key = "token-auth-file"
	}
	if !current.Has(key) {
		return ""
	}
	return fmt.Sprintf("the nodes read %s: %s", key, printable.Line(current.Value(key)))
}

// hasSettings reports whether a file is YAML with a flag of leasehold serve among its keys.
func hasSettings(data []byte) bool {
	parsed, err := bundle.ParseSettings("", data)
	return err == nil && slices.ContainsFunc(parsed.Keys(), func(key string) bool { return settings.Of(key) != 0 })
}
