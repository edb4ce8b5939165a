//go:build go1.25

package leaselock

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAReloadKeepsCredentialsThatHaveAPermissionInUse(t *testing.T) {
	for name, c := range map[string]struct {
		elector  bool
		old, new string // the methods that each user is allowed after the first request
		want     string
	}{
		"the same permissions":             {true, "GET PUT", "GET PUT", "new"},
		"none":                             {false, "GET PUT", "", "alice"},
		"a standby that could not update":  {true, "GET PUT", "GET", "alice"},
		"a reader that needs no update":    {false, "GET PUT", "GET", "new"},
		"the old ones have lost it too":    {true, "GET", "GET", "new"},
		"the old ones have lost all of it": {true, "", "GET", "new"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t).connect()
			ctx := t.Context()
			if c.elector {
				ctx = context.WithValue(ctx, leadKey{}, new(time.Duration))
			}
			_, err := s.client.Get().Namespace("ns").Resource("leases").Name("lock").DoRaw(ctx)
			require.NoError(t, err)
			authorize := func(w http.ResponseWriter, r *http.Request) {
				user := r.TLS.PeerCertificates[0].Subject.CommonName
				if strings.HasSuffix(r.URL.Path, "/lock") && !strings.Contains(map[string]string{"alice": c.old, "new": c.new}[user], r.Method) {
					w.WriteHeader(http.StatusForbidden)
				}
				assert.Zero(t, r.ContentLength, "a probe could change something")
				fmt.Fprint(w, user)
			}
			s.a.serve(authorize)
			s.b.serve(authorize)
			s.issue("new")
			s.reload()
			assert.Equal(t, c.want, s.must("GET"))
		})
	}
}
