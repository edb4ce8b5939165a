package move

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cmd/internal/backupfile"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

func contentOf(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func fileWith(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// etcdSnapshot returns a bbolt database with room for a SHA-256 after it.
func etcdSnapshot(t *testing.T) string {
	return contentOf(t, devtest.ReleasedData(t, released+"/v0.1.0")+"/node-1/data/raft.db") + strings.Repeat("s", 32)
}

func TestASaveRefusesAFileOfAnotherKindBeforeAnyWork(t *testing.T) {
	for kind, content := range map[string]string{"an etcd snapshot": etcdSnapshot(t), "a kubeconfig": "clusters:\n", "a text file": "notes"} {
		file := fileWith(t, "file", content)
		dir := filepath.Dir(file)
		require.NoError(t, os.Symlink("file", filepath.Join(dir, "link")))
		for _, name := range []string{"file", "link"} {
			for _, command := range [][]string{{"save", "--kubeconfig=missing"}, {"from-etcd", "--endpoints="}} {
				_, err := program.Run(t, "snapshot", command[0], command[1], filepath.Join(dir, name))
				assert.ErrorContains(t, err, " is "+kind+", ", name)
				assert.ErrorContains(t, err, "--force", name)
			}
		}
		assert.Equal(t, content, contentOf(t, file))
	}
	_, err := program.Run(t, "snapshot", "save", "--kubeconfig=missing", "--force", t.TempDir())
	assert.ErrorContains(t, err, "is a directory")
}

func TestFromEtcdReplacesAnEtcdSnapshotOnlyByForce(t *testing.T) {
	startEtcd(t).createLease("a")
	file := fileWith(t, "etcd.db", etcdSnapshot(t))
	_, err := program.Run(t, "snapshot", "from-etcd", file)
	require.ErrorContains(t, err, "not an input: this command reads the running etcd at --endpoints")
	program.MustRun(t, "snapshot", "from-etcd", file, "--force")
	program.MustRun(t, "snapshot", "inspect", file)
}

func TestASaveReplacesABackupAndNoFileBesideIt(t *testing.T) {
	startEtcd(t).createLease("a")
	former := contentOf(t, released+"/v0.2.0-dev.20fcdfd/backup")
	for _, content := range []string{"", former, former[:30]} {
		file := fileWith(t, "backup", content)
		require.NoError(t, os.WriteFile(file+".tmp", []byte(former), 0o600))
		program.MustRun(t, "snapshot", "from-etcd", file)
		assert.Contains(t, program.MustRun(t, "snapshot", "inspect", file), "from node etcd")
		assert.Equal(t, former, contentOf(t, file+".tmp"))
	}
}

func TestASaveContinuesAnInheritedDescriptor(t *testing.T) {
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("needs /proc")
	}
	startEtcd(t).createLease("a")
	file, err := os.OpenFile(fileWith(t, "out", "before\n"), os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	defer file.Close()
	program.MustRun(t, "snapshot", "from-etcd", fmt.Sprint("/dev/fd/", file.Fd()))
	assert.Contains(t, contentOf(t, file.Name()), "before\nLEASEHOLD BACKUP")
}

func TestASaveKeepsAFileThatAppearsMeanwhile(t *testing.T) {
	target := backupfile.Target{File: filepath.Join(t.TempDir(), "file")}
	_, _, err := target.Save(&cobra.Command{}, func(w io.Writer) error {
		require.NoError(t, os.WriteFile(target.File, []byte("notes"), 0o600))
		_, err := io.WriteString(w, contentOf(t, released+"/v0.2.0/backup"))
		return err
	})
	require.ErrorContains(t, err, "is a text file")
	assert.Equal(t, "notes", contentOf(t, target.File))
	entries, err := os.ReadDir(filepath.Dir(target.File))
	require.NoError(t, err)
	assert.Len(t, entries, 1, "a temporary file is left")
}

func TestReadersOfBackupsNameAnEtcdSnapshot(t *testing.T) {
	file := fileWith(t, "etcd.db", etcdSnapshot(t))
	for _, args := range [][]string{{"inspect"}, {"restore", "--data-dir", t.TempDir(), "--id=n1", "--initial-cluster=n1=127.0.0.1:1"}} {
		_, err := program.Run(t, append([]string{"snapshot", args[0], file}, args[1:]...)...)
		assert.ErrorContains(t, err, file+" is an etcd snapshot, not a Leasehold backup")
	}
	receive := func(input string) error {
		command := &cobra.Command{}
		command.SetIn(strings.NewReader(input))
		_, _, err := backupfile.Read(command, backupfile.StandardStream)
		return err
	}
	assert.ErrorContains(t, receive(etcdSnapshot(t)), "standard input is an etcd snapshot")
	assert.ErrorIs(t, receive("LEASEHOLD"), backup.ErrDamaged)
}
