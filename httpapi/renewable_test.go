package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
)

var keyOfA = fsm.Key{Resource: "leases", Namespace: "ns", Name: "a"}

// repeated joins n copies of a format, each with its index.
func repeated(format string, n int) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(parts, ",")
}

// leaseWith returns the Lease a with further members of its metadata.
func leaseWith(metadata string) string {
	return `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a",` + metadata + `},"spec":{"holderIdentity":"x"}}`
}

// renewByPatches renews the Lease a with each type of patch. Each has another field manager, and writes more than the one before.
func renewByPatches(t *testing.T, d *door) {
	t.Helper()
	for i, contentType := range []string{"merge-patch+json", "strategic-merge-patch+json", "json-patch+json", "apply-patch+yaml", "apply-patch+yaml"} {
		spec := fmt.Sprintf(`{"holderIdentity":%q,"renewTime":"2030-01-01T00:00:0%d.123456Z","leaseDurationSeconds":1000}`, strings.Repeat("h", 5+i), i)
		body, query := `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a"},"spec":`+spec+`}`, fmt.Sprint("?fieldManager=other", i)
		switch contentType {
		case "json-patch+json":
			body = `[{"op":"replace","path":"/spec","value":` + spec + `}]`
		case "apply-patch+yaml":
			query += "&force=true"
		}
		got := d.do(t, "PATCH", leasesPath+"/a"+query, body, "Content-Type", "application/"+contentType)
		require.Equal(t, http.StatusOK, got.StatusCode, "%s: %.300s", contentType, got.body)
	}
}

// renewByUpdate sends the Lease a back as it is read, with a new time.
func renewByUpdate(t *testing.T, d *door) {
	t.Helper()
	var lease coordinationv1.Lease
	require.NoError(t, json.Unmarshal([]byte(d.do(t, "GET", leasesPath+"/a", "").body), &lease))
	lease.Spec.AcquireTime = new(metav1.NowMicro())
	body, err := json.Marshal(&lease)
	require.NoError(t, err)
	got := d.do(t, "PUT", leasesPath+"/a?fieldManager=updater", string(body))
	require.Equal(t, http.StatusOK, got.StatusCode, "%.300s", got.body)
}

const (
	ownerFormat   = `{"apiVersion":"v1","kind":"Pod","name":"p","uid":"%d"}`
	managerFormat = `{"manager":"m%d","operation":"Apply","apiVersion":"coordination.k8s.io/v1","fieldsType":"FieldsV1","fieldsV1":{"f:spec":{"f:strategy":{}}}}`
)

func TestALeaseWithTheMostEntriesCanBeRenewed(t *testing.T) {
	skip.Slow(t)
	const most = fieldmanager.MaxEntries
	for name, metadata := range map[string]string{
		"labels":     `"labels":{` + repeated(`"k%d":"v"`, most) + `}`,
		"finalizers": `"finalizers":[` + repeated(`"example.com/%d"`, most) + `]`,
		"owners":     `"ownerReferences":[` + repeated(ownerFormat, most) + `]`,
		"managers":   `"annotations":{` + repeated(`"k%d":"v"`, most-200) + `},"managedFields":[` + repeated(managerFormat, 200) + `]`,
	} {
		t.Run(name, func(t *testing.T) {
			d := openDoor(t, func(c *Config) { c.Deadline = requestTimeout })
			require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, leaseWith(metadata)).StatusCode)
			renewByUpdate(t, d)
			renewByPatches(t, d)
			renewByUpdate(t, d)
			got := d.do(t, "PATCH", leasesPath+"/a", `{"metadata":{"labels":{"more":""}}}`, "Content-Type", "application/merge-patch+json")
			assert.Equal(t, http.StatusRequestEntityTooLarge, got.StatusCode)
		})
	}
}

func TestApplyAndStrategicPatchesCountEachOwnerOnce(t *testing.T) {
	skip.Slow(t)
	d := openDoor(t, func(c *Config) { c.Deadline = requestTimeout })
	owners := `"ownerReferences":[` + repeated(ownerFormat, 1100) + `]`
	body := leaseWith(owners + `,"labels":{` + repeated(`"k%d":"v"`, fieldmanager.MaxEntries-1100) + `}`)
	assert.Equal(t, http.StatusCreated, d.do(t, "PATCH", leasesPath+"/a?fieldManager=m", body, "Content-Type", "application/apply-patch+yaml").StatusCode)
	assert.Equal(t, http.StatusOK, d.do(t, "PATCH", leasesPath+"/a?fieldManager=n", body, "Content-Type", "application/apply-patch+yaml").StatusCode)
	ordered := strings.Replace(body, owners, owners+`,"$setElementOrder/ownerReferences":[`+repeated(`{"uid":"%d"}`, 1100)+`]`, 1)
	assert.Equal(t, http.StatusOK, d.do(t, "PATCH", leasesPath+"/a", ordered, "Content-Type", "application/strategic-merge-patch+json").StatusCode)
}

// leaseOfSize returns a Lease whose owner's name repeats filler.
func leaseOfSize(filler string, size int) string {
	return leaseWith(`"ownerReferences":[{"apiVersion":"v1","kind":"Pod","uid":"1","name":"` + strings.Repeat(filler, size) + `"}]`)
}

func TestTheLargestAcceptedLeaseCanBeRenewed(t *testing.T) {
	skip.Slow(t)
	const probe = 1 << 20
	d := openDoor(t, func(c *Config) { c.Deadline = requestTimeout })
	assert.Equal(t, http.StatusRequestEntityTooLarge, d.do(t, "POST", leasesPath, leaseOfSize("<", probe)).StatusCode, "too large to send back as JSON")
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, leaseOfSize("n", probe)).StatusCode)
	largest := probe + decide.MaxObject - decide.Headroom - len(d.store.State().Get(keyOfA).Data)
	require.Equal(t, http.StatusOK, d.do(t, "DELETE", leasesPath+"/a", "").StatusCode)

	require.Equal(t, http.StatusInternalServerError, d.do(t, "POST", leasesPath, leaseOfSize("n", largest+1)).StatusCode)
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, leaseOfSize("n", largest)).StatusCode)
	renewByUpdate(t, d)
	renewByPatches(t, d)
	assert.Contains(t, d.do(t, "GET", leasesPath+"/a", "").body, "managedFields")
}

// Earlier releases and the etcd port leave no headroom.
func TestALeaseThatWasStoredWithoutHeadroomCanBeRenewed(t *testing.T) {
	skip.Slow(t)
	d := openDoor(t, func(c *Config) { c.Deadline = requestTimeout })
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, leaseOfSize("n", 1)).StatusCode)
	var lease coordinationv1.Lease
	require.NoError(t, lease.Unmarshal(d.store.State().Get(keyOfA).Data))
	storeWith := func(filler string, size int) error {
		lease.OwnerReferences[0].Name = strings.Repeat(filler, size-1000)
		lease.OwnerReferences[0].Name += strings.Repeat(filler, size-lease.Size())
		data, err := lease.Marshal()
		require.NoError(t, err)
		present := fsm.Expect{Revision: d.store.State().Get(keyOfA).Revision}
		_, err = store.Once(t.Context(), d.store, fsm.Command{Op: fsm.OpUpdate, Key: keyOfA, Expect: present, Object: data})
		return err
	}

	require.ErrorIs(t, storeWith("n", decide.MaxObject+1), cluster.ErrTooLarge)
	require.NoError(t, storeWith("n", decide.MaxObject))
	renewByUpdate(t, d)
	renewByPatches(t, d)

	require.NoError(t, storeWith("<", maxBody/5)) // JSON needs six bytes for each
	renewByPatches(t, d)
}
