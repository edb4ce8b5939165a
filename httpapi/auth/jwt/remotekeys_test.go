package jwt_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"
)

// The issuer allows its keys to be cached for a week, as EKS does.
func TestANewKeyIsFetchedWhenATokenNamesIt(t *testing.T) {
	h := openHouse(t)
	first := h.newKey(t, "first", jose.ES256)
	s := issuers(t, configuration(h.URL, h.authority()), nil)
	require.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, patience, 10*time.Millisecond)
	s.Hurry()
	_, err := s.Authenticate(sign(t, first, claims(h.URL, nil)))
	require.NoError(t, err)

	second := h.newKey(t, "second", jose.ES256)
	user, err := s.Authenticate(sign(t, second, claims(h.URL, map[string]any{"sub": "joe"})))
	require.NoError(t, err)
	assert.Equal(t, "oidc:joe", user.Name)

	h.shut.Store(true)
	_, err = s.Authenticate(sign(t, privateKeyNamed(first, "made-up"), claims(h.URL, nil)))
	require.ErrorContains(t, err, "keys are down")
	_, err = s.Authenticate(sign(t, second, claims(h.URL, map[string]any{"sub": "jim"})))
	require.NoError(t, err, "known keys outlast the issuer")
}

func TestAnIssuerIsReadyOnceItsKeysAreKnown(t *testing.T) {
	h := openHouse(t)
	h.shut.Store(true)
	key := h.newKey(t, "one", jose.ES256)
	s := issuers(t, configuration(h.URL, h.authority()), nil)
	s.Hurry()
	require.Eventually(t, func() bool { return strings.Contains(fmt.Sprint(s.Health()[h.URL]), "keys are down") }, patience, 10*time.Millisecond)
	_, err := s.Authenticate(sign(t, key, claims(h.URL, nil)))
	require.ErrorContains(t, err, "keys are down")

	h.shut.Store(false)
	_, err = s.Authenticate(sign(t, key, claims(h.URL, nil)))
	require.NoError(t, err, "the token has the keys fetched")
	assert.NoError(t, s.Health()[h.URL])
}

func TestChangedRulesApplyWhileTheIssuerIsDown(t *testing.T) {
	h := openHouseForBubble(t)
	key := h.newKey(t, "one", jose.ES256)
	text := configuration(h.URL, h.authority())
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		holder := openHolder(t)
		holder.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		require.True(t, h.acceptedBy(t, holder.set(text), key))
		synctest.Wait()

		h.shut.Store(true)
		user, err := holder.set(strings.Replace(text, `"oidc:"`, `"new:"`, 1)).Authenticate(sign(t, key, claims(h.URL, nil)))
		require.NoError(t, err)
		assert.Equal(t, "new:jane", user.Name)
		time.Sleep(20 * time.Second)
		assert.NoError(t, holder.Health()[h.URL])
		assert.ErrorContains(t, holder.FetchErrors()[h.URL], "keys are down")

		h.shut.Store(false)
		time.Sleep(20 * time.Second)
		assert.Empty(t, holder.FetchErrors())
	})
	assert.Equal(t, 1, strings.Count(log.String(), "keys are down"), log.String())
	assert.Contains(t, log.String(), "after earlier failures")
}

func TestTheDiscoveryDocumentCanBeElsewhere(t *testing.T) {
	h := openHouse(t)
	key := h.newKey(t, "one", jose.ES256)
	text := configuration(h.URL, h.authority())
	for path, want := range map[string]string{"/elsewhere/openid-configuration": "", "/nowhere": "404"} {
		s := issuers(t, strings.Replace(text, "    audiences", "    discoveryURL: "+h.URL+path+"\n    audiences", 1), nil)
		_, err := s.Authenticate(sign(t, key, claims(h.URL, nil)))
		if want == "" {
			assert.NoError(t, err)
		} else {
			assert.ErrorContains(t, err, want)
			_, err = s.Authenticate(sign(t, key, claims(h.URL, nil)))
			assert.ErrorContains(t, err, want, "also while it is too soon to ask again")
		}
	}
}

func TestDiscoveryIsRepeatedAfterAResponseWithoutKeys(t *testing.T) {
	former, h := openHouse(t), openHouse(t)
	token := sign(t, h.newKey(t, "one", jose.ES256), claims(h.URL, nil))
	keysAt := func(url string) {
		h.claims.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, h.URL, url+"/keys")
		})))
	}
	keysAt(former.URL)
	s := issuers(t, strings.Replace(configuration(h.URL, h.authority()), "    audiences", "    discoveryURL: "+h.URL+"/claims/\n    audiences", 1), nil)
	s.Hurry()
	_, err := s.Authenticate(token)
	require.ErrorContains(t, err, "no usable key")

	keysAt(h.URL)
	assert.Eventually(t, func() bool { _, err := s.Authenticate(token); return err == nil }, 5*time.Second, 10*time.Millisecond)
}

// RFC 7517, section 5.
func TestKeysOfUnknownTypesHinderNoOthers(t *testing.T) {
	h := openHouse(t)
	key := h.newKey(t, "one", jose.ES256)
	h.extra.Store(`{"kty":"AKP","kid":"future","alg":"ML-DSA-44","pub":"AA"}`)
	s := issuers(t, configuration(h.URL, h.authority()), nil)
	user, err := s.Authenticate(sign(t, key, claims(h.URL, nil)))
	require.NoError(t, err)
	assert.Equal(t, "oidc:jane", user.Name)
}

// Groups are a distributed claim: each user's are requested from the same URL, with an access token of the user. The claim's own issuer rotates its key.
func TestDistributedClaimsOfManyUsersAreNotPaced(t *testing.T) {
	h, directory := openHouseForBubble(t), openHouseForBubble(t)
	synctest.Test(t, func(t *testing.T) { testDistributedClaims(t, h, directory) })
}

func TestAnIssuerCanSignItsOwnDistributedClaims(t *testing.T) {
	h := openHouseForBubble(t)
	synctest.Test(t, func(t *testing.T) { testDistributedClaims(t, h, h) })
}

func testDistributedClaims(t *testing.T, h, directory *house) {
	key, signer := h.newKey(t, "one", jose.ES256), directory.newKey(t, "first", jose.ES256)
	// One authority for both servers: httptest gives all the same certificate.
	answer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		fmt.Fprint(w, sign(t, signer, map[string]any{"iss": directory.URL, "aud": "leasehold", "exp": time.Now().Add(time.Hour).Unix(), "groups": []string{"of-" + user}}))
	})
	directory.claims.Store(&answer)
	s := issuers(t, configuration(h.URL, h.authority()), nil)
	groups := func(user string) ([]string, error) {
		found, err := s.Authenticate(sign(t, key, claims(h.URL, map[string]any{"sub": user, "groups": nil, "_claim_names": map[string]string{"groups": "directory"},
			"_claim_sources": map[string]any{"directory": map[string]string{"endpoint": directory.URL + "/claims/groups", "access_token": user}}})))
		if err != nil {
			return nil, err
		}
		return found.Groups, nil
	}
	synctest.Wait()
	// The first token starts the discovery of the directory in the background. No time passes, so the first attempt must succeed.
	_, _ = groups("first")
	synctest.Wait()

	for i := range 50 {
		user := fmt.Sprint("user-", i)
		got, err := groups(user)
		require.NoError(t, err)
		assert.Equal(t, []string{"g:of-" + user, "system:authenticated"}, got)
	}

	s.Hurry()
	signer = directory.newKey(t, "second", jose.ES256)
	_, err := groups("last")
	require.NoError(t, err, "the directory's new key is fetched too")
}

func TestCachedKeysCountWhileTheFirstRequestHangs(t *testing.T) {
	h := openHouse(t)
	key, holder, text := h.newKey(t, "one", jose.ES256), openHolder(t), configuration(h.URL, h.authority())
	require.True(t, h.acceptedBy(t, holder.set(text), key))
	defer h.hang()()
	s := holder.set(strings.Replace(text, `"oidc:"`, `"new:"`, 1))
	assert.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, 5*time.Second, 10*time.Millisecond)
}
