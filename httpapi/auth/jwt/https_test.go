package jwt_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

func TestKeysThatArriveWithoutTLSAreNotUsed(t *testing.T) {
	for _, redirect := range []bool{false, true} {
		h := newHouse(t)
		key := h.newKey(t, "a", jose.ES256)
		plain := httptest.NewServer(h.Config.Handler)
		defer plain.Close()
		h.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/keys":
				http.Redirect(w, r, plain.URL+"/keys", http.StatusFound)
			case redirect:
				fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, h.URL, h.URL+"/keys")
			default:
				fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, h.URL, plain.URL+"/keys")
			}
		})
		h.StartTLS()
		config, err := jwt.Parse([]byte(configuration(h.URL, h.authority())), nil)
		require.NoError(t, err)
		var holder jwt.Holder
		defer holder.Close()
		issuers, err := holder.Set(config)
		require.NoError(t, err)

		user, _ := issuers.Authenticate(sign(t, key, claims(h.URL, nil)))
		assert.Nil(t, user)
		assert.ErrorContains(t, holder.FetchErrors()[h.URL], "must be fetched over HTTPS")
	}
}
