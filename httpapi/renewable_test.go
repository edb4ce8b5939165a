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

func patchByMerge(t *testing.T, d *door, path, body string) answer {
	return d.do(t, "PATCH", path, body, "Content-Type", "application/merge-patch+json")
}

// applyRenewal applies only the renewTime of the Lease a, as a new field manager.
func applyRenewal(t *testing.T, d *door) answer {
	const body = `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a"},"spec":{"renewTime":"2031-01-01T00:00:00.000000Z"}}`
	return d.do(t, "PATCH", leasesPath+"/a?fieldManager=renewer&force=true", body, "Content-Type", "application/apply-patch+yaml")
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
			got := patchByMerge(t, d, leasesPath+"/a", `{"metadata":{"annotations":{"leasehold/stops-in-time":"x","leasehold/last-run":"{}"}}}`)
			assert.Equal(t, http.StatusOK, got.StatusCode, "a takeover by leasehold lock")
			renewByUpdate(t, d)
			got = patchByMerge(t, d, leasesPath+"/a", `{"metadata":{"annotations":{`+repeated(`"leasehold/%d":""`, 20)+`}}}`)
			assert.Equal(t, http.StatusRequestEntityTooLarge, got.StatusCode)
			got = patchByMerge(t, d, leasesPath+"/a", `{"metadata":{"labels":{"more":""}}}`)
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

// ownerOfSize returns a member of metadata: an owner whose name repeats filler.
func ownerOfSize(filler string, size int) string {
	return `"ownerReferences":[{"apiVersion":"v1","kind":"Pod","uid":"1","name":"` + strings.Repeat(filler, size) + `"}]`
}

func leaseOfSize(filler string, size int) string { return leaseWith(ownerOfSize(filler, size)) }

// growToLimit gives an object the largest size that is accepted.
func growToLimit(t *testing.T, d *door, path string, key fsm.Key) {
	const probe = 1 << 20
	require.Equal(t, http.StatusOK, patchByMerge(t, d, path, `{"metadata":{`+ownerOfSize("n", probe)+`}}`).StatusCode)
	largest := probe + decide.MaxObject - decide.Headroom - len(d.store.State().Get(key).Data)
	require.Equal(t, http.StatusOK, patchByMerge(t, d, path, `{"metadata":{`+ownerOfSize("n", largest)+`}}`).StatusCode)
}

func TestAWriteThatGrowsOnlyTheJSONMustLeaveItResendable(t *testing.T) {
	skip.Slow(t)
	const size = 600 << 10 // JSON needs six bytes for each <
	for name, lease := range map[string]func(filler string, size int) string{
		"owner": leaseOfSize,
		"holder": func(filler string, size int) string {
			return `{"metadata":{"name":"a"},"spec":{"holderIdentity":"` + strings.Repeat(filler, size) + `"}}`
		},
	} {
		d := openDoor(t, func(c *Config) { c.Deadline = requestTimeout })
		require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, lease("n", size)).StatusCode)
		for _, growth := range []int{-1000, 0} {
			version := fmt.Sprintf(`"name":"a","resourceVersion":"%d"`, d.store.State().Get(keyOfA).Revision)
			body := strings.Replace(lease("<", size+growth), `"name":"a"`, version, 1)
			assert.Equal(t, http.StatusRequestEntityTooLarge, d.do(t, "PUT", leasesPath+"/a?fieldManager=other", body).StatusCode, "%s %d", name, growth)
		}
		renewByUpdate(t, d)
	}
}

func TestTheLargestLeaseWithoutManagersCanBeRenewedByApply(t *testing.T) {
	skip.Slow(t)
	for _, labels := range []int{300, 3000} { // the entry before-first-apply would take a part of the headroom, or more than all
		d := openDoor(t, func(c *Config) { c.Deadline = requestTimeout })
		require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, leaseWith(`"labels":{`+repeated(`"k%d":"v"`, labels)+`}`)).StatusCode)
		require.Equal(t, http.StatusOK, patchByMerge(t, d, leasesPath+"/a", `{"metadata":{"managedFields":[{}]}}`).StatusCode)
		growToLimit(t, d, leasesPath+"/a", keyOfA)
		got := applyRenewal(t, d)
		require.Equal(t, http.StatusOK, got.StatusCode, "%.300s", got.body)
		assert.True(t, strings.Contains(got.body, `"manager":"renewer"`))
		renewByPatches(t, d)
	}
}

func TestTheLargestNamespaceCanTerminate(t *testing.T) {
	skip.Slow(t)
	const path = "/api/v1/namespaces/big"
	key := fsm.Key{Resource: "namespaces", Namespace: "big", Name: "big"}
	d := openDoor(t, func(c *Config) { c.Deadline = requestTimeout })
	require.Equal(t, http.StatusCreated, d.do(t, "POST", "/api/v1/namespaces", `{"metadata":{"name":"big"}}`).StatusCode)
	growToLimit(t, d, path, key)
	require.Equal(t, http.StatusOK, d.do(t, "DELETE", path, "").StatusCode)
	conditions := repeated(`{"type":"NamespaceDeletionFailure%d","status":"True","reason":"SomeReason","message":"`+strings.Repeat("m", 80)+`"}`, 5)
	got := patchByMerge(t, d, path+"/status", `{"status":{"conditions":[`+conditions+`]}}`)
	assert.Equal(t, http.StatusOK, got.StatusCode, "%.300s", got.body)
	assert.Equal(t, http.StatusOK, d.do(t, "PUT", path+"/finalize", `{"metadata":{"name":"big"},"spec":{}}`).StatusCode)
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
	assert.Equal(t, http.StatusInternalServerError, applyRenewal(t, d).StatusCode, "an apply never drops other managers")
	renewByUpdate(t, d)
	assert.Equal(t, http.StatusOK, applyRenewal(t, d).StatusCode, "the update has dropped them")

	require.NoError(t, storeWith("<", maxBody/5)) // JSON needs six bytes for each
	renewByPatches(t, d)
	shrink := `{"metadata":{` + ownerOfSize("<", maxBody/5-1000) + `}}`
	assert.Equal(t, http.StatusOK, d.do(t, "PATCH", leasesPath+"/a", shrink, "Content-Type", "application/strategic-merge-patch+json").StatusCode)
}
