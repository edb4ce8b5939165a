package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

func createExpanding(t *testing.T, d *door) {
	for i := range 5 {
		body := fmt.Sprintf(`{"metadata":{"name":"l%d","annotations":{"a":%q}}}`, i, strings.Repeat("<", 1000))
		require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, body).StatusCode)
	}
}

// An informer lists with resourceVersion=0 and limit=500, and repeats that after an error.
func TestAListWithALimitGetsAShorterPageInsteadOfARefusal(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.MaxRenderBytes = 20_000 })
	createExpanding(t, d)
	for _, query := range []string{"?resourceVersion=0&limit=3", "?resourceVersion=0&limit=500", "?limit=500"} {
		got := d.do(t, "GET", leasesPath+query, "")
		if assert.Equal(t, http.StatusOK, got.StatusCode, "%s: %s", query, got.body) {
			_, token, _ := strings.Cut(got.body, `"continue":"`)
			token, _, _ = strings.Cut(token, `"`)
			rest := d.do(t, "GET", leasesPath+"?limit=500&continue="+token, "")
			assert.Equal(t, 5, strings.Count(got.body+rest.body, `"name":"l`), query)
		}
	}
}

func TestACollectionThatIsTooLargeToShowIsNotDeleted(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.MaxRenderBytes = 20_000 })
	createExpanding(t, d)
	got := d.do(t, "DELETE", leasesPath, "")
	require.Contains(t, got.body, "paginate with limit=3")
	assert.Equal(t, 5, d.store.State().Count("leases", "ns", ""))
}

func TestAHalfDeletedCollectionIsNotAnsweredAsIfNothingWasDone(t *testing.T) {
	for _, refusal := range []error{cluster.ErrUnavailable, cluster.ErrOverloaded, cluster.ErrClosed} {
		free := openDoor(t)
		createExpanding(t, free)
		var proposals atomic.Int64
		d := openDoorAt(t, proposing{free.store, func(ctx context.Context, command fsm.Command) (fsm.Result, error) {
			if proposals.Add(1) > 2 {
				return fsm.Result{}, refusal
			}
			return free.store.Propose(ctx, command)
		}})
		got := d.do(t, "DELETE", leasesPath, "")
		require.Equal(t, 3, free.store.State().Count("leases", "ns", ""))
		assert.Equal(t, http.StatusGatewayTimeout, got.StatusCode, got.body)
	}
}
