package httpapi

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	jobPath      = leasesPath + "/job"
	noMark       = `"metadata":{"annotations":null}`
	evictionBody = `{"spec":{"holderIdentity":"evicted"}}`
)

// heldLease is a Lease of an hour, as leasehold lock writes it.
type heldLease struct {
	*door
	t       *testing.T
	renewed time.Time
}

// holdLease replaces the Lease with one that was renewed at a time from now, and applies a merge patch to it beforehand.
func holdLease(t *testing.T, d *door, fromNow time.Duration, change string) heldLease {
	h := heldLease{d, t, time.Now().Add(fromNow)}
	d.do(t, "DELETE", jobPath+"?gracePeriodSeconds=0", "")
	body := h.merged(fmt.Sprintf(`{"metadata":{"name":"job","annotations":{"leasehold/stops-in-time":"host1"}},
		"spec":{"holderIdentity":"host1","leaseDurationSeconds":3600,"leaseTransitions":3,"acquireTime":%s,"renewTime":%s}}`, h.at(-time.Hour), h.at(0)), change)
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, body).StatusCode)
	return h
}

// at returns a time after the renewal, as JSON.
func (h heldLease) at(after time.Duration) string {
	return `"` + h.renewed.Add(after).UTC().Format(metav1.RFC3339Micro) + `"`
}

func (h heldLease) merged(body, change string) string {
	merged, err := jsonpatch.MergePatch([]byte(body), []byte(change))
	require.NoError(h.t, err)
	return string(merged)
}

// change sends a merge patch, or the whole changed Lease.
func (h heldLease) change(method, change string) answer {
	if method == "PATCH" {
		return h.do(h.t, method, jobPath, change, "Content-Type", "application/merge-patch+json")
	}
	return h.do(h.t, method, jobPath, h.merged(h.do(h.t, "GET", jobPath, "").body, change))
}

func TestALiveHoldersLeaseIsNeitherFreedNorShortened(t *testing.T) {
	d := openDoor(t)
	h := holdLease(t, d, 0, "{}")
	earlier, later := h.at(-time.Minute), h.at(time.Second)
	for _, c := range []struct {
		name, change   string
		patch, replace bool // whether it is allowed
	}{
		{"a label", `{"metadata":{"labels":{"a":"b"}}}`, true, true},
		{"a longer duration", `{"spec":{"leaseDurationSeconds":7200}}`, true, true},
		{"the eviction", evictionBody, true, true},
		{"a renewal", `{"spec":{"renewTime":` + later + `}}`, true, true},

		{"a renewal after the clock was set back", `{"spec":{"renewTime":` + earlier + `}}`, false, true},
		{"a renewal with the holder's own duration", `{"spec":{"leaseDurationSeconds":15,"renewTime":` + later + `}}`, false, true},
		{"a release", `{` + noMark + `,"spec":{"holderIdentity":"","renewTime":` + later + `}}`, false, true},
		{"a takeover by a host whose clock is behind", `{"metadata":{"annotations":{"leasehold/stops-in-time":"host2"}},
			"spec":{"holderIdentity":"host2","leaseTransitions":4,"acquireTime":` + earlier + `,"renewTime":` + earlier + `}}`, false, true},
		{"a takeover by client-go", `{"spec":{"holderIdentity":"other","leaseTransitions":4,"acquireTime":` + later + `,"renewTime":` + later + `}}`, false, true},

		{"a placeholder that would end the protection", `{"spec":{"holderIdentity":"admin"}}`, false, false},
		{"the release of another term", `{` + noMark + `,"spec":{"holderIdentity":"","acquireTime":` + later + `,"renewTime":` + later + `}}`, false, false},
		{"no holder", `{"spec":{"holderIdentity":null}}`, false, false},
		{"no holder and no mark", `{` + noMark + `,"spec":{"holderIdentity":null}}`, false, false},
		{"no mark", `{` + noMark + `}`, false, false},
		{"an empty manifest", `{` + noMark + `,"spec":null}`, false, false},
		{"a shorter duration", `{"spec":{"leaseDurationSeconds":3599}}`, false, false},
		{"no duration", `{"spec":{"leaseDurationSeconds":null}}`, false, false},
		{"no times", `{"spec":{"renewTime":null,"acquireTime":null}}`, false, false},
		{"a short placeholder", `{"spec":{"holderIdentity":"evicted","leaseDurationSeconds":1,"renewTime":` + later + `}}`, false, false},
		{"the late release of client-go", `{"spec":{"holderIdentity":"","leaseDurationSeconds":1,"acquireTime":` + later + `,"renewTime":` + later + `}}`, false, false},
		{"the copy of an earlier release", `{` + noMark + `,"spec":{"holderIdentity":"","leaseTransitions":0,"renewTime":` + earlier + `}}`, false, false},
		{"the copy of an earlier term", `{"metadata":{"annotations":{"leasehold/stops-in-time":"host2"}},
			"spec":{"holderIdentity":"host2","leaseTransitions":2,"renewTime":` + earlier + `}}`, false, false},
	} {
		for method, allowed := range map[string]bool{"PATCH": c.patch, "PUT": c.replace} {
			got := holdLease(t, d, 0, fmt.Sprintf(`{"spec":{"acquireTime":%s,"renewTime":%s}}`, h.at(-time.Hour), h.at(0))).change(method, c.change)
			if allowed {
				assert.Equal(t, http.StatusOK, got.StatusCode, "%s %s: %s", method, c.name, got.body)
			} else {
				assert.Equal(t, http.StatusUnprocessableEntity, got.StatusCode, "%s %s", method, c.name)
				assert.Regexp(t, `host1.*evicted.*--force`, got.body, "%s %s", method, c.name)
			}
		}
	}
}

func TestALiveHoldersLeaseIsDeletedOnlyByForce(t *testing.T) {
	d := openDoor(t)
	h := holdLease(t, d, 0, "{}")
	for _, path := range []string{jobPath, jobPath + "?gracePeriodSeconds=1", jobPath + "?dryRun=All", leasesPath} {
		got := d.do(t, "DELETE", path, "")
		assert.Equal(t, http.StatusConflict, got.StatusCode, path)
		assert.Regexp(t, `host1.*evicted.*--force`, got.body, path)
	}
	require.Equal(t, http.StatusOK, h.change("PATCH", evictionBody).StatusCode)
	assert.Regexp(t, `host1.*has been evicted.*ends at 2.*--force`, d.do(t, "DELETE", jobPath, "").body)
	assert.Equal(t, http.StatusOK, d.do(t, "DELETE", jobPath, `{"gracePeriodSeconds":0}`).StatusCode)
}

func TestOtherLeasesAreNotProtected(t *testing.T) {
	d := openDoor(t)
	for name, c := range map[string]struct {
		renewed time.Duration
		change  string
	}{
		"of another elector":            {0, `{` + noMark + `}`},
		"taken over by another elector": {0, `{"spec":{"holderIdentity":"client-go"}}`},
		"expired":                       {-61 * time.Minute, "{}"},
		"renewed by a wrong clock":      {61 * time.Minute, "{}"},
		"without a duration":            {0, `{"spec":{"leaseDurationSeconds":null}}`},
	} {
		assert.Equal(t, http.StatusOK, holdLease(t, d, c.renewed, c.change).change("PATCH", `{"spec":{"holderIdentity":null}}`).StatusCode, name)
		holdLease(t, d, c.renewed, c.change)
		assert.Equal(t, http.StatusOK, d.do(t, "DELETE", jobPath, "").StatusCode, name)
	}
}

func TestKubernetesEmptiesANamespaceThatHasALiveHolder(t *testing.T) {
	d := openJoinedDoor(t)
	holdLease(t, d, 0, "{}")
	assert.Equal(t, http.StatusConflict, d.do(t, "DELETE", jobPath, "", "Via", "proxy").StatusCode)
	assert.Equal(t, http.StatusOK, d.do(t, "DELETE", leasesPath, "", "Via", "proxy").StatusCode)
	assert.Equal(t, http.StatusNotFound, d.do(t, "GET", jobPath, "").StatusCode)
}
