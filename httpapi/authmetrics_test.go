package httpapi

import (
	"errors"
	"net/http"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

func TestWhetherSendersAreKnownAndMayIsCounted(t *testing.T) {
	d := openDoor(t)
	for range 2 {
		assert.Equal(t, http.StatusUnauthorized, d.do(t, http.MethodGet, leasesPath, "", "Authorization", "Bearer wrong").StatusCode)
	}
	for range 3 {
		assert.Equal(t, http.StatusUnauthorized, d.do(t, http.MethodGet, leasesPath, "", "Authorization", "").StatusCode)
	}
	assert.Equal(t, http.StatusOK, d.do(t, http.MethodGet, "/livez", "", "Authorization", "").StatusCode)
	assert.Equal(t, []string{
		`authentication_attempts{result="error"} 2`, `authentication_attempts{result="failure"} 3`,
		`authentication_attempts{result="revoked"} 0`, `authentication_attempts{result="success"} 2`,
	}, metricsOf(t, d, "authentication_attempts{"), "the one that asks is known, and the one that looks at the health let in")
	assert.Equal(t, []string{
		`authentication_duration_seconds_count{result="error"} 2`, `authentication_duration_seconds_count{result="failure"} 3`,
		`authentication_duration_seconds_count{result="revoked"} 0`, `authentication_duration_seconds_count{result="success"} 3`,
	}, metricsOf(t, d, "authentication_duration_seconds_count{"))

	assert.Equal(t, http.StatusForbidden, d.do(t, http.MethodGet, leasesPath, "", "Authorization", "Bearer "+userToken).StatusCode)
	assert.Equal(t, []string{`authorization_attempts_total{result="allowed"} 4`, `authorization_attempts_total{result="no-opinion"} 1`},
		metricsOf(t, d, "authorization_attempts_total{"), "who is unknown is not asked about")
	assert.Equal(t, []string{`authorization_duration_seconds_count{result="allowed"} 5`, `authorization_duration_seconds_count{result="no-opinion"} 1`},
		metricsOf(t, d, "authorization_duration_seconds_count{"))
}

// dismissive is an issuer whose error may appear only in the log.
type dismissive struct{}

func (dismissive) Authenticate(string) (*auth.User, error) {
	return nil, errors.New("the audience is another")
}

func TestWhyCredentialsAreNotTakenIsToldToTheLogAtDebug(t *testing.T) {
	for level, told := range map[hclog.Level]bool{hclog.Debug: true, hclog.Info: false} {
		var log paper
		known := auth.New(nil, false)
		known.SetIssuers(dismissive{})
		d := openDoor(t, func(c *Config) {
			c.Authenticator = known
			c.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: level})
		})
		got := d.do(t, http.MethodGet, leasesPath, "", "Authorization", "Bearer some.long-token.of-theirs")
		require.Equal(t, http.StatusUnauthorized, got.StatusCode)
		assert.NotContains(t, got.body, "audience")
		if told {
			assert.Contains(t, log.String(), "the audience is another")
		} else {
			assert.Empty(t, log.String())
		}
		assert.NotContains(t, log.String(), "long-token")
	}
}
