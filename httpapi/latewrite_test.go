package httpapi

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// distantNode needs roundTrip for a barrier or a proposal, and returns the errors of a real node if the context expires before.
type distantNode struct {
	*oneNode
	roundTrip time.Duration
	work      time.Duration // delays the next call of Ready, which the node makes before it processes a write
}

func (n *distantNode) inTime(ctx context.Context) bool {
	select {
	case <-time.After(n.roundTrip):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (n *distantNode) Ready() error {
	time.Sleep(n.work)
	n.work = 0
	return nil
}

func (n *distantNode) Barrier(ctx context.Context) error {
	if !n.inTime(ctx) {
		return cluster.ErrUnavailable
	}
	return nil
}

func (n *distantNode) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	if ctx.Err() != nil {
		return fsm.Result{}, cluster.ErrOverloaded
	}
	result, err := n.oneNode.Propose(ctx, command)
	if !n.inTime(ctx) {
		return fsm.Result{}, cluster.ErrUnknownOutcome
	}
	return result, err
}

// delayedBody waits before its first byte.
type delayedBody struct {
	io.Reader
	delay time.Duration
}

func (b *delayedBody) Read(p []byte) (int, error) {
	time.Sleep(b.delay)
	b.delay = 0
	return b.Reader.Read(p)
}

func TestALateWriteNamesItsCauseAndOutcome(t *testing.T) {
	const (
		almost     = DefaultDeadline - time.Millisecond
		tight      = DefaultDeadline - 60*time.Millisecond // leaves less than a round trip
		late       = 4 * time.Second
		notApplied = "the change was not applied: "
		unknown    = "the change may or may not have been applied: "
		body       = "receiving the request body"
		processing = "processing the request on this node"
		change     = `{"spec":{"holderIdentity":"y"}}`
	)
	for name, c := range map[string]struct {
		method, path, body   string
		upload, work, outage time.Duration
		code                 int
		message              string
	}{
		"late create":              {"POST", "", leaseNamed("b"), late, 0, 0, 504, notApplied + body + " took 4s"},
		"late update":              {"PUT", "/b", leaseNamed("b"), late, 0, 0, 504, notApplied + body},
		"late patch":               {"PATCH", "/a", change, late, 0, 0, 504, notApplied + body},
		"late delete":              {"DELETE", "/a", "{}", late, 0, 0, 504, notApplied + body},
		"late deletecollection":    {"DELETE", "", "{}", collectionDeadline + late, 0, 0, 504, notApplied + body},
		"create with 1 ms":         {"POST", "", leaseNamed("b"), almost, 0, 0, 504, notApplied + body},
		"patch with 1 ms":          {"PATCH", "/a", change, almost, 0, 0, 504, notApplied + body},
		"create with 60 ms":        {"POST", "", leaseNamed("b"), tight, 0, 0, 504, unknown + body},
		"patch with 60 ms":         {"PATCH", "/a", change, tight, 0, 0, 504, unknown + body},
		"empty patch with 60 ms":   {"PATCH", "/a", "{}", tight, 0, 0, 504, notApplied + body},
		"dry run with 60 ms":       {"POST", "?dryRun=All", leaseNamed("b"), tight, 0, 0, 504, notApplied + body},
		"slow create":              {"POST", "", leaseNamed("b"), 0, late, 0, 503, notApplied + processing},
		"slow patch":               {"PATCH", "/a", change, time.Second, late, 0, 503, notApplied + processing},
		"slow patch with 60 ms":    {"PATCH", "/a", change, 0, tight, 0, 504, unknown + processing},
		"slow but in time":         {"PATCH", "/a", change, 2 * time.Second, 0, 0, 200, ""},
		"empty patch, no quorum":   {"PATCH", "/a", "{}", time.Second, 0, time.Hour, 503, "no quorum"},
		"dry run, no quorum":       {"POST", "?dryRun=All", leaseNamed("b"), time.Second, 0, time.Hour, 503, "no quorum"},
		"patch with a hung leader": {"PATCH", "/a", change, time.Second, 0, time.Hour, 504, "outcome unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := &distantNode{oneNode: newOneNode(t), roundTrip: 100 * time.Millisecond}
				handler, err := New(Config{Authenticator: knownTokens()}, node)
				require.NoError(t, err)
				send := func(method, path, body string, upload time.Duration) *httptest.ResponseRecorder {
					r := httptest.NewRequest(method, leasesPath+path, &delayedBody{strings.NewReader(body), upload})
					r.Header.Set("Authorization", "Bearer "+adminToken)
					if method == "PATCH" {
						r.Header.Set("Content-Type", "application/merge-patch+json")
					}
					w := httptest.NewRecorder()
					handler.ServeHTTP(w, r)
					return w
				}
				require.Equal(t, http.StatusCreated, send("POST", "", leaseNamed("a"), 0).Code)
				revision := node.State().Revision()
				node.work, node.roundTrip = c.work, node.roundTrip+c.outage

				got := send(c.method, c.path, c.body, c.upload)
				assert.Equal(t, c.code, got.Code)
				assert.Contains(t, got.Body.String(), c.message)
				assert.Equal(t, c.code == 503, got.Header().Get("Retry-After") != "")
				if strings.HasPrefix(c.message, notApplied) {
					assert.Equal(t, revision, node.State().Revision())
				}
			})
		})
	}
}
