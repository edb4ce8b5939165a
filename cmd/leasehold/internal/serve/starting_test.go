package serve

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

func TestNodeThatIsStillOpeningIsAliveAndNotReady(t *testing.T) {
	tokens, _, err := auth.ReadTokens([]byte("secret,admin,,system:masters\nother,user,"))
	require.NoError(t, err)
	d := startupHandler{access: &accessControl{authenticator: &expiryAuthenticator{Authenticator: auth.New(tokens, true)}, localRBAC: rbac.NewCurrent(rbac.Shipped())}}
	askAs := func(token, path string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
		r.Header.Set("Authorization", token)
		d.ServeHTTP(w, r)
		return w
	}
	ask := func(path string) *httptest.ResponseRecorder { return askAs("", path) }
	assert.Equal(t, http.StatusOK, ask("/livez").Code)
	for _, path := range []string{"/readyz", "/apis/coordination.k8s.io/v1/leases"} {
		answer := ask(path)
		assert.Equal(t, http.StatusServiceUnavailable, answer.Code, path)
		assert.Equal(t, "1", answer.Header().Get("Retry-After"), path)
		assert.Contains(t, answer.Body.String(), "not ready", path)
	}
	d.setDiskError(errors.New("no space left on device"))
	assert.Contains(t, askAs("Bearer secret", admin.StatusPath).Body.String(), "disk accepts writes: no space left on device")
	for _, token := range []string{"", "Bearer wrong", "Bearer other"} {
		assert.Equal(t, "not ready: waiting until the disk accepts writes\n", askAs(token, "/readyz").Body.String(), "the fault may name paths")
	}
	d.setDiskError(nil)
	assert.NotContains(t, ask("/readyz").Body.String(), "disk")

	d.setAPIHandler(http.NotFoundHandler())
	assert.Equal(t, http.StatusNotFound, ask("/readyz").Code)
}
