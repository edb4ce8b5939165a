package jwt_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

const login = `
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer: {url: "https://login.example", audiences: [leasehold]}
  claimMappings: {username: {claim: sub, prefix: "login:"}, groups: {claim: groups, prefix: "login:"}}
`

func TestPlaceholdersInAnAuthenticationConfigurationAreRefused(t *testing.T) {
	for old, placeholder := range map[string]string{"login.example": "{{ .Values.host }}", "[leasehold]": "['$(CLIENT_ID)']", `prefix: "login:"`: `prefix: "${PREFIX}"`} {
		_, err := jwt.Parse([]byte(strings.ReplaceAll(login, old, placeholder)), nil)
		assert.ErrorContains(t, err, "is a placeholder that was not filled in", placeholder)
	}
}

// TestKeysForOtherEndsDoNotCount reads a key set as issuers publish it, with keys for encryption and of newer types.
func TestKeysForOtherEndsDoNotCount(t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	good, err := json.Marshal(jose.JSONWebKey{Key: private.Public(), KeyID: "a", Use: "sig"})
	require.NoError(t, err)
	const others = `{"kty":"OKP","crv":"X25519","kid":"b","x":"MTEx"},{"kty":"AKP","alg":"ML-DSA-44","kid":"c","pub":"MTEx"},{"kty":"RSA","use":"enc","kid":"d"}`
	parse := func(keys string) error {
		_, err := jwt.Parse([]byte(login), map[string][]byte{"https://login.example": []byte(`{"keys":[` + keys + `]}`)})
		return err
	}
	require.NoError(t, parse(others+","+string(good)))
	require.ErrorContains(t, parse(others), "has no key that can verify signatures")
	require.ErrorContains(t, parse(string(good)+`,{"kty":"EC","crv":"P-256","x":"MTEx","y":"MTEx"}`), "keys[1]: ")
}

func TestWrongKindsAndTypesAreToldInWordsOfTheFile(t *testing.T) {
	for text, want := range map[string]string{
		"apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration": `got kind "ClusterConfiguration" and apiVersion "kubeadm.k8s.io/v1beta4"; expected AuthenticationConfiguration and apiserver.config.k8s.io/v1`,
		strings.ReplaceAll(login, "[leasehold]", "leasehold"):            "jwt.issuer.audiences: must be a list, got string",
	} {
		_, err := jwt.Parse([]byte(text), nil)
		assert.EqualError(t, err, want)
	}
}
