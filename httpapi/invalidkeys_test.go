package httpapi

import (
	"encoding/json"
	"net/http"
	"net/url"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
)

// The etcd port of earlier releases accepted such keys.
func TestStoredKeysWithInvalidUTF8BreakNothing(t *testing.T) {
	d := openDoor(t)
	keys := []fsm.Key{{Namespace: "bad\xfe", Name: "a"}, {Namespace: "bad\xff", Name: "a"}, {Namespace: "ns", Name: "\x80"}, {Namespace: "ns", Name: "\xff"}}
	for _, key := range keys {
		key.Resource = "leases"
		data, err := (&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, UID: "uid"}}).Marshal()
		require.NoError(t, err)
		_, err = d.store.Propose(t.Context(), fsm.Command{Op: fsm.OpCreate, Key: key, UID: "uid", Object: data})
		require.NoError(t, err)
	}
	assert.Equal(t, []string{`leasehold_leases{namespace="(others)"} 2`, `leasehold_leases{namespace="ns"} 2`}, metricsOf(t, d, "leasehold_leases{"))

	const all = "/apis/coordination.k8s.io/v1/leases"
	for _, path := range []string{all, leasesPath, "/api/v1/namespaces"} {
		for _, accept := range []string{asJSON, "application/yaml", "application/json;as=Table;v=v1;g=meta.k8s.io"} {
			got := d.do(t, "GET", path, "", "Accept", accept)
			assert.Equal(t, http.StatusOK, got.StatusCode, "%s as %s: %s", path, accept, got.body)
			assert.True(t, utf8.ValidString(got.body), "%s as %s", path, accept)
		}
		var whole metav1.List
		require.NoError(t, json.Unmarshal([]byte(d.do(t, "GET", path, "").body), &whole))
		token := ""
		for i := range whole.Items {
			var page metav1.List
			require.NoError(t, json.Unmarshal([]byte(d.do(t, "GET", path+"?limit=1&continue="+token, "").body), &page))
			require.Len(t, page.Items, 1)
			token = page.Continue
			require.Equal(t, i == len(whole.Items)-1, token == "", "page %d of %s", i, path)
		}
	}

	for _, key := range keys {
		path := "/apis/coordination.k8s.io/v1/namespaces/" + url.PathEscape(key.Namespace) + "/leases/" + url.PathEscape(key.Name)
		assert.Equal(t, http.StatusOK, d.do(t, "GET", path, "").StatusCode, path)
		assert.Equal(t, http.StatusOK, d.do(t, "DELETE", path, "").StatusCode, path)
	}
	assert.Zero(t, d.store.State().Count("leases", "", ""))
}
