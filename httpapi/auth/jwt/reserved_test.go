package jwt_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

func TestAClaimYieldsAReservedNameOnlyIfTheMappingSpellsItOut(t *testing.T) {
	const issuer, plain, lock = "https://login.example", `{claim: sub, prefix: ""}`, "system:leasehold:lock:default:job"
	key := privateKey(t, "a", jose.ES256)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
	require.NoError(t, err)
	authenticate := func(username, groups, subject string, claimed ...string) (*auth.User, error) {
		head, _, _ := strings.Cut(login, "claimMappings")
		text := head + "claimMappings: {username: " + username + ", groups: " + groups + "}"
		config, err := jwt.Parse([]byte(text), map[string][]byte{issuer: keys})
		require.NoError(t, err)
		var holder jwt.Holder
		defer holder.Close()
		issuers, err := holder.Set(config)
		require.NoError(t, err)
		return issuers.Authenticate(sign(t, key, claims(issuer, map[string]any{"sub": subject, "groups": claimed})))
	}

	for mapping, want := range map[string][]string{
		`{claim: groups, prefix: ""}`:                                     {"masters"},
		`{claim: groups, prefix: "system"}`:                               {"systemmasters", "systemsystem:masters", "system" + lock},
		`{claim: groups, prefix: "system:"}`:                              {auth.Masters, "system:" + auth.Masters, "system:" + lock},
		`{expression: "claims.groups // not 'system:masters'"}`:           {"masters"},
		`{expression: "dyn(claims.groups) + ['system:']"}`:                {"masters"},
		`{expression: "dyn(claims.groups) + ['system:monitoring']"}`:      {"masters", "system:monitoring"},
		`{expression: "['system:leasehold:lock:default:' + claims.sub]"}`: {lock},
	} {
		user, err := authenticate(plain, mapping, "job", "masters", auth.Masters, lock)
		require.NoError(t, err, mapping)
		assert.Equal(t, append(want, auth.Authenticated), user.Groups, mapping)
	}

	const groups = `{claim: groups, prefix: "sys"}`
	user, err := authenticate(plain, groups, "jane", "tem:masters")
	require.NoError(t, err)
	assert.False(t, user.In(auth.Masters))
	_, err = authenticate(plain, groups, "system:serviceaccount:a:b")
	assert.ErrorContains(t, err, "is reserved")
	const serviceAccounts = `{expression: "claims.sub.startsWith('system:serviceaccount:') ? claims.sub : ''"}`
	user, err = authenticate(serviceAccounts, groups, "system:serviceaccount:a:b")
	require.NoError(t, err)
	assert.Equal(t, "system:serviceaccount:a:b", user.Name)
}
