package chart

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

func TestHookDeletesOnlyJobsOfEarlierChanges(t *testing.T) {
	const recent, old = 2 * time.Second, time.Hour
	for name, test := range map[string]struct {
		job      string
		replicas int
		age      time.Duration // when the hook's Pod is created; the Job ends 3 s after its own creation
		end      string
		deleted  bool
	}{
		"certificates of an earlier change":       {"leasehold-pki", 3, old, "Complete", true},
		"certificates applied with the hook":      {"leasehold-pki", 3, recent, "Complete", false},
		"a failed restore that is repeated":       {"leasehold-restore", 0, old, "Failed", true},
		"a restore applied with the hook":         {"leasehold-restore", 0, recent, "Complete", false},
		"the nodes start long after a restore":    {"leasehold-restore", 3, old, "Complete", true},
		"the nodes start right after a restore":   {"leasehold-restore", 3, recent, "Complete", true},
		"the nodes were applied during a restore": {"leasehold-restore", 3, old, "", false},
		"a mistaken restore of running nodes":     {"leasehold-restore", 3, old, "Failed", true},
	} {
		t.Run(name, func(t *testing.T) {
			c := check{release: release{name: "leasehold"}, replicas: test.replicas, created: time.Unix(1e9, 0)}
			var found job
			found.Metadata.CreationTimestamp = metav1.NewTime(c.created.Add(-test.age))
			if test.end != "" {
				ended := metav1.NewTime(found.Metadata.CreationTimestamp.Add(3 * time.Second))
				found.Status.Conditions = []metav1.Condition{{Type: test.end, Status: metav1.ConditionTrue, LastTransitionTime: ended}}
			}
			var deleted atomic.Bool
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if deleted.Load() {
					http.NotFound(w, r)
					return
				}
				deleted.Store(r.Method == http.MethodDelete)
				assert.NoError(t, json.NewEncoder(w).Encode(found))
			}))
			defer server.Close()
			var err error
			c.api, err = connect(&rest.Config{Host: server.URL}, 0)
			require.NoError(t, err)

			require.NoError(t, c.deleteJob(t.Context(), test.job, time.Now().Add(time.Minute)))
			assert.Equal(t, test.deleted, deleted.Load())
		})
	}
}
