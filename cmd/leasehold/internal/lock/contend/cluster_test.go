package contend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"
)

func contextsFor(t *testing.T, user *api.AuthInfo, urls ...string) (contexts []kubeconfig.Context) {
	for _, url := range urls {
		file := filepath.Join(t.TempDir(), "kubeconfig")
		require.NoError(t, clientcmd.WriteToFile(api.Config{
			CurrentContext: "c",
			Contexts:       map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}},
			Clusters:       map[string]*api.Cluster{"c": {Server: url, InsecureSkipTLSVerify: true}},
			AuthInfos:      map[string]*api.AuthInfo{"u": user},
		}, file))
		config, err := kubeconfig.Load(file)
		require.NoError(t, err)
		at, err := config.Context("")
		require.NoError(t, err)
		contexts = append(contexts, at)
	}
	return contexts
}

func connect(t *testing.T, user *api.AuthInfo, urls ...string) *Cluster {
	c, err := Connect(contextsFor(t, user, urls...), "default", "x", 3*time.Second)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestClusterReportsChangesAndNeverRevivesADeletedLease(t *testing.T) {
	config := leaseholdtest.Start(t)
	leases := coordination.NewForConfigOrDie(config).Leases("default")
	c := connect(t, &api.AuthInfo{Token: config.BearerToken}, config.Host)
	awaitVersion := func(want string) {
		for {
			select {
			case seen := <-c.Changes():
				if seen.ResourceVersion == want {
					return
				}
			case <-time.After(time.Minute):
				require.FailNow(t, "no event", "version %q", want)
			}
		}
	}
	missing, err := c.Read(t.Context())
	require.NoError(t, err)
	created, err := c.Write(t.Context(), missing)
	require.NoError(t, err)
	awaitVersion(created.ResourceVersion)
	_, err = c.Write(t.Context(), missing)
	assert.ErrorIs(t, err, ErrChanged)

	require.NoError(t, leases.Delete(t.Context(), "x", metav1.DeleteOptions{}))
	awaitVersion("")
	_, err = c.Write(t.Context(), created)
	assert.ErrorIs(t, err, ErrChanged)
}

func TestClusterLeavesAnAddressThatGivesNoAnswerOfTheAPI(t *testing.T) {
	config := leaseholdtest.Start(t)
	for name, handler := range map[string]http.HandlerFunc{
		"a gateway's 404": http.NotFound,
		"503":             func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Retry-After", "100"); w.WriteHeader(503) },
		"an empty object": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte("{}"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			broken := httptest.NewTLSServer(handler)
			defer broken.Close()
			user := &api.AuthInfo{Token: config.BearerToken}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := connect(t, user, broken.URL).Read(ctx)
			require.ErrorContains(t, err, broken.URL)
			require.NoError(t, ctx.Err())
			assert.False(t, refused(err))
			lease, err := connect(t, user, broken.URL, config.Host).Read(ctx)
			require.NoError(t, err)
			assert.Equal(t, coordinationv1.LeaseSpec{}, lease.Spec)
		})
	}
}

func TestAReadReportsTheLostQuorumRatherThanANodeThatIsDown(t *testing.T) {
	down, noQuorum := errors.New("connection refused"), fmt.Errorf("n3: %w", apierrors.NewServiceUnavailable("no quorum"))
	assert.Equal(t, noQuorum, commonest([]error{down, down, noQuorum}))
	assert.Equal(t, down, commonest([]error{apierrors.NewUnauthorized("another cluster"), down, down}))
}

func TestAReplacementMustReachTheSameLeaseAndBeAbleToUpdateIt(t *testing.T) {
	config, other := leaseholdtest.Start(t), leaseholdtest.Start(t)
	user := &api.AuthInfo{Token: config.BearerToken}
	c := connect(t, user, config.Host)
	created, err := c.Write(t.Context(), c.missing())
	require.NoError(t, err)
	readOnly := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("Content-Type", "application/json"); r.Method != http.MethodGet {
			w.WriteHeader(http.StatusForbidden)
		} else {
			_ = json.NewEncoder(w).Encode(created)
		}
	}))
	defer readOnly.Close()
	assert.True(t, apierrors.IsForbidden(c.Replace(t.Context(), contextsFor(t, user, readOnly.URL))))
	assert.ErrorContains(t, c.Replace(t.Context(), contextsFor(t, &api.AuthInfo{Token: other.BearerToken}, other.Host)), "a different UID")
	require.NoError(t, c.Replace(t.Context(), contextsFor(t, user, config.Host)))
	_, err = c.Write(t.Context(), created)
	assert.NoError(t, err, "the dry run has changed nothing")
}

func TestARefusalCarriesTheServersRemedy(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Warning", `299 - "ask for rights"`)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	_, err := connect(t, &api.AuthInfo{}, server.URL).Read(t.Context())
	assert.True(t, refused(err))
	assert.ErrorContains(t, err, "ask for rights")
}

// plugin returns a user whose credential plugin runs a script for each request.
func plugin(script string) *api.AuthInfo {
	const version = "client.authentication.k8s.io/v1"
	credential := `{"apiVersion":"` + version + `","kind":"ExecCredential","status":{"token":"t","expirationTimestamp":"2001-01-01T00:00:00Z"}}`
	return &api.AuthInfo{Exec: &api.ExecConfig{
		APIVersion: version, InteractiveMode: api.NeverExecInteractiveMode, Command: "sh", Args: []string{"-c", script + `; echo "$0"`, credential},
	}}
}

func TestClusterOpensANewConnectionAfterAFailureAlsoWithAPlugin(t *testing.T) {
	from := make(chan string, 2)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { from <- r.RemoteAddr; w.WriteHeader(503) }))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	c := connect(t, plugin("true"), server.URL)
	require.Eventually(t, func() bool { // a request may still find the closed connection
		_, err := c.Read(t.Context())
		return err != nil && len(from) == 2
	}, time.Minute, time.Millisecond)
	assert.NotEqual(t, <-from, <-from)
}

func TestClusterReportsRetryAfterWhateverTheBody(t *testing.T) {
	for contentType, body := range map[string]string{
		"text/plain":       "Too many requests",
		"application/json": `{"apiVersion":"v1","kind":"Status","status":"Failure","reason":"TooManyRequests","code":429}`,
	} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", contentType)
			w.Header().Set("Retry-After", "4")
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprint(w, body)
		}))
		t.Cleanup(server.Close)
		_, err := connect(t, &api.AuthInfo{}, server.URL).Read(t.Context())
		seconds, _ := apierrors.SuggestsClientDelay(err)
		assert.Equal(t, 4, seconds, "%v", err)
	}
}

func TestClusterDoesNotWaitForAPluginThatHangs(t *testing.T) {
	hang := filepath.Join(t.TempDir(), "hang")
	c := connect(t, plugin(`while [ -e `+hang+` ]; do sleep 0.1; done`), leaseholdtest.Start(t).Host)
	require.NoError(t, os.WriteFile(hang, nil, 0o600))
	ctx, cancel := withTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := c.Read(ctx)
	assert.ErrorContains(t, err, "no response")
}
