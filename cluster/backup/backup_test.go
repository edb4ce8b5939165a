package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/fsm"
)

// stored returns a machine that holds some objects and has deleted another one.
func stored(t *testing.T, objects int) *fsm.Machine {
	m := fsm.New(fsm.Options{})
	session := fsm.SessionID{1}
	commands := []fsm.Command{{Op: fsm.OpOpenSession, Session: session, Node: "n1"}}
	key := func(i int) fsm.Key { return fsm.Key{Resource: "leases", Namespace: "ns", Name: fmt.Sprintf("l%d", i)} }
	for i := range objects + 1 {
		commands = append(commands, fsm.Command{Op: fsm.OpCreate, Session: session, Seq: uint64(i + 1), Key: key(i), UID: fmt.Sprintf("uid-%d", i), Object: bytes.Repeat([]byte{byte(i)}, 100)})
	}
	commands = append(commands, fsm.Command{Op: fsm.OpDelete, Session: session, Seq: uint64(objects + 2), Mark: uint64(objects), Key: key(0)})
	for i, command := range commands {
		m.ApplyBatch([]*raft.Log{{Index: uint64(i + 1), Term: 2, Type: raft.LogCommand, Data: fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)}})
	}
	require.Equal(t, objects, m.State().Len())
	return m
}

func TestABackupHoldsWhatIsStoredAndItsRevision(t *testing.T) {
	state := stored(t, 1000).State()
	path := filepath.Join(t.TempDir(), "b")
	saved := time.Date(2027, 1, 2, 3, 4, 5, 6, time.FixedZone("", 3600))
	written, err := backup.Save(path, func(w io.Writer) error {
		_, err := backup.Write(w, state, backup.Manifest{Version: "v1", Node: "n1", Saved: saved})
		return err
	})
	require.NoError(t, err)
	assert.Equal(t, backup.Manifest{Version: "v1", Node: "n1", Saved: saved.UTC().Truncate(time.Second), Revision: state.Revision(), Objects: 1000}, written)

	manifest, read, err := backup.Read(path)
	require.NoError(t, err)
	assert.Equal(t, written, manifest)
	assert.Equal(t, state.Revision(), read.Revision())
	for object := range state.Scan("leases", "", "") {
		require.Equal(t, object, read.Get(object.Key))
	}
	info, err := os.Stat(path)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o600), info.Mode().Perm())
}

func TestABackupWithAFlippedOrMissingByteIsRefused(t *testing.T) {
	var whole bytes.Buffer
	_, err := backup.Write(&whole, stored(t, 3).State(), backup.Manifest{})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "b")
	refused := func(data []byte, format string, args ...any) {
		require.NoError(t, os.WriteFile(path, data, 0o600))
		_, _, err := backup.Read(path)
		require.ErrorIs(t, err, backup.ErrDamaged, format, args)
		require.ErrorContains(t, err, path)
	}
	for i := range whole.Len() {
		flipped := bytes.Clone(whole.Bytes())
		flipped[i] ^= 1
		refused(flipped, "byte %d", i)
		refused(whole.Bytes()[:i], "%d bytes", i)
	}
	refused(append(whole.Bytes(), 0), "one byte more")
}

func TestWhatCannotBeSavedLeavesWhatWasThere(t *testing.T) {
	path := filepath.Join(t.TempDir(), "b")
	require.NoError(t, os.WriteFile(path, []byte("before"), 0o600))
	full := errors.New("no space")
	for _, write := range []func(io.Writer) error{
		func(w io.Writer) error { return full },
		func(w io.Writer) error { _, err := w.Write([]byte("half")); return err },
	} {
		_, err := backup.Save(path, write)
		require.ErrorContains(t, err, path)
		left, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Equal(t, "before", string(left))
		assertAlone(t, path)
	}
}

func assertAlone(t *testing.T, path string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	assert.Len(t, entries, 1, "a temporary file is left")
}

func TestOverlappingSavesEachPutTheirOwnBackupInPlace(t *testing.T) {
	state := stored(t, 3).State()
	for name, interruption := range map[string]error{"both finish": nil, "the second is interrupted": errors.New("interrupted")} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "b")
			// begin returns when a save has written its backup. The save continues in finish, as if write had returned that error.
			begin := func(node string) (finish func(error) error) {
				written, proceed, done := make(chan struct{}), make(chan error), make(chan error)
				go func() {
					_, err := backup.Save(path, func(w io.Writer) error {
						_, err := backup.Write(w, state, backup.Manifest{Node: node})
						close(written)
						return errors.Join(err, <-proceed)
					})
					done <- err
				}()
				<-written
				return func(err error) error {
					proceed <- err
					return <-done
				}
			}
			savedBy := func() string {
				manifest, _, err := backup.Read(path)
				require.NoError(t, err)
				return manifest.Node
			}

			first, second := begin("first"), begin("second")
			assert.NoError(t, first(nil))
			assert.Equal(t, "first", savedBy())
			assert.ErrorIs(t, second(interruption), interruption)
			if interruption == nil {
				assert.Equal(t, "second", savedBy())
			} else {
				assert.Equal(t, "first", savedBy())
			}
			assertAlone(t, path)
		})
	}
}

func TestABackupAtAHigherRevisionKeepsTheObjectsOwn(t *testing.T) {
	state := stored(t, 3).State()
	path := filepath.Join(t.TempDir(), "b")
	at := func(revision uint64) error {
		_, err := backup.Save(path, func(w io.Writer) error {
			_, err := backup.WriteAt(w, state, revision, backup.Manifest{})
			return err
		})
		return err
	}
	require.Error(t, at(state.Revision()-1))
	require.NoError(t, at(1_000_000))
	_, read, err := backup.Read(path)
	require.NoError(t, err)
	assert.EqualValues(t, 1_000_000, read.Revision())
	key := fsm.Key{Resource: "leases", Namespace: "ns", Name: "l1"}
	assert.Equal(t, state.Get(key), read.Get(key))
}
