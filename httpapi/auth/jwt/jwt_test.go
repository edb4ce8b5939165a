package jwt_test

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

const patience = time.Minute

// house is an issuer of tokens that publishes its public keys over TLS.
type house struct {
	*httptest.Server
	mu      sync.Mutex // guards keys
	keys    []jose.JSONWebKey
	asked   atomic.Int64 // requests for keys
	down    atomic.Bool
	ballast atomic.Int64                     // blanks in front of the discovery document
	hung    atomic.Pointer[chan struct{}]    // if not nil, requests for keys wait until it is closed
	shut    atomic.Bool                      // requests for keys fail
	claims  atomic.Pointer[http.HandlerFunc] // answers below /claims/
	extra   atomic.Value                     // a further key, as JSON

	cacheControl atomic.Value // of the keys
}

func openHouse(t *testing.T) *house {
	h := newHouse(t)
	h.EnableHTTP2 = true
	h.StartTLS()
	return h
}

// openHouseForBubble returns a house for clients in a synctest bubble, and must be called outside of it. It keeps no connection open,
// since the bubble's time stands still while a goroutine reads from one.
func openHouseForBubble(t *testing.T) *house {
	h := newHouse(t)
	h.Config.SetKeepAlivesEnabled(false)
	h.StartTLS()
	return h
}

func newHouse(t *testing.T) *house {
	h := &house{}
	mux := http.NewServeMux()
	discovery := func(w http.ResponseWriter, _ *http.Request) {
		if h.down.Load() {
			http.Error(w, "is down", http.StatusServiceUnavailable)
			return
		}
		w.Write(bytes.Repeat([]byte(" "), int(h.ballast.Load())))
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q,"response_types_supported":["id_token"],"subject_types_supported":["public"]}`, h.URL, h.URL+"/keys")
	}
	mux.HandleFunc("/.well-known/openid-configuration", discovery)
	mux.HandleFunc("/elsewhere/openid-configuration", discovery)
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		h.asked.Add(1)
		if hung := h.hung.Load(); hung != nil {
			<-*hung
		}
		if h.shut.Load() {
			http.Error(w, "keys are down", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Cache-Control", "public, max-age=604800") // as from Amazon EKS
		if header, ok := h.cacheControl.Load().(string); ok {
			w.Header().Set("Cache-Control", header)
		}
		told := h.jwks(t)
		if extra, ok := h.extra.Load().(string); ok {
			told = bytes.Replace(told, []byte(`"keys":[`), []byte(`"keys":[`+extra+","), 1)
		}
		w.Write(told)
	})
	mux.HandleFunc("/claims/", func(w http.ResponseWriter, r *http.Request) { (*h.claims.Load())(w, r) })
	h.Server = httptest.NewUnstartedServer(mux)
	t.Cleanup(h.Close)
	return h
}

// hang delays the answers to requests for keys until the returned function is called.
func (h *house) hang() func() {
	hung := make(chan struct{})
	h.hung.Store(&hung)
	return func() { close(hung) }
}

func (h *house) jwks(t *testing.T) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	set := jose.JSONWebKeySet{}
	for _, key := range h.keys {
		set.Keys = append(set.Keys, key.Public())
	}
	data, err := json.Marshal(set)
	assert.NoError(t, err)
	return data
}

// newKey makes a key and publishes it.
func (h *house) newKey(t *testing.T, id string, alg jose.SignatureAlgorithm) jose.JSONWebKey {
	key := privateKey(t, id, alg)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keys = append(h.keys, key)
	return key
}

func privateKey(t *testing.T, id string, alg jose.SignatureAlgorithm) jose.JSONWebKey {
	var key crypto.PrivateKey
	var err error
	if strings.HasPrefix(string(alg), "ES") {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	} else {
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	}
	require.NoError(t, err)
	return jose.JSONWebKey{Key: key, KeyID: id, Algorithm: string(alg), Use: "sig"}
}

func (h *house) authority() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Certificate().Raw}))
}

// sign makes a token of claims.
func sign(t *testing.T, key jose.JSONWebKey, claims map[string]any) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	require.NoError(t, err)
	payload, err := json.Marshal(claims)
	require.NoError(t, err)
	signed, err := signer.Sign(payload)
	require.NoError(t, err)
	token, err := signed.CompactSerialize()
	require.NoError(t, err)
	return token
}

// claims returns the claims of a valid token with some changed. A nil value removes a claim.
func claims(issuer string, change map[string]any) map[string]any {
	all := map[string]any{"iss": issuer, "aud": "leasehold", "sub": "jane", "exp": time.Now().Add(time.Hour).Unix(), "groups": []string{"ops"}, "hd": "example.org", "id": "42"}
	for name, value := range change {
		if value == nil {
			delete(all, name)
		} else {
			all[name] = value
		}
	}
	return all
}

func indented(text string) string {
	return strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n      ")
}

// configuration returns a configuration with one issuer.
func configuration(issuer, authority string) string {
	text := `
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer:
    url: ` + issuer + `
    audiences: [leasehold]
`
	if authority != "" {
		text += "    certificateAuthority: |\n      " + indented(authority) + "\n"
	}
	return text + `
  claimMappings:
    username: {claim: sub, prefix: "oidc:"}
    groups: {claim: groups, prefix: "g:"}
    uid: {claim: id}
    extra:
    - {key: example.org/domain, valueExpression: claims.hd}
  claimValidationRules:
  - {claim: hd, requiredValue: example.org}
  userValidationRules:
  - {expression: '!user.username.contains("system:")', message: that name is taken}
`
}

func issuers(t *testing.T, config string, keys map[string][]byte) *jwt.Issuers {
	parsed, err := jwt.Parse([]byte(config), keys)
	require.NoError(t, err)
	s, err := jwt.New(parsed, nil)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(nil) })
	return s
}

const far = "https://far.example" // its keys come from a file, so no test requests this URL

func TestTokensAreKnownByKeysInAFile(t *testing.T) {
	for _, alg := range []jose.SignatureAlgorithm{jose.RS256, jose.ES256, jose.PS512} {
		t.Run(string(alg), func(t *testing.T) {
			h := &house{}
			key := h.newKey(t, "one", alg)
			s := issuers(t, configuration(far, ""), map[string][]byte{far: h.jwks(t)})
			user, err := s.Authenticate(sign(t, key, claims(far, nil)))
			require.NoError(t, err)
			assert.Equal(t, &auth.User{Name: "oidc:jane", UID: "42", Groups: []string{"g:ops", "system:authenticated"}, Extra: map[string][]string{"example.org/domain": {"example.org"}}}, user)
			assert.Equal(t, map[string]error{far: nil}, s.Health())
		})
	}
}

func TestBadTokensAreRefused(t *testing.T) {
	h := &house{}
	key := h.newKey(t, "one", jose.RS256)
	other := privateKey(t, "one", jose.RS256)
	s := issuers(t, configuration(far, ""), map[string][]byte{far: h.jwks(t)})
	good := sign(t, key, claims(far, nil))
	part := strings.Split(good, ".")
	with := func(change map[string]any) string { return sign(t, key, claims(far, change)) }
	none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + part[1] + "."
	public, err := json.Marshal(key.Public())
	require.NoError(t, err)
	symmetric := sign(t, jose.JSONWebKey{Key: public, KeyID: "one", Algorithm: "HS256"}, claims(far, nil))
	for name, token := range map[string]string{
		"of another issuer":           with(map[string]any{"iss": "https://other.example"}),
		"for another audience":        with(map[string]any{"aud": "other"}),
		"expired":                     with(map[string]any{"exp": time.Now().Add(-time.Minute).Unix()}),
		"not valid yet":               with(map[string]any{"nbf": time.Now().Add(time.Hour).Unix()}),
		"without a name":              with(map[string]any{"sub": nil}),
		"without a required claim":    with(map[string]any{"hd": nil}),
		"with another required claim": with(map[string]any{"hd": "example.com"}),
		"of a reserved name":          with(map[string]any{"sub": "system:admin"}),
		"signed by another":           sign(t, other, claims(far, nil)),
		"unsigned":                    none,
		"signed with the public key":  symmetric,
		"cut short":                   good[:len(good)-4],
		"no token":                    "a.b.c",
		"opaque":                      "opaque",
	} {
		t.Run(name, func(t *testing.T) {
			user, err := s.Authenticate(token)
			assert.Nil(t, user)
			if err != nil {
				assert.NotContains(t, err.Error(), token)
			}
		})
	}
	user, err := s.Authenticate(good)
	require.NoError(t, err)
	assert.NotNil(t, user, "the good one is good")
}

func TestAnIssuerIsAskedForItsKeysAndForNewOnes(t *testing.T) {
	h := openHouse(t)
	first := h.newKey(t, "first", jose.ES256)
	s := issuers(t, configuration(h.URL, h.authority()), nil)
	require.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, patience, 10*time.Millisecond)
	user, err := s.Authenticate(sign(t, first, claims(h.URL, nil)))
	require.NoError(t, err)
	assert.Equal(t, "oidc:jane", user.Name)

	// Tokens with unknown key IDs must not cause a request to the issuer each.
	for i := range 50 {
		user, err := s.Authenticate(sign(t, privateKeyNamed(first, fmt.Sprint("made-up-", i)), claims(h.URL, nil)))
		assert.Error(t, err)
		assert.Nil(t, user)
	}
	assert.LessOrEqual(t, h.asked.Load(), int64(15), "asked once every some seconds, not 50 times")

	second := h.newKey(t, "second", jose.ES256)
	token := sign(t, second, claims(h.URL, map[string]any{"sub": "joe"}))
	require.Eventually(t, func() bool {
		user, err := s.Authenticate(token)
		return err == nil && user.Name == "oidc:joe"
	}, patience, 100*time.Millisecond)
}

func privateKeyNamed(key jose.JSONWebKey, id string) jose.JSONWebKey {
	key.KeyID = id
	return key
}

func TestAnIssuerThatIsDownHindersNoOther(t *testing.T) {
	h := &house{}
	key := h.newKey(t, "one", jose.ES256)
	down := "https://127.0.0.1:1"
	text := configuration(far, "") + `
- issuer: {url: "` + down + `", audiences: [leasehold]}
  claimMappings: {username: {claim: sub, prefix: ""}}
`
	s := issuers(t, text, map[string][]byte{far: h.jwks(t)})
	user, err := s.Authenticate(sign(t, key, claims(far, nil)))
	require.NoError(t, err)
	assert.Equal(t, "oidc:jane", user.Name)
	user, err = s.Authenticate(sign(t, key, claims(down, nil)))
	assert.Nil(t, user)
	assert.ErrorContains(t, err, "not initialized")
	assert.ErrorContains(t, s.Health()[down], "not healthy")
}

// Forged tokens for an issuer that hangs use up the places to wait for its keys, but not those of another issuer.
func TestAnIssuerThatHangsHindersNoOther(t *testing.T) {
	h := openHouse(t)
	hung := h.newKey(t, "one", jose.ES256)
	text := configuration(h.URL, h.authority()) + `
- issuer: {url: "` + far + `", audiences: [leasehold]}
  claimMappings: {username: {claim: sub, prefix: ""}}
`
	local := &house{}
	key := local.newKey(t, "one", jose.ES256)
	s := issuers(t, text, map[string][]byte{far: local.jwks(t)})
	require.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, patience, 10*time.Millisecond)
	s.Hurry()
	defer h.hang()()

	const more = 100 // than have places to wait at
	answers := make(chan error, more)
	for i := range more {
		token := sign(t, privateKeyNamed(hung, fmt.Sprint("made-up-", i)), claims(h.URL, nil))
		go func() {
			_, err := s.Authenticate(token)
			answers <- err
		}()
	}
	require.ErrorContains(t, <-answers, "too many requests are waiting for the keys of the issuer")
	user, err := s.Authenticate(sign(t, key, claims(far, nil)))
	require.NoError(t, err)
	assert.Equal(t, "jane", user.Name)
}

// Forged tokens do not hinder valid tokens of the same issuer that are signed by a known key.
func TestTokensMadeUpForAnIssuerThatHangsHinderNoGoodOnes(t *testing.T) {
	h := openHouse(t)
	key := h.newKey(t, "one", jose.ES256)
	s := issuers(t, configuration(h.URL, h.authority()), nil)
	require.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, patience, 10*time.Millisecond)
	_, err := s.Authenticate(sign(t, key, claims(h.URL, nil)))
	require.NoError(t, err)
	s.Hurry()
	defer h.hang()()

	const more = 100 // than have places to wait at
	answers := make(chan error, more)
	for i := range more {
		token := sign(t, privateKeyNamed(key, fmt.Sprint("made-up-", i)), claims(h.URL, nil))
		go func() {
			_, err := s.Authenticate(token)
			answers <- err
		}()
	}
	for range more - 64 {
		require.ErrorContains(t, <-answers, "too many requests are waiting for the keys of the issuer")
	}
	for i := range 10 {
		user, err := s.Authenticate(sign(t, key, claims(h.URL, map[string]any{"sub": fmt.Sprint("joe-", i)})))
		require.NoError(t, err)
		assert.Equal(t, fmt.Sprint("oidc:joe-", i), user.Name)
	}
}

func TestAnIssuerThatStaysTheSameIsTakenOver(t *testing.T) {
	h := openHouse(t)
	key := h.newKey(t, "one", jose.ES256)
	holder := openHolder(t)
	text := configuration(h.URL, h.authority())
	s := holder.set(text)
	require.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, patience, 10*time.Millisecond)
	s = holder.set(text + `
- issuer: {url: "https://127.0.0.1:1", audiences: [leasehold]}
  claimMappings: {username: {claim: sub, prefix: ""}}
`)
	assert.NoError(t, s.Health()[h.URL], "at once, with the keys that it knew")
	user, err := s.Authenticate(sign(t, key, claims(h.URL, nil)))
	require.NoError(t, err)
	assert.Equal(t, "oidc:jane", user.Name)
}

func TestAnIssuerMayNotAnswerAtAnyLength(t *testing.T) {
	h := openHouse(t)
	h.ballast.Store(1 << 20)
	s := issuers(t, configuration(h.URL, h.authority()), nil)
	require.Eventually(t, func() bool { return strings.Contains(fmt.Sprint(s.Health()[h.URL]), "unexpected end of JSON") }, patience, 10*time.Millisecond)
}

type holder struct {
	t *testing.T
	jwt.Holder
}

func openHolder(t *testing.T) *holder {
	h := &holder{t: t}
	t.Cleanup(h.Close)
	return h
}

func (h *holder) set(text string) *jwt.Issuers {
	parsed, err := jwt.Parse([]byte(text), nil)
	require.NoError(h.t, err)
	s, err := h.Set(parsed)
	require.NoError(h.t, err)
	return s
}

func TestConfigurationsThatCannotBeAreRefused(t *testing.T) {
	good := configuration(far, "")
	h := &house{}
	h.newKey(t, "one", jose.ES256)
	for name, c := range map[string]struct {
		text string
		keys map[string][]byte
		want string
	}{
		"unknown field":      {good + "unknown: 1\n", nil, `unknown field "unknown"`},
		"another kind":       {"apiVersion: v1\nkind: Pod\n", nil, `kind "Pod" and apiVersion`},
		"no https":           {strings.Replace(good, "https://far", "http://far", 1), nil, "jwt[0].issuer.url"},
		"no audience":        {strings.Replace(good, "[leasehold]", "[]", 1), nil, "jwt[0].issuer.audiences"},
		"no such expression": {strings.Replace(good, "claims.hd", "claims.", 1), nil, "jwt[0].claimMappings.extra[0].valueExpression"},
		"keys of nobody":     {good, map[string][]byte{"https://else.example": h.jwks(t)}, "https://else.example: this URL does not match any jwt[].issuer.url"},
		"keys that are none": {good, map[string][]byte{far: []byte("{}")}, "keys of https://far.example: expected a JSON Web Key Set with at least one key"},
		"keys and a discovery": {strings.Replace(good, "    audiences", "    discoveryURL: https://b.example/x\n    audiences", 1), map[string][]byte{far: h.jwks(t)},
			"jwt[0].issuer.discoveryURL: Forbidden"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := jwt.Parse([]byte(c.text), c.keys)
			require.ErrorContains(t, err, c.want)
		})
	}
	private, err := json.Marshal(jose.JSONWebKeySet{Keys: h.keys})
	require.NoError(t, err)
	_, err = jwt.Parse([]byte(good), map[string][]byte{far: private})
	require.ErrorContains(t, err, `keys[0] (kid "one") is not a valid public key`)
}

func BenchmarkTokenThatIsKnown(b *testing.B) { benchmark(b, false) }

func BenchmarkTokenThatIsNew(b *testing.B) { benchmark(b, true) }

func benchmark(b *testing.B, fresh bool) {
	t := &testing.T{}
	h := &house{}
	key := h.newKey(t, "one", jose.RS256)
	parsed, err := jwt.Parse([]byte(configuration(far, "")), map[string][]byte{far: h.jwks(t)})
	require.NoError(b, err)
	s, err := jwt.New(parsed, nil)
	require.NoError(b, err)
	defer s.Close(nil)
	token := sign(t, key, claims(far, nil))
	for i := 0; b.Loop(); i++ {
		if fresh {
			b.StopTimer()
			token = sign(t, key, claims(far, map[string]any{"n": i}))
			b.StartTimer()
		}
		if _, err := s.Authenticate(token); err != nil {
			b.Fatal(err)
		}
	}
}
