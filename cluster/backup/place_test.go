package backup_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/backup"
)

func TestALinkToABackupStaysALink(t *testing.T) {
	dir := t.TempDir()
	write := func(w io.Writer) error {
		_, err := backup.Write(w, stored(t, 3).State(), backup.Manifest{})
		return err
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "disk"), 0o700))
	require.NoError(t, os.Symlink("disk", filepath.Join(dir, "mounted")))
	latest := filepath.Join(dir, "latest")
	require.NoError(t, os.Symlink("mounted/b", latest))
	for range 2 { // the first time, the link's target does not exist
		_, err := backup.Save(latest, write)
		require.NoError(t, err)
		info, err := os.Lstat(latest)
		require.NoError(t, err)
		assert.NotZero(t, info.Mode()&os.ModeSymlink)
		manifest, _, err := backup.Read(filepath.Join(dir, "disk", "b"))
		require.NoError(t, err)
		assert.Equal(t, 3, manifest.Objects)
	}
	_, err := backup.Save(filepath.Join(dir, "disk"), write)
	require.ErrorContains(t, err, "is a directory")
}

func TestAPipeTakesAWholeBackupOrNothing(t *testing.T) {
	state := stored(t, 3).State()
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	type reading struct {
		manifest backup.Manifest
		err      error
	}
	read := make(chan reading)
	take := func() {
		manifest, _, err := backup.Read(pipe)
		read <- reading{manifest, err}
	}
	go take()
	_, err := backup.Save(pipe, func(w io.Writer) error {
		_, err := backup.Write(w, state, backup.Manifest{})
		return err
	})
	require.NoError(t, err)
	taken := <-read
	require.NoError(t, taken.err)
	assert.Equal(t, 3, taken.manifest.Objects)

	go take()
	lost := errors.New("connection lost")
	_, err = backup.Save(pipe, func(w io.Writer) error {
		_, err := w.Write([]byte("half"))
		return errors.Join(err, lost)
	})
	require.ErrorIs(t, err, lost)
	require.ErrorContains(t, (<-read).err, "0 bytes")
	info, err := os.Lstat(pipe)
	require.NoError(t, err)
	assert.NotZero(t, info.Mode()&os.ModeNamedPipe, "it stays a pipe")
}

// /dev/stdout and a shell's >(...) are links to open files of the process.
func TestWhatIsOpenIsWrittenWhereItStands(t *testing.T) {
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("no /proc")
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer file.Close()
	_, err = file.WriteString("before")
	require.NoError(t, err)
	link := filepath.Join(t.TempDir(), "stdout")
	require.NoError(t, os.Symlink(fmt.Sprintf("/proc/self/fd/%d", file.Fd()), link))
	_, err = backup.Save(link, func(w io.Writer) error {
		_, err := backup.Write(w, stored(t, 3).State(), backup.Manifest{})
		return err
	})
	require.NoError(t, err)
	written, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	assert.Equal(t, "beforeLEASEHOLD BACKUP", string(written[:22]))
}
