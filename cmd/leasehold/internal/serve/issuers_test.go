package serve

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth"
)

const issuersConfig = `
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer: {url: "https://issuer.example", audiences: [leasehold]}
  claimMappings: {username: {claim: sub, prefix: %}}
`

func TestIssuersAndTheirKeysAreTakenUpWhenTheyChange(t *testing.T) {
	dir := t.TempDir()
	config, keys := filepath.Join(dir, "authentication.yaml"), filepath.Join(dir, "keys.json")
	write := func(file, text string, turn int) { rewrite(t, file, text, turn) }
	first, firstSet := issuerKey(t)
	second, secondSet := issuerKey(t)
	write(config, string(bytes.ReplaceAll([]byte(issuersConfig), []byte("%"), []byte(`"a:"`))), 0)
	write(keys, firstSet, 0)
	var log bytes.Buffer
	who, err := loadAccessControl(Config{AuthenticationConfig: config, JWKSFiles: map[string]string{"https://issuer.example": keys}}, hclog.New(&hclog.LoggerOptions{Output: &log}))
	require.NoError(t, err)
	defer who.issuers.Close()
	name := func(token string) string {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		if user, err := who.authenticator.Authenticate(r); err == nil && user != nil {
			return user.Name
		}
		return ""
	}
	assert.Equal(t, "a:jane", name(first("jane")))
	assert.Empty(t, name(second("jane")))

	assert.Equal(t, []float64{1}, told(t, who, "leasehold_token_issuer_ready"))

	write(keys, secondSet, 1)
	who.lookTwice()
	assert.Equal(t, "a:joe", name(second("joe")))
	assert.Empty(t, name(first("joe")))

	write(config, issuersConfig+"unknown: 1\n", 2)
	who.lookTwice()
	assert.Equal(t, "a:jim", name(second("jim")), "a bad file changes nothing")
	assert.Contains(t, log.String(), config+": ")
	assert.Len(t, who.unusable(), 1)

	write(config, string(bytes.ReplaceAll([]byte(issuersConfig), []byte("%"), []byte(`""`)))+"anonymous: {enabled: true, conditions: [{path: /readyz}]}\n", 3)
	who.lookTwice()
	assert.Equal(t, "jack", name(second("jack")))
	user, err := who.authenticator.Authenticate(httptest.NewRequest("GET", "/readyz", nil))
	require.NoError(t, err)
	assert.Equal(t, auth.Anonymous, user.Name)
	user, err = who.authenticator.Authenticate(httptest.NewRequest("GET", "/apis", nil))
	require.NoError(t, err)
	assert.Nil(t, user, "only where it is said")
}

func TestARemovedIssuerIsRejectedWhateverBecameOfItsKeyFile(t *testing.T) {
	const noIssuers = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\njwt: []\n"
	for _, deleteKeys := range []bool{false, true} {
		dir := t.TempDir()
		file, keys := filepath.Join(dir, "authentication.yaml"), filepath.Join(dir, "keys.json")
		sign, set := issuerKey(t)
		rewrite(t, file, strings.ReplaceAll(issuersConfig, "%", `"a:"`), 0)
		rewrite(t, keys, set, 0)
		config := Config{AuthenticationConfig: file, JWKSFiles: map[string]string{"https://issuer.example": keys}}
		who, err := loadAccessControl(config, hclog.NewNullLogger())
		require.NoError(t, err)
		defer who.issuers.Close()
		request := httptest.NewRequest("GET", "/", nil)
		request.Header.Set("Authorization", "Bearer "+sign("jane"))
		_, err = who.authenticator.Authenticate(request)
		require.NoError(t, err)

		if deleteKeys {
			require.NoError(t, os.Remove(keys))
			who.lookTwice()
			assert.Len(t, who.unusable(), 1, "a listed issuer needs its keys")
		}
		rewrite(t, file, noIssuers, 1)
		who.lookTwice()
		_, err = who.authenticator.Authenticate(request)
		assert.ErrorIs(t, err, auth.ErrUnknownToken)
		assert.Empty(t, who.unusable())

		_, err = loadAccessControl(config, hclog.NewNullLogger())
		assert.Error(t, err, "a start rejects the flag")
	}
}

// issuerKey makes a key. It returns a function that signs tokens for a subject, and the public key as a JSON Web Key Set.
func issuerKey(t *testing.T) (sign func(subject string) string, set string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: private}, nil)
	require.NoError(t, err)
	data, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: private.Public(), Algorithm: "ES256", Use: "sig"}}})
	require.NoError(t, err)
	return func(subject string) string {
		claims, err := json.Marshal(map[string]any{"iss": "https://issuer.example", "aud": "leasehold", "sub": subject, "exp": time.Now().Add(time.Hour).Unix()})
		require.NoError(t, err)
		signed, err := signer.Sign(claims)
		require.NoError(t, err)
		token, err := signed.CompactSerialize()
		require.NoError(t, err)
		return token
	}, string(data)
}
