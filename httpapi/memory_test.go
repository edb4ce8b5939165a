package httpapi

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAListThatExpandsTooMuchIsRefusedWithASizeOfPage(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.MaxRenderBytes = 20_000 })
	for i := range 5 {
		body := fmt.Sprintf(`{"metadata":{"name":"l%d","annotations":{"a":%q}}}`, i, strings.Repeat("<", 1000))
		require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, body).StatusCode)
	}
	refused := d.do(t, "GET", leasesPath, "")
	assert.Equal(t, http.StatusInternalServerError, refused.StatusCode)
	assert.Contains(t, refused.body, "paginate with limit=3")
	assert.Equal(t, http.StatusOK, d.do(t, "GET", leasesPath+"?limit=3", "").StatusCode)
	assert.Equal(t, http.StatusOK, d.do(t, "GET", leasesPath, "", "Accept", "application/vnd.kubernetes.protobuf").StatusCode)
}

func TestAWatchDoesNotKeepTheStateThatItBeganWith(t *testing.T) {
	node := newOneNode(t)
	d := openDoorAt(t, node)
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
	state := weak.Make(node.State())
	watch := d.follow(t, leasesPath+"?watch=1")
	watch.next()
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"b"}}`).StatusCode)
	watch.next()
	require.Eventually(t, func() bool { runtime.GC(); return state.Value() == nil }, 10*time.Second, 10*time.Millisecond)
}
