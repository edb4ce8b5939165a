package datadir

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/fsm"
)

// as runs the calling test again, in a new process of the given user and group. In that process, step returns name and
// dir.
func as(t *testing.T, user, group uint32, name, dir string) {
	t.Helper()
	again := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v")
	again.Env = append(os.Environ(), "STEP="+name, "STEP_DIR="+dir)
	again.Dir = "/"
	again.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: group}}
	out, err := again.CombinedOutput()
	require.NoError(t, err, "%s as %d: %s", name, user, out)
	require.Contains(t, string(out), "--- PASS")
}

// step returns what a process that was started by as must do, and its directory; "" in the original process.
func step(t *testing.T) (name, dir string) {
	if name := os.Getenv("STEP"); name != "" {
		syscall.Umask(0o077) // the umask that the program sets
		return name, os.Getenv("STEP_DIR")
	}
	if os.Getuid() != 0 {
		t.Skip("only root can become other users")
	}
	return "", ""
}

// groupVolume makes a directory like a Kubernetes volume with an fsGroup. Users may pass the directory above it, but
// not read it.
func groupVolume(t *testing.T, group int) string {
	above, err := os.MkdirTemp("", "volume")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(above)) })
	require.NoError(t, os.Chmod(above, 0o711))
	dir := filepath.Join(above, "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	require.NoError(t, os.Chown(dir, 0, group))
	require.NoError(t, os.Chmod(dir, 0o770|os.ModeSetgid))
	return dir
}

func TestAVolumeOfAGroupServesOneUserAfterAnother(t *testing.T) {
	const group = 60000
	name, dir := step(t)
	if name == "" {
		dir = groupVolume(t, group)
		as(t, 60001, group, "restore", dir)
		as(t, 60002, group, "seed", dir)
		for round := range 3 {
			as(t, uint32(60003+round), group, strconv.Itoa(round), dir)
		}
		return
	}
	switch name {
	case "restore":
		require.NoError(t, Restore(dir, fsm.New(fsm.Options{}).State(), 5000, backup.Manifest{}))
	case "seed":
		state, err := restored(dir)
		require.NoError(t, err)
		require.EqualValues(t, 5000, state.Revision())
	default:
		round, err := strconv.ParseUint(name, 10, 64)
		require.NoError(t, err)
		unlock, err := lock(dir)
		require.NoError(t, err)
		defer unlock()
		require.NoError(t, probeDisk(dir))
		_, err = incarnation(dir)
		require.NoError(t, err)
		require.NoError(t, Members{"a": name}.Write(dir))
		s := openStores(t, dir)
		storeEntries(t, s, 50*round+1, 50*round+50)
		storeSnapshot(t, s, 50*round+20) // the third removes the first, which belongs to another user
		require.NoError(t, s.Close())
	}
}

// An operator may mount the disk of a lost node read-only.
func TestWhatCannotBeWrittenIsSalvaged(t *testing.T) {
	name, dir := step(t)
	if name != "" {
		require.ErrorIs(t, os.WriteFile(filepath.Join(dir, "any"), nil, 0o600), os.ErrPermission)
		t.Setenv("TMPDIR", os.Getenv("STEP_DIR")+"/../tmp")
		data, err := Salvage(dir, hclog.NewNullLogger())
		if name == "damaged" {
			require.ErrorIs(t, err, raftstore.ErrDamaged)
			require.ErrorContains(t, err, dir)
		} else {
			require.NoError(t, err)
			require.EqualValues(t, 7000, data.State.Revision())
		}
		left, err := os.ReadDir(os.TempDir())
		require.NoError(t, err)
		require.Empty(t, left)
		return
	}
	dir = groupVolume(t, 60000)
	temporary := filepath.Join(dir, "..", "tmp")
	require.NoError(t, os.Mkdir(temporary, 0o700))
	require.NoError(t, os.Chmod(temporary, 0o777))
	_, err := incarnation(dir)
	require.NoError(t, err)
	s := openStores(t, dir)
	require.NoError(t, s.Log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}))
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	require.NoError(t, fsm.Dump(sink, fsm.New(fsm.Options{}).State(), 7000, 1, 1))
	require.NoError(t, sink.Close())
	require.NoError(t, s.Close())
	readable(t, dir)
	as(t, 60001, 60001, "whole", dir)
	require.NoError(t, os.Truncate(filepath.Join(dir, raftstore.BoltFile), 3*4096))
	as(t, 60001, 60001, "damaged", dir)
}

// readable lets every user read dir, and only its owner write there.
func readable(t *testing.T, dir string) {
	out, err := exec.Command("chmod", "-R", "u=rwX,go=rX", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestFilesStayTheirOwnersAloneWhereNoGroupOwnsTheDirectory(t *testing.T) {
	for _, mode := range []os.FileMode{0o700, 0o775, 0o755 | os.ModeSetgid} {
		dir := t.TempDir()
		require.NoError(t, os.Chmod(dir, mode))
		_, err := incarnation(dir)
		require.NoError(t, err)
		require.NoError(t, openStores(t, dir).Close())
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, entry := range entries {
			info, err := entry.Info()
			require.NoError(t, err)
			assert.Zero(t, info.Mode()&0o077, "%s in a directory of mode %v", strings.TrimSpace(entry.Name()), mode)
		}
	}
}

func TestADirectoryThatTheUserMayNotMakeIsRefusedWithWhatToDo(t *testing.T) {
	name, dir := step(t)
	if name == "" {
		above, err := os.MkdirTemp("", "volume")
		require.NoError(t, err)
		defer os.RemoveAll(above)
		require.NoError(t, os.Chmod(above, 0o755))
		as(t, 60001, 60001, "open", filepath.Join(above, "data"))
		return
	}
	_, err := Open(t.Context(), dir, "a", func(reason error) { t.Error(reason) })
	require.ErrorContains(t, err, "change its owner to the user that runs the node")
}
