package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

// proposing is a node with another Propose.
type proposing struct {
	*oneNode
	propose func(context.Context, fsm.Command) (fsm.Result, error)
}

func (n proposing) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	return n.propose(ctx, command)
}

// openFull returns two doors to one store: the first has no quota, and for the second the store is full.
func openFull(t *testing.T) (free, full *door) {
	free = openDoor(t)
	return free, openDoorAt(t, proposing{free.store, NewQuota(free.store, 1).Propose})
}

func TestRepeatedFinalizersDoNotGrowAFullStore(t *testing.T) {
	free, full := openFull(t)
	require.Equal(t, http.StatusCreated, free.do(t, "POST", leasesPath, `{"metadata":{"name":"a","finalizers":["orphan"]}}`).StatusCode)
	before := free.store.State().Bytes()
	for i := 1; i <= 20; i++ {
		full.do(t, "PATCH", leasesPath+"/a", `{"metadata":{"finalizers":[`+strings.Repeat(`"orphan",`, 200*i)+`"orphan"]}}`, "Content-Type", "application/merge-patch+json")
	}
	assert.Less(t, free.store.State().Bytes()-before, int64(2<<10))
}

func TestAPatchOfAnImpliedNamespaceDoesNotGrowAFullStore(t *testing.T) {
	for _, path := range []string{"", "/status", "/finalize"} {
		free, full := openFull(t)
		require.Equal(t, http.StatusCreated, free.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
		before := free.store.State().Bytes()
		metadata := `"deletionTimestamp":"2026-01-01T00:00:00Z","annotations":{"a":"` + strings.Repeat("x", 10_000) + `"}`
		full.do(t, "PATCH", "/api/v1/namespaces/ns"+path, `{"metadata":{`+metadata+`}}`, "Content-Type", "application/merge-patch+json")
		full.do(t, "PUT", "/api/v1/namespaces/ns"+path, `{"metadata":{"name":"ns",`+metadata+`}}`)
		full.do(t, "POST", "/api/v1/namespaces", `{"metadata":{"name":"other",`+metadata+`}}`)
		assert.Equal(t, before, free.store.State().Bytes(), path)
	}
}

const helmLabels = `"app.kubernetes.io/name":"operator","app.kubernetes.io/instance":"operator","app.kubernetes.io/version":"1.2.3",
	"app.kubernetes.io/component":"controller","app.kubernetes.io/managed-by":"Helm"`

func TestATakeoverByApplyWorksInAFullStore(t *testing.T) {
	free, full := openFull(t)
	apply := func(d *door, holder string, second int) answer {
		return d.do(t, "PATCH", leasesPath+"/a?force=true&fieldManager="+holder, fmt.Sprintf(`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease",
			"metadata":{"name":"a","labels":{`+helmLabels+`}},
			"spec":{"holderIdentity":%q,"leaseDurationSeconds":15,"renewTime":"2026-01-01T00:00:%02d.000000Z"}}`, holder, second),
			"Content-Type", "application/apply-patch+yaml")
	}
	require.Equal(t, http.StatusCreated, apply(free, "operator-0", 0).StatusCode)
	got := apply(full, "operator-1", 20)
	assert.Equal(t, http.StatusOK, got.StatusCode, got.body)
}

func TestLockAndLeadKeepTheirAnnotationsInAFullStore(t *testing.T) {
	for _, annotations := range []string{"", `"meta.helm.sh/release-name":"scheduler"`} {
		free, full := openFull(t)
		require.Equal(t, http.StatusCreated, free.do(t, "POST", leasesPath+"?fieldManager=helm",
			`{"metadata":{"name":"a","labels":{`+helmLabels+`},"annotations":{`+annotations+`}}}`).StatusCode)
		before := free.store.State().Bytes()
		write := func(i int, holder, mark, record string) answer {
			return full.do(t, "PATCH", leasesPath+"/a?fieldManager=leasehold-lock", fmt.Sprintf(`{
				"metadata":{"annotations":{"leasehold/stops-in-time":%s,"leasehold/last-run":%q,"leasehold/once":"2027-01-04"}},
				"spec":{"holderIdentity":%q,"leaseDurationSeconds":15,"leaseTransitions":%d,"acquireTime":%[5]q,"renewTime":%[5]q}}`,
				mark, record, holder, i, fmt.Sprintf("2027-01-04T00:00:%02d.000000Z", i)), "Content-Type", "application/merge-patch+json")
		}
		host := strings.Repeat("h", 63)
		record := `{"host":"` + host + `","started":"2027-01-04T00:00:00.000000Z","finished":"2027-01-04T00:00:00.000000Z","exitStatus":1,"waited":10}`
		for i := range 4 {
			holder := host + "_0c1e7a9b-3d42-4c68-8e17-a0d45f0c1e7a"
			got := write(2*i, holder, strconv.Quote(holder), record)
			require.Equal(t, http.StatusOK, got.StatusCode, got.body)
			got = write(2*i+1, "", "null", record)
			require.Equal(t, http.StatusOK, got.StatusCode, got.body)
		}
		for i := range 30 {
			write(10+i, "", "null", strings.Repeat("x", 100*i))
		}
		assert.Less(t, free.store.State().Bytes()-before, int64(1200))
	}
}

func TestHoldersWithAManagerEachTakeTurnsInAFullStore(t *testing.T) {
	free, full := openFull(t)
	d := free
	for i := range 12 {
		got := d.do(t, "PATCH", fmt.Sprintf("%s/a?force=true&fieldManager=operator-%d", leasesPath, i), fmt.Sprintf(`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease",
			"metadata":{"name":"a"},"spec":{"holderIdentity":"operator-%d","leaseDurationSeconds":15,"renewTime":"2026-01-01T00:00:%02d.000000Z"}}`, i, i),
			"Content-Type", "application/apply-patch+yaml")
		require.Less(t, got.StatusCode, 300, "holder %d: %s", i, got.body)
		d = full
	}
}
