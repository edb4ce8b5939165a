package httpapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/media"
)

const eventsPath = "/api/v1/namespaces/default/events"

func eventJSON(name, message string) string {
	return fmt.Sprintf(`{"metadata":{"name":%q},"involvedObject":{"kind":"Lease"},"message":%q}`, name, message)
}

func TestNewEventsWaitWhileTheLimitIsReached(t *testing.T) {
	d := openDoor(t)
	for i := range event.MaxCount - 1 {
		_, err := d.store.Propose(t.Context(), fsm.Command{Op: fsm.OpCreate, Key: fsm.Key{Resource: event.Resource, Namespace: "flood", Name: strconv.Itoa(i)}})
		require.NoError(t, err)
	}
	require.Equal(t, http.StatusCreated, d.do(t, http.MethodPost, eventsPath, eventJSON("last", "")).StatusCode)

	refused := d.do(t, http.MethodPost, eventsPath, eventJSON("more", ""))
	assert.Equal(t, http.StatusTooManyRequests, refused.StatusCode)
	assert.Equal(t, "1", refused.Header.Get("Retry-After"))
	assert.Equal(t, http.StatusTooManyRequests, d.do(t, http.MethodPut, eventsPath+"/more", eventJSON("more", "")).StatusCode)
	assert.Equal(t, http.StatusOK, d.do(t, http.MethodPut, eventsPath+"/last", eventJSON("last", "again")).StatusCode)
	assert.Equal(t, http.StatusCreated, d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)

	require.Equal(t, http.StatusOK, d.do(t, http.MethodDelete, eventsPath+"/last", "").StatusCode)
	assert.Equal(t, http.StatusCreated, d.do(t, http.MethodPost, eventsPath, eventJSON("more", "")).StatusCode)
}

func TestEventsThatAreTooLargeOrUnreadableAreRejected(t *testing.T) {
	d := openDoor(t)
	require.Equal(t, http.StatusCreated, d.do(t, http.MethodPost, eventsPath, eventJSON("a", "")).StatusCode)
	before := d.store.State().Revision()
	large, late := strings.Repeat("x", event.MaxBytes), time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)
	for fault, spoil := range map[string]func(*corev1.Event){
		"stores at most 8192":     func(e *corev1.Event) { e.Annotations = map[string]string{"a": large} },
		"must be UTF-8":           func(e *corev1.Event) { e.Name = "\xff\xff" },
		"lastTimestamp":           func(e *corev1.Event) { e.LastTimestamp.Time = late },
		"series.lastObservedTime": func(e *corev1.Event) { e.Series = &corev1.EventSeries{LastObservedTime: metav1.NewMicroTime(late)} },
	} {
		e := &corev1.Event{ObjectMeta: metav1.ObjectMeta{Name: "b"}, InvolvedObject: corev1.ObjectReference{Kind: "Lease"}}
		spoil(e)
		data, err := e.Marshal()
		require.NoError(t, err)
		got := d.do(t, http.MethodPost, eventsPath, string(media.AppendEnveloped(nil, "v1", "Event", data)), "Content-Type", "application/vnd.kubernetes.protobuf")
		assert.Equal(t, http.StatusUnprocessableEntity, got.StatusCode, fault)
		assert.Contains(t, got.body, fault)
	}
	assert.Contains(t, d.do(t, http.MethodPut, eventsPath+"/a", eventJSON("a", large)).body, "stores at most 8192")
	assert.Equal(t, before, d.store.State().Revision())
}

func TestEventsHaveTheSameContentInCBOR(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.CBOR = true })
	require.Equal(t, http.StatusCreated, d.do(t, http.MethodPost, eventsPath, eventJSON("a", "became leader")).StatusCode)
	for _, path := range []string{eventsPath, eventsPath + "/a", "/apis/events.k8s.io/v1/events"} {
		var tree map[string]any
		require.NoError(t, media.UnmarshalCBOR([]byte(d.do(t, http.MethodGet, path, "", "Accept", "application/cbor").body), &tree))
		assert.JSONEq(t, d.do(t, http.MethodGet, path, "").body, valueAt(tree, nil))
	}
}
