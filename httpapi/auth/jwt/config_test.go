package jwt_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

const oneIssuer = `# of ` + far + `
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer: {url: "` + far + `", audiences: [leasehold]}
  claimMappings: {username: {claim: sub, prefix: "far:"}}
`

// ofPowerShell returns a text as PowerShell's > writes it.
func ofPowerShell(text string) string {
	data := []byte{0xFF, 0xFE}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(text, "\n", "\r\n"))) {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	return string(data)
}

func TestConfigurationAndKeysAreTheSameHoweverTheyWereSaved(t *testing.T) {
	h := &house{}
	key := h.newKey(t, "one", jose.ES256)
	keys := string(h.jwks(t))
	for name, save := range map[string]func(string) string{
		"PowerShell":      ofPowerShell,
		"Notepad":         func(text string) string { return "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n") },
		"between markers": func(text string) string { return "---\n" + text + "\n---\n# nothing more\n" },
	} {
		s := issuers(t, save(oneIssuer), map[string][]byte{far: []byte(save(keys))})
		user, err := s.Authenticate(sign(t, key, claims(far, nil)))
		require.NoError(t, err, name)
		assert.Equal(t, "far:jane", user.Name, name)
	}
}

func TestConfigurationsThatSayNothingOrTooMuchAreRefused(t *testing.T) {
	h := &house{}
	h.newKey(t, "one", jose.ES256)
	keys := string(h.jwks(t))
	const head = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\n"
	for _, c := range []struct{ config, keys, want string }{
		{"# nothing\n", keys, "the file is empty"},
		{head + "jwt:\n", keys, "lists no issuer"},
		{oneIssuer + "---\n" + oneIssuer, keys, "line 9: found a second document"},
		{oneIssuer + "jwt: []\n", keys, `line 7: duplicate key "jwt"`},
		{oneIssuer, "", "keys of " + far + ": the file is empty"},
		{oneIssuer, keys + keys, "found a second document"},
		{oneIssuer, `{"keys": []}`, "JSON Web Key Set with at least one key"},
	} {
		_, err := jwt.Parse([]byte(c.config), map[string][]byte{far: []byte(c.keys)})
		assert.ErrorContains(t, err, c.want)
	}
	_, err := jwt.Parse([]byte(head+"jwt: []\n"), nil)
	assert.NoError(t, err, "somebody wrote that there are none")
}
