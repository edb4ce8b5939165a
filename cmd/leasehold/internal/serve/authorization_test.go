package serve

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/httpapi/auth"
)

type question = authorizationv1.SubjectAccessReviewSpec

// delegate starts a cluster that answers reviews by allows, and configures the node to ask it.
func (j *joined) delegate(allows func(question) bool) *httptest.Server {
	cluster := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review authorizationv1.SubjectAccessReview
		assert.NoError(j.t, json.NewDecoder(r.Body).Decode(&review))
		review.Status.Allowed = allows(review.Spec)
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(review)
	}))
	j.t.Cleanup(cluster.Close)
	j.write("cluster.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cluster.Certificate().Raw}))
	j.Authorization.Kubeconfig = j.write("kubeconfig", fmt.Appendf(nil, `current-context: c
contexts: [{name: c, context: {cluster: c}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority: cluster.crt}}]
`, cluster.URL))
	return cluster
}

func TestClusterDecidesWhatOwnRulesDoNotAllow(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.Authorization.AllowedTTL, j.Authorization.DeniedTTL = time.Hour, time.Hour
	cluster := j.delegate(func(q question) bool { return q.User == "alice" && q.NonResourceAttributes.Path == "/metrics" })
	j.start()
	code := func(user string, groups ...string) int {
		code, body := j.get(j.client("proxy-ca", "proxy"), "/metrics", user, groups...)
		assert.NotContains(t, body, cluster.URL)
		return code
	}
	assert.Equal(t, 200, code("alice"))
	assert.Equal(t, 403, code("bob"))
	cluster.Close()
	assert.Equal(t, 200, code("alice"), "cached")
	assert.Equal(t, 403, code("bob"), "cached")
	assert.Equal(t, 503, code("carol"))
	assert.Equal(t, 200, code("carol", auth.Masters))
	assert.Contains(t, j.log.String(), "SubjectAccessReview to the cluster")

	operator := j.client("ca", "admin", auth.Masters)
	_, status := j.get(operator, admin.StatusPath, "")
	assert.Regexp(t, `"reviewFailure": ?".*connection refused`, status)
	_, metrics := j.get(operator, "/metrics", "")
	assert.Contains(t, metrics, `leasehold_authorization_reviews_total{result="answered"} 2`)
	assert.Contains(t, metrics, `leasehold_authorization_reviews_total{result="failed"} 1`)
}

func TestAFailedReviewIsToldForAMinute(t *testing.T) {
	var r accessReviewStats
	r.recordFailure(errors.New("refused"))
	r.recordSuccess()
	assert.Equal(t, "refused", r.recentFailure(r.lastFailure.Add(time.Minute)))
	assert.Empty(t, r.recentFailure(r.lastFailure.Add(time.Minute+time.Second)))
}

func TestClusterThatHangsHindersNoUserOfOwnRules(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.MaxInFlight = 4
	asked, answer := make(chan question, 3), make(chan bool)
	defer close(answer)
	j.delegate(func(q question) bool { asked <- q; return <-answer })
	who, err := loadAccessControl(j.Config, hclog.NewNullLogger())
	require.NoError(t, err)
	renew := func(group string) error {
		return auth.Authorise(who.permissions, auth.NewUser("alice", "7", []string{group}, map[string][]string{"k": {"v"}}),
			auth.Action{Verb: "update", Group: "coordination.k8s.io", Resource: "leases", Namespace: "a", Name: "b"})
	}
	first := make(chan error, 1)
	go func() { first <- renew("ops") }()
	assert.Equal(t, question{
		User: "alice", UID: "7", Groups: []string{"ops", auth.Authenticated}, Extra: map[string]authorizationv1.ExtraValue{"k": {"v"}},
		ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: "update", Group: "coordination.k8s.io", Resource: "leases", Namespace: "a", Name: "b"},
	}, <-asked)
	assert.ErrorIs(t, renew("dev"), auth.ErrUndecided)
	assert.NoError(t, renew(auth.Masters))
	assert.Empty(t, asked)
	answer <- true
	assert.NoError(t, <-first)
}

func TestAddressOfAnUnverifiedClusterIsNotRemembered(t *testing.T) {
	for _, cluster := range []*rest.Config{
		{Host: "http://cluster.invalid"},
		{Host: "https://cluster.invalid", TLSClientConfig: rest.TLSClientConfig{Insecure: true}},
	} {
		new(accessControl).useCachingDialer(cluster)
		assert.Nil(t, cluster.Dial, cluster.Host)
	}
}

func TestKubeconfigWithoutAClusterIsRefused(t *testing.T) {
	_, err := parseKubeconfig(reload.File{Path: "kubeconfig", Data: []byte("apiVersion: v1\nkind: Config\n")})
	assert.ErrorContains(t, err, "current-context is not set")
}
