package operate

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// clusterOfThree answers for n1, n2 and n3 and records the requests. If refusal is set, it rejects removals with that text.
type clusterOfThree struct {
	stopped bool // n2 was just stopped: in the first answer it still responds
	members []cluster.MemberStatus
	refusal string
	asked   []string
}

func newClusterOfThree() *clusterOfThree {
	return &clusterOfThree{members: []cluster.MemberStatus{
		{ID: "n1", Address: "h1:7543", Role: "leader", Responding: true, Incarnation: "ONE"}, {ID: "n2", Address: "h2:7543", Role: "voter", Incarnation: "TWO"},
		{ID: "n3", Address: "h3:7543", Role: "voter", Responding: true, Incarnation: "THREE"},
	}}
}

func (c *clusterOfThree) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.asked = append(c.asked, r.Method+" "+r.URL.String())
	if r.Method == http.MethodDelete {
		if c.refusal != "" {
			http.Error(w, c.refusal, http.StatusConflict)
			return
		}
		i := memberIndex(c.members, filepath.Base(r.URL.Path))
		c.members = append(c.members[:i:i], c.members[i+1:]...)
	}
	members := slices.Clone(c.members)
	if c.stopped && len(c.asked) == 1 {
		members[1].Responding = true
	}
	_ = json.NewEncoder(w).Encode(admin.MemberList{Members: members})
}

// repair runs the command against this cluster.
func (c *clusterOfThree) repair(t *testing.T, args ...string) (said string, err error) {
	t.Helper()
	server := httptest.NewTLSServer(c)
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	config, err := kubeconfig.Encode([]kubeconfig.Server{{Name: "node-1", URL: server.URL}}, ca, "admin", "secret")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, config, 0o600))
	var out bytes.Buffer
	command := RepairCommand()
	command.SilenceErrors, command.SilenceUsage = true, true
	command.SetOut(&out)
	command.SetArgs(append([]string{"--kubeconfig", file}, args...))
	err = command.ExecuteContext(t.Context())
	return out.String(), err
}

// damagedDir returns a data directory of n2 with an invalid log. It has no list of members, like a directory of v0.1.0.
func damagedDir(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "incarnation"), []byte("TWO\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "raft.db"), make([]byte, 1<<16), 0o600))
	return dir
}

func TestRepairRemovesTheNodeAndThenLaysItsDataAside(t *testing.T) {
	c, dir := newClusterOfThree(), damagedDir(t)
	said, err := c.repair(t, "--data-dir", dir, "--id", "n2")
	require.NoError(t, err)
	assert.Equal(t, []string{"GET " + admin.MembersPath, "DELETE " + admin.MembersPath + "/n2"}, c.asked)
	assert.Contains(t, said, "found: "+filepath.Join(dir, "raft.db"))
	assert.Contains(t, said, "removed: n2 is no longer a member of the cluster (remaining members: n1, n3)")
	assert.Contains(t, said, "rejoins through h1:7543 or h3:7543")
	assert.Contains(t, said, "moved: the old contents of "+dir)
	assert.NoFileExists(t, filepath.Join(dir, "raft.db"))
	kept, err := filepath.Glob(filepath.Join(dir, "damaged-*", "raft.db"))
	require.NoError(t, err)
	require.Len(t, kept, 1)

	// The operator may run the command again, without knowing that it has succeeded.
	said, err = c.repair(t, "--data-dir", dir, "--id", "n2", "--join", "h9:7543")
	require.NoError(t, err)
	assert.Contains(t, said, "n2 is not a member of the cluster (members: n1, n3)")
	assert.Contains(t, said, "rejoins through h9:7543")
	assert.Len(t, c.asked, 3)
}

func TestRepairWithCheckChangesNothing(t *testing.T) {
	c, dir := newClusterOfThree(), damagedDir(t)
	said, err := c.repair(t, "--check", "--data-dir", dir, "--id", "n2")
	require.NoError(t, err)
	assert.Contains(t, said, "n2 needs a repair")
	assert.Equal(t, []string{"GET " + admin.MembersPath}, c.asked)
	assert.FileExists(t, filepath.Join(dir, "raft.db"))
}

func TestRepairByRootLeavesTheDirectoryToItsUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := damagedDir(t)
	require.NoError(t, os.Chown(dir, 65534, 65534))
	_, err := newClusterOfThree().repair(t, "--data-dir", dir, "--id", "n2")
	require.NoError(t, err)
	for _, name := range []string{"rejoin", "lock"} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		assert.EqualValues(t, 65534, info.Sys().(*syscall.Stat_t).Uid, name)
	}
}

func TestRepairChangesNothingThatItMustNot(t *testing.T) {
	for name, test := range map[string]struct {
		change func(c *clusterOfThree, dir string)
		args   []string
		says   string
		asked  int
	}{
		"the cluster refuses the removal": {
			change: func(c *clusterOfThree, _ string) { c.refusal = "of the 2 voters that would be left only 1 answer" },
			says:   "the cluster did not confirm the removal of n2: node-1 responded with 409: of the 2 voters", asked: 2,
		},
		"the node runs elsewhere": {args: []string{"--id", "n3"}, says: "--id: n3 still responds to the leader", asked: -1},
		"there are no data": {
			change: func(_ *clusterOfThree, dir string) {
				require.NoError(t, os.Remove(filepath.Join(dir, "raft.db")))
			},
			says: "--data-is-lost",
		},
		"an address is none": {args: []string{"--join", "h1"}, says: `--join: "h1" is not host:port`},
		"a mistyped port":    {args: []string{"--join", "h1:7543x"}, says: `--join: "h1:7543x" is not host:port: invalid port`},
		"nobody tells an address": {
			change: func(c *clusterOfThree, _ string) {
				for i := range c.members {
					c.members[i].Address = ""
				}
			},
			says: "--join is required", asked: 1,
		},
		"the cluster is another one with the same IDs": {
			change: func(c *clusterOfThree, _ string) {
				for i := range c.members {
					c.members[i].Incarnation += " of another cluster"
				}
			},
			says: "the data directory belongs to another cluster: the contacted cluster has different data directories on record for n2", asked: 1,
		},
		"the cluster is another one, which has no such member": {
			change: func(c *clusterOfThree, dir string) {
				c.members = []cluster.MemberStatus{{ID: "m1", Address: "h1:7543", Role: "leader", Responding: true, Incarnation: "OTHER"}, c.members[2], {ID: "m3"}}
				c.members[1].Incarnation = "NEITHER"
				require.NoError(t, os.WriteFile(filepath.Join(dir, "members"), []byte(`{"n1":"ONE","n2":"TWO","n3":"THREE"}`), 0o600))
			},
			says: "--kubeconfig: ", asked: 1,
		},
		"nothing tells whether the cluster has removed it or is another one": {
			change: func(c *clusterOfThree, _ string) {
				c.members[1] = cluster.MemberStatus{ID: "n4", Address: "h4:7543", Role: "voter", Responding: true, Incarnation: "FOUR"}
			},
			says: "the data directory's files do not identify its cluster\nIf the kubeconfig is for the right cluster", asked: 1,
		},
		"there is no such directory": {args: []string{"--data-dir", "/nowhere/at/all"}, says: "--data-dir: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, dir := newClusterOfThree(), damagedDir(t)
			if test.change != nil {
				test.change(c, dir)
			}
			before, err := os.ReadDir(dir)
			require.NoError(t, err)
			_, err = c.repair(t, append([]string{"--data-dir", dir, "--id", "n2"}, test.args...)...)
			require.ErrorContains(t, err, test.says)
			if test.asked >= 0 {
				assert.Len(t, c.asked, test.asked)
			}
			for _, entry := range before {
				assert.FileExists(t, filepath.Join(dir, entry.Name()))
			}
			assert.NoFileExists(t, filepath.Join(dir, "rejoin"))
			assert.Len(t, c.members, 3)
		})
	}
}

// An empty directory is repaired if the operator confirms that its data are lost.
func TestRepairReplacesADiskThatIsGone(t *testing.T) {
	c, dir := newClusterOfThree(), t.TempDir()
	c.stopped = true
	said, err := c.repair(t, "--data-dir", dir, "--id", "n2", "--data-is-lost")
	require.NoError(t, err)
	assert.Equal(t, 1, strings.Count(said, "assuming that the node belongs to"), said)
	assert.NotContains(t, said, "the old files")
	assert.FileExists(t, filepath.Join(dir, "rejoin"))
	assert.Len(t, c.members, 2)
}

// A node that was rejected because its directory is empty has stored the members of that cluster, and a repair checks them. A repair that
// one cluster began cannot be continued with another.
func TestRepairOfAnEmptyDirectoryKeepsToItsCluster(t *testing.T) {
	c, dir := newClusterOfThree(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "members"), []byte(`{"n3":"OTHER"}`), 0o600))
	_, err := c.repair(t, "--data-dir", dir, "--id", "n2", "--data-is-lost")
	require.ErrorContains(t, err, "the data directory belongs to another cluster: the contacted cluster has different data directories on record for n3")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "members"), []byte(`{"n3":"THREE"}`), 0o600))
	_, err = c.repair(t, "--data-dir", dir, "--id", "n2", "--data-is-lost")
	require.NoError(t, err)

	other := newClusterOfThree()
	for i := range other.members {
		other.members[i].Incarnation += " of another cluster"
	}
	_, err = other.repair(t, "--data-dir", dir, "--id", "n2")
	require.ErrorContains(t, err, "the data directory belongs to another cluster: the contacted cluster has different data directories on record for n1 and n3")
	assert.Len(t, other.members, 3)
	_, err = c.repair(t, "--data-dir", dir, "--id", "n2")
	require.NoError(t, err)
}

// Undamaged data may still be the wrong ones: from before a restore, or of another cluster.
func TestRepairTellsWhatToDoWithWholeData(t *testing.T) {
	dir := filepath.Join(devtest.ReleasedData(t, "../../testdata/released/v0.2.0-dev.20fcdfd"), "node-2", "data")
	own, err := os.ReadFile(filepath.Join(dir, "incarnation"))
	require.NoError(t, err)
	for incarnation, says := range map[string]string{
		strings.TrimSpace(string(own)): "the node's data is intact\nstart node-2 with `leasehold serve`",
		"OTHER": "Start node-2 with the data directory that it last used in this cluster. If that directory is lost:\n  1. move the contents of " + dir +
			" elsewhere\n  2. run this command again with --data-is-lost",
		"": "start the node with `leasehold serve --join h1:7543,h3:7543`",
	} {
		c := newClusterOfThree()
		if incarnation != "" {
			c.members[1].ID, c.members[1].Incarnation = "node-2", incarnation
		} else {
			c.members = append(c.members[:1:1], c.members[2])
		}
		_, err := c.repair(t, "--data-dir", dir, "--id", "node-2")
		require.ErrorContains(t, err, "nothing was done")
		require.ErrorContains(t, err, says)
		assert.Equal(t, []string{"GET " + admin.MembersPath}, c.asked)
	}
	assert.FileExists(t, filepath.Join(dir, "raft.db"))
}
