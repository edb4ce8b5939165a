package auth

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func knownTokens(t testing.TB) Tokens {
	tokens, _, err := ReadTokens([]byte("root-token,root,0,system:masters\nuser-token,user,1\n"))
	require.NoError(t, err)
	return tokens
}

func request(headers ...string) *http.Request {
	r := httptest.NewRequest("GET", "/", nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	return r
}

func TestAuthorizationHeaders(t *testing.T) {
	a := New(knownTokens(t), false)
	for name, c := range map[string]struct {
		header string
		user   string // "" for anonymous
		err    error
	}{
		"none":                {"", "", nil},
		"token":               {"Bearer user-token", "user", nil},
		"lower case scheme":   {"bearer user-token", "user", nil},
		"blanks around":       {"  Bearer user-token ", "user", nil},
		"more after":          {"Bearer user-token x", "user", nil},
		"unknown":             {"Bearer nobody's", "", ErrUnknownToken},
		"part of a known one": {"Bearer user-toke", "", ErrUnknownToken},
		"basic":               {"Basic dXNlcjpwYXNz", "", nil},
		"scheme alone":        {"Bearer", "", nil},
		"token alone":         {"user-token", "", nil},
		"two blanks":          {"Bearer  user-token", "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			user, err := a.Authenticate(request("Authorization", c.header))
			assert.ErrorIs(t, err, c.err)
			if c.user == "" {
				assert.Nil(t, user)
				return
			}
			require.NotNil(t, user)
			assert.Equal(t, c.user, user.Name)
			assert.True(t, user.In(Authenticated))
		})
	}
}

// strict rejects every token, with an error that contains the token and its parts.
type strict struct{ reason string }

func (s strict) Authenticate(token string) (*User, error) {
	parts := strings.Split(token, ".")
	return nil, fmt.Errorf("%s (%s: %s, %s)", s.reason, token, parts[0], parts[len(parts)-1])
}

func TestWhyATokenIsNotTakenIsToldWithoutTheToken(t *testing.T) {
	const header, payload, signature = "aGVhZGVyLWhlYWRlcg", "cGF5bG9hZC1wYXlsb2Fk", "c2lnbmF0dXJlLXNpZw"
	a := New(knownTokens(t), false)
	for _, reason := range []string{"the token is expired", strings.Repeat("long ", 1000)} {
		a.SetIssuers(strict{reason})
		_, err := a.Authenticate(request("Authorization", "Bearer "+header+"."+payload+"."+signature))
		require.ErrorIs(t, err, ErrUnknownToken)
		assert.Contains(t, err.Error(), reason[:5])
		assert.Less(t, len(err.Error()), 1000)
		for _, secret := range []string{header, payload, signature} {
			assert.NotContains(t, err.Error(), secret)
		}
	}
	_, err := a.Authenticate(request("Authorization", "Bearer user-token"))
	assert.NoError(t, err, "a token that is known is not theirs to judge")
}

func TestAnonymousIsWhoHasNoCredentials(t *testing.T) {
	a := New(knownTokens(t), true)
	for _, header := range []string{"", "Basic dXNlcjpwYXNz", "Bearer", "user-token", "Bearer  user-token"} {
		user, err := a.Authenticate(request("Authorization", header))
		require.NoError(t, err, header)
		assert.Equal(t, &User{Name: Anonymous, Groups: []string{Unauthenticated}}, user, header)
	}
	_, err := a.Authenticate(request("Authorization", "Bearer nobody's"))
	assert.ErrorIs(t, err, ErrUnknownToken)
	user, err := a.Authenticate(request("Authorization", "Bearer user-token"))
	require.NoError(t, err)
	assert.Equal(t, "user", user.Name)
}

func TestTokenBehindABlankTooManyIsNoticed(t *testing.T) {
	for header, misplaced := range map[string]bool{
		"Bearer  user-token": true, "bearer   x": true, " Bearer user-token": false, "Bearer ": false, "Basic  x": false, "": false,
	} {
		assert.Equal(t, misplaced, Misplaced(request("Authorization", header)), header)
	}
}

func TestTokensAmongSubprotocols(t *testing.T) {
	token := func(text string) string {
		return "base64url.bearer.authorization.k8s.io." + base64.RawURLEncoding.EncodeToString([]byte(text))
	}
	for name, c := range map[string]struct {
		headers []string
		user    string
		left    string // the subprotocols that remain in the header
		err     error
	}{
		"beside another":        {[]string{"Upgrade", "websocket", protocols, token("user-token") + ", base64.binary.k8s.io"}, "user", "base64.binary.k8s.io", nil},
		"unknown":               {[]string{"Upgrade", "websocket", protocols, "x, " + token("other")}, "", "x", ErrUnknownToken},
		"alone":                 {[]string{"Upgrade", "websocket", protocols, token("user-token")}, "", "", ErrUnknownToken},
		"two":                   {[]string{"Upgrade", "websocket", protocols, "x," + token("user-token") + "," + token("user-token")}, "", "x", ErrUnknownToken},
		"padded":                {[]string{"Upgrade", "websocket", protocols, "x," + token("user-token") + "="}, "", "x", ErrUnknownToken},
		"unknown beside a good": {[]string{"Upgrade", "websocket", protocols, "x," + token("other"), "Authorization", "Bearer user-token"}, "user", "x", nil},
		"no websocket":          {[]string{protocols, "x, " + token("user-token")}, "", "x, " + token("user-token"), nil},
		"none":                  {[]string{"Upgrade", "websocket", protocols, "x, y"}, "", "x, y", nil},
	} {
		r := request(c.headers...)
		user, err := New(knownTokens(t), false).Authenticate(r)
		assert.ErrorIs(t, err, c.err, name)
		if c.user == "" {
			assert.Nil(t, user, name)
		} else if assert.NotNil(t, user, name) {
			assert.Equal(t, c.user, user.Name, name)
		}
		assert.Equal(t, c.left, r.Header.Get(protocols), name)
	}
}

func BenchmarkAuthenticateToken(b *testing.B) {
	a := New(knownTokens(b), false)
	r := request("Authorization", "Bearer user-token", "Accept", "application/json", "User-Agent", "x", "Content-Type", "application/json")
	b.ReportAllocs()
	for b.Loop() {
		a.Authenticate(r)
	}
}
