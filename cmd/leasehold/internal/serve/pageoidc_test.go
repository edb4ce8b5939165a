package serve

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// TestOIDCExampleInTheManualAdmitsTheIssuersUsers follows docs/operations/access.md with an issuer that has a private CA.
func TestOIDCExampleInTheManualAdmitsTheIssuersUsers(t *testing.T) {
	page := manual.Read(t, "../../../../docs/operations/access.md")
	issuer, sign := startIssuer(t)
	dir := filepath.Join(t.TempDir(), "pki", "config")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	for name, text := range map[string]string{
		"authentication.yaml": strings.Replace(page.Section("1. Describe the issuer").Code("yaml", ""), "https://login.example.org", issuer.URL, 1),
		"developers.yaml":     page.Section("2. Grant permissions").Code("yaml", ""),
		"../../issuer-ca.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	addCA := exec.Command("sh", "-ec", page.Section("1. Describe the issuer").Code("sh", ""))
	addCA.Dir, addCA.Stderr = filepath.Join(dir, "..", ".."), t.Output()
	require.NoError(t, addCA.Run())

	config := Config{AuthenticationConfig: filepath.Join(dir, "authentication.yaml"), RBACPath: filepath.Join(dir, "developers.yaml")}
	who, err := loadAccessControl(config, hclog.NewNullLogger())
	require.NoError(t, err)
	defer who.issuers.Close()

	for _, c := range []struct {
		subject, group, namespace string
		allowed                   bool
	}{
		{"alice", "developers", "prod", true},
		{"alice", "developers", "default", false},
		{"bob", "other", "prod", true},
		{"carol", "system:masters", "prod", false},
	} {
		request := httptest.NewRequest("GET", "/", nil)
		request.Header.Set("Authorization", "Bearer "+sign(c.subject, c.group))
		user, err := who.authenticator.Authenticate(request)
		require.NoError(t, err, c)
		assert.Equal(t, "oidc:"+c.subject, user.Name)
		update := auth.Action{Verb: "update", Group: "coordination.k8s.io", Resource: "leases", Namespace: c.namespace, Name: "scheduler"}
		assert.Equal(t, c.allowed, auth.Authorise(who.permissions, user, update) == nil, c)
	}
}

// startIssuer serves OIDC discovery and one key over HTTPS. sign returns a token for the audience leasehold.
func startIssuer(t *testing.T) (issuer *httptest.Server, sign func(subject, group string) string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: private}, nil)
	require.NoError(t, err)
	routes := http.NewServeMux()
	routes.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, json.NewEncoder(w).Encode(map[string]string{"issuer": "https://" + r.Host, "jwks_uri": "https://" + r.Host + "/keys"}))
	})
	routes.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		keys := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: private.Public(), Algorithm: "ES256", Use: "sig"}}}
		assert.NoError(t, json.NewEncoder(w).Encode(keys))
	})
	issuer = httptest.NewTLSServer(routes)
	t.Cleanup(issuer.Close)
	return issuer, func(subject, group string) string {
		claims, err := json.Marshal(map[string]any{
			"iss": issuer.URL, "aud": "leasehold", "sub": subject, "groups": []string{group}, "exp": time.Now().Add(time.Hour).Unix(),
		})
		require.NoError(t, err)
		signed, err := signer.Sign(claims)
		require.NoError(t, err)
		token, err := signed.CompactSerialize()
		require.NoError(t, err)
		return token
	}
}
