package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/dev"
)

// released has a directory for each release, written by that release (releasedwrite_test.go):
//
//	COMMIT        the commit that it was built from
//	data.tar.gz   node-K/data, the data directory of each node of a cluster
//	answers.json  answers of the cluster before it was stopped
//	members.json  the role of each member
//	backup        the output of leasehold snapshot save; v0.1.0 had none
//
// and the files that interface_test.go compares.
const released = "testdata/released"

// releasedAnswer is the answer of a release to a GET. Without Values only the code is compared.
type releasedAnswer struct {
	Path   string            `json:"path"`
	Code   int               `json:"code"`
	Values []json.RawMessage `json:"values,omitempty"` // one object, or the events of a watch
}

// quiet are flags that stop nodes from writing by themselves, so that only a test creates revisions.
var quiet = []string{"--publish-identity=false", "--coordinated-leader-election=false"}

// The server is built without the race detector, which can report a race of the Raft library when a leader upgrades the configuration
// (docs/decisions/0023-votes-belong-to-directories.md).
func TestDataOfEveryReleaseAreServed(t *testing.T) {
	skip.Slow(t)
	server, err := devtest.Server()
	require.NoError(t, err)
	for _, release := range releases(t) {
		t.Run(filepath.Base(release), func(t *testing.T) {
			t.Parallel()
			dir := devtest.ReleasedData(t, release)
			nodes, err := filepath.Glob(filepath.Join(dir, "node-*"))
			require.NoError(t, err)
			require.NotEmpty(t, nodes)
			c := &devRun{t: t, server: server, layout: dev.Layout{Dir: dir, BasePort: devtest.Ports(t), Nodes: len(nodes)}}
			c.start()
			assert.Equal(t, readRoles(t, release), c.roles())
			c.requireAnswers(release)
			last := newest(t, readAnswers(t, release))
			assert.Equal(t, last+1, c.create("after-the-upgrade"), "revisions go on where they were")
			assert.Equal(t, last+2, c.create("and-after-that"))
		})
	}
}

func TestBackupsOfEveryReleaseBeginANewCluster(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	var all sync.WaitGroup // each restored node waits 25 s, so all run at once, whatever -parallel allows
	defer all.Wait()
	for _, release := range releases(t) {
		file := filepath.Join(release, "backup")
		if _, err := os.Stat(file); os.IsNotExist(err) {
			continue
		}
		restore := func(t *testing.T) {
			c := &devRun{t: t, layout: dev.Layout{Dir: t.TempDir(), BasePort: devtest.Ports(t), Nodes: 1}}
			c.run("snapshot", "restore", file, "--data-dir", c.layout.Path("node-1", "data"), "--id", "node-1", "--initial-cluster", "node-1="+c.layout.Peer(1))
			c.start()
			answers := readAnswers(t, release)
			for _, answer := range answers {
				if path, _, _ := strings.Cut(answer.Path, "?"); len(answer.Values) == 1 && revisionOf(t, answer.Values[0]) == newest(t, answers) {
					assert.Equal(t, itemsOf(t, answer.Values[0]), itemsOf(t, c.get(1, path, 1).Values[0]), path)
				}
			}
			assert.Greater(t, c.create("after-the-restore"), uint64(admin.RevisionBump))
		}
		all.Go(func() { t.Run(filepath.Base(release), restore) })
	}
}

// releases returns the directories of all releases.
func releases(t *testing.T) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(released, "v*"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(all), 2)
	return all
}

func readAnswers(t *testing.T, release string) (answers []releasedAnswer) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(release, "answers.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &answers))
	require.NotEmpty(t, answers)
	return answers
}

func readRoles(t *testing.T, release string) (roles map[string]string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(release, "members.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &roles))
	return roles
}

// newest returns the revision of the newest list among answers.
func newest(t *testing.T, answers []releasedAnswer) (revision uint64) {
	t.Helper()
	for _, answer := range answers {
		if len(answer.Values) > 0 {
			revision = max(revision, revisionOf(t, answer.Values[0]))
		}
	}
	return revision
}

// itemsOf returns the objects of a list, each with its uid and resourceVersion.
func itemsOf(t *testing.T, list json.RawMessage) []any {
	t.Helper()
	var read struct{ Items []any }
	require.NoError(t, json.Unmarshal(list, &read))
	require.NotEmpty(t, read.Items)
	return read.Items
}

// devRun is a running leasehold dev.
type devRun struct {
	t      *testing.T
	server string // the binary; "" for that of the test
	layout dev.Layout
	client *http.Client
	token  string
	stop   func()
}

// start starts the nodes and returns once all serve. They stop at the end of the test, or earlier if the test calls stop.
func (c *devRun) start(flags ...string) {
	c.t.Helper()
	flags = slices.Concat([]string{"--nodes", fmt.Sprint(c.layout.Nodes), "--"}, quiet, flags)
	command := leaseholdProcess()
	if c.server != "" {
		command = exec.Command(c.server)
	}
	running := devtest.StartDev(c.t, command, c.layout.Dir, c.layout.BasePort, flags...)
	c.stop = func() { assert.NoError(c.t, running.Stop(3*time.Minute), running.Output()) }
	c.t.Cleanup(c.stop)
	roots, err := os.ReadFile(c.layout.Path("ca.crt"))
	require.NoError(c.t, err)
	pool := x509.NewCertPool()
	require.True(c.t, pool.AppendCertsFromPEM(roots))
	c.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	c.t.Cleanup(c.client.CloseIdleConnections)
	c.token, err = dev.KeepToken(c.layout.Path("admin.token"))
	require.NoError(c.t, err)
}

// run runs another command and returns what it printed; it must succeed.
func (c *devRun) run(args ...string) string {
	c.t.Helper()
	out, err := leaseholdProcess(args...).CombinedOutput()
	require.NoError(c.t, err, "%s: %s", strings.Join(args, " "), out)
	return string(out)
}

// send sends a request to node k.
func (c *devRun) send(ctx context.Context, k int, method, path, contentType, body string) *http.Response {
	c.t.Helper()
	request, err := http.NewRequestWithContext(ctx, method, "https://"+c.layout.API(k)+path, strings.NewReader(body))
	require.NoError(c.t, err)
	request.Header.Set("Authorization", "Bearer "+c.token)
	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	response, err := c.client.Do(request)
	require.NoError(c.t, err, path)
	return response
}

// get returns the answer of node k, with at most that number of JSON values. It returns fewer if no value arrives for some seconds.
func (c *devRun) get(k int, path string, values int) releasedAnswer {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	response := c.send(ctx, k, http.MethodGet, path, "", "")
	defer response.Body.Close()
	answer := releasedAnswer{Path: path, Code: response.StatusCode}
	impatience := time.AfterFunc(5*time.Second, cancel)
	defer impatience.Stop()
	for decoder := json.NewDecoder(response.Body); len(answer.Values) < values; {
		var value json.RawMessage
		if decoder.Decode(&value) != nil {
			break
		}
		impatience.Reset(5 * time.Second)
		answer.Values = append(answer.Values, value)
	}
	return answer
}

// roles returns the role of each member; a leader is a voter.
func (c *devRun) roles() map[string]string {
	c.t.Helper()
	var list admin.MemberList
	require.NoError(c.t, json.Unmarshal(c.get(1, admin.MembersPath, 1).Values[0], &list))
	roles := map[string]string{}
	for _, member := range list.Members {
		roles[member.ID] = strings.Replace(member.Role, "leader", "voter", 1)
	}
	return roles
}

// requireAnswers compares the answers of each node with those of the release.
func (c *devRun) requireAnswers(release string) {
	c.t.Helper()
	for k := 1; k <= c.layout.Nodes; k++ {
		for _, want := range readAnswers(c.t, release) {
			found := c.get(k, want.Path, len(want.Values))
			assert.Equal(c.t, want.Code, found.Code, "%s at node %d", want.Path, k)
			require.Len(c.t, found.Values, len(want.Values), "%s at node %d", want.Path, k)
			for i := range want.Values {
				assert.JSONEq(c.t, string(want.Values[i]), string(found.Values[i]), "%s at node %d, value %d", want.Path, k, i)
			}
		}
	}
}

// create makes a Lease and returns its revision.
func (c *devRun) create(name string) uint64 {
	c.t.Helper()
	response := c.send(c.t.Context(), 1, http.MethodPost, "/apis/coordination.k8s.io/v1/namespaces/new/leases", "application/json", fmt.Sprintf(`{"metadata":{"name":%q}}`, name))
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(c.t, err)
	require.Equal(c.t, http.StatusCreated, response.StatusCode, "%s", text)
	return revisionOf(c.t, text)
}

func revisionOf(t *testing.T, object []byte) uint64 {
	t.Helper()
	var read struct {
		Metadata struct {
			ResourceVersion uint64 `json:",string"`
		}
	}
	require.NoError(t, json.Unmarshal(object, &read), "%s", object)
	return read.Metadata.ResourceVersion
}
