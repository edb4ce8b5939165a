package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// docs/develop/timings.md says which timeout a manager's lock has. client-go names it in each request.
func TestManagerReplacesTheTimeoutUnlessItIsGivenALock(t *testing.T) {
	log.SetLogger(logr.Discard())
	timeout := func(choose func(*manager.Options, *rest.Config)) string {
		timeouts := make(chan string, 1)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			select {
			case timeouts <- r.URL.Query().Get("timeout"):
			default:
			}
			w.WriteHeader(http.StatusForbidden)
		}))
		defer server.Close()
		options := manager.Options{LeaderElection: true, LeaderElectionID: "a", LeaderElectionNamespace: "b", RenewDeadline: new(8 * time.Second)}
		options.Metrics.BindAddress = "0"
		choose(&options, &rest.Config{Host: server.URL, Timeout: time.Second})
		m, err := manager.New(&rest.Config{Host: server.URL}, options)
		require.NoError(t, err)
		go m.Start(t.Context())
		return <-timeouts
	}
	assert.Equal(t, "4s", timeout(func(o *manager.Options, c *rest.Config) { o.LeaderElectionConfig = c }))
	assert.Equal(t, "5s", timeout(func(o *manager.Options, c *rest.Config) { o.LeaderElectionResourceLockInterface = newLock(c, "me") }))
}
