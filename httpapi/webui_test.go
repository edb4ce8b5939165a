package httpapi

import (
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"

	"github.com/leasehold/leasehold/httpapi/ui"
)

func TestFilesOfThePageNeedNoRightAndCarryThePolicy(t *testing.T) {
	for _, anonymous := range []bool{false, true} {
		d := openDoor(t, func(c *Config) { c.Authenticator = knownTokens(anonymous) })
		for path := range ui.Files() { // the client follows the redirect of /ui
			for _, credentials := range []string{"", "Bearer " + userToken} {
				got := d.do(t, "GET", path, "", "Authorization", credentials)
				require.Equal(t, http.StatusOK, got.StatusCode, path)
				assert.NotEmpty(t, got.body, path)
				assert.NotEmpty(t, got.Header.Get("Content-Type"), path)
				assert.Equal(t, "nosniff", got.Header.Get("X-Content-Type-Options"), path)
				policy := got.Header.Get("Content-Security-Policy")
				assert.Contains(t, policy, "default-src 'none'", path)
				assert.Contains(t, policy, "frame-ancestors 'none'", path)
				assert.NotContains(t, policy, "unsafe", path)
			}
		}
	}
}

func TestOnlyReadingTheFilesOfThePageIsPublic(t *testing.T) {
	d := openDoor(t)
	assert.Equal(t, http.StatusOK, d.do(t, "HEAD", "/ui/", "", "Authorization", "").StatusCode)
	for _, path := range []string{"/ui/none.js", "/ui/../metrics", "/ui/%2e%2e/files.go", "/ui//main.js", "/ui/main.js/", "/uix"} {
		assert.Equal(t, http.StatusUnauthorized, d.do(t, "GET", path, "", "Authorization", "").StatusCode, path)
		assert.Equal(t, http.StatusNotFound, d.do(t, "GET", path, "").StatusCode, path)
	}
	assert.Equal(t, http.StatusUnauthorized, d.do(t, "POST", "/ui/", "", "Authorization", "").StatusCode)
	assert.Equal(t, http.StatusMethodNotAllowed, d.do(t, "POST", "/ui/", "").StatusCode)
}

func TestOnlyBrowsersAreSentFromTheRootToThePage(t *testing.T) {
	d := openDoor(t)
	for _, credentials := range []string{"", "Bearer " + adminToken} {
		got := d.do(t, "GET", "/", "", "Authorization", credentials, "Accept", "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8")
		assert.Equal(t, ui.Path, got.Request.URL.Path)
	}
	for _, accept := range []string{"", "*/*", "application/json, */*", "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"} {
		assert.Equal(t, http.StatusUnauthorized, d.do(t, "GET", "/", "", "Authorization", "", "Accept", accept).StatusCode, accept)
		assert.Contains(t, d.do(t, "GET", "/", "", "Accept", accept).body, `"paths"`, accept)
	}
}

func TestSlowReadersOfThePageTakeNobodysPlace(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.MaxInFlight = 5 })
	for range 5 {
		f := d.speak(t)
		require.NoError(t, f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}))
		require.NoError(t, f.open(1, true, ":method", "GET", ":scheme", "https", ":authority", "door", ":path", "/ui/style.css"))
		f.answerOf(t, 1)
	}
	assert.Equal(t, http.StatusOK, d.do(t, "GET", leasesPath, "").StatusCode)
}

func TestStrangersGetALimitedNumberOfFilesOnOneConnection(t *testing.T) {
	require.Less(t, 2*len(ui.Files()), maxUIFilesPerConn)
	d := openDoor(t)
	served := map[net.Conn]int{}
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { served[got.Conn]++ }})
	for n := 0; len(served) < 2; n++ {
		require.Less(t, n, 100*maxUIFilesPerConn, "the connection is never closed")
		request, err := http.NewRequestWithContext(ctx, "HEAD", d.server.URL+ui.Path, nil)
		require.NoError(t, err)
		response, err := d.client.Do(request)
		require.NoError(t, err)
		response.Body.Close()
	}
	assert.GreaterOrEqual(t, slices.Max(slices.Collect(maps.Values(served))), maxUIFilesPerConn)
}
