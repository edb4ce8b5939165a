package backups

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/fsm"
)

// shelfOf returns the store of a cluster whose first object has that UID.
func shelfOf(t *testing.T, uid string) *shelf {
	s := &shelf{machine: fsm.New(fsm.Options{})}
	s.commit(t, fsm.Command{Op: fsm.OpOpenSession, Session: fsm.SessionID{1}, Node: "n1"})
	s.create(t, "first", uid)
	return s
}

func (s *shelf) commit(t *testing.T, command fsm.Command) {
	index, _ := s.machine.Applied()
	entry := &raft.Log{Index: index + 1, Term: 1, Type: raft.LogCommand, Data: fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)}
	results := s.machine.Apply(entry).([]fsm.Result)
	require.Equal(t, fsm.Accepted, results[0].Outcome)
}

func (s *shelf) create(t *testing.T, name, uid string) {
	index, _ := s.machine.Applied()
	s.commit(t, fsm.Command{Op: fsm.OpCreate, Session: fsm.SessionID{1}, Seq: index, UID: uid,
		Key: fsm.Key{Resource: "leases", Namespace: "ns", Name: name}, Object: []byte("{}")})
}

// backupsOf returns the backups of node n1. They run on no schedule: the test calls save.
func backupsOf(t *testing.T, dir string, store *shelf, cluster string) *Schedule {
	b := New(store, in(cluster), Config{Node: "n1", Dir: dir, Interval: time.Hour, Retain: 2}, hclog.NewNullLogger())
	require.True(t, b.ready(t.Context()))
	return b
}

func files(t *testing.T, b *Schedule) (names []string) {
	all, err := b.kept(time.Now())
	require.NoError(t, err)
	for _, one := range all {
		names = append(names, one.file)
	}
	return names
}

// unfinished begins two backups, one with the temporary name of v0.7.0, and returns their paths.
func unfinished(t *testing.T, b *Schedule, saved time.Time) []string {
	path := filepath.Join(b.config.Dir, fileName(b.config.Node, saved, 1, b.cluster))
	file, err := durable.Create(path)
	require.NoError(t, err)
	require.NoError(t, file.Finish())
	require.NoError(t, os.WriteFile(path+".tmp", []byte("half"), 0o600))
	return []string{file.Name(), path + ".tmp"}
}

func TestASingleSaveRemovesAbandonedFilesButNotThoseOfAnOverlappingSave(t *testing.T) {
	store := shelfOf(t, "a")
	b := backupsOf(t, t.TempDir(), store, "ONE")
	long := time.Now().Add(-durable.Abandoned - time.Minute)
	abandoned, live := unfinished(t, b, long), unfinished(t, b, time.Now())
	for _, path := range abandoned {
		require.NoError(t, os.Chtimes(path, long, long))
	}
	require.NoError(t, Save(store.State(), b.cluster, b.config, hclog.NewNullLogger()))
	for i := range live {
		assert.NoFileExists(t, abandoned[i])
		assert.FileExists(t, live[i])
	}
}

func TestClustersWithNodesOfOneNameShareADirectory(t *testing.T) {
	dir := t.TempDir()
	one, other := backupsOf(t, dir, shelfOf(t, "a"), "ONE"), backupsOf(t, dir, shelfOf(t, "b"), "OTHER")
	start := time.Now()
	require.NoError(t, one.save(start))
	due, err := other.due(start)
	require.NoError(t, err)
	assert.LessOrEqual(t, due, time.Duration(0), "the other cluster has no backup yet")
	others, ones := unfinished(t, other, start), unfinished(t, one, start)
	for hour := range 4 {
		require.NoError(t, other.save(start.Add(time.Duration(hour)*time.Hour)))
	}
	for i := range others {
		assert.NoFileExists(t, others[i])
		assert.FileExists(t, ones[i])
	}
	assert.Len(t, files(t, one), 1)
	assert.Len(t, files(t, other), 2)
}

func TestAClockThatWasAheadNeitherStopsBackupsNorCostsNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := shelfOf(t, "a")
		b := backupsOf(t, t.TempDir(), store, "ONE")
		for _, ahead := range []time.Duration{24 * time.Hour, 25 * time.Hour} {
			require.NoError(t, b.save(time.Now().Add(ahead)))
		}
		for hour := range 3 {
			due, err := b.due(time.Now())
			require.NoError(t, err)
			require.LessOrEqual(t, due, time.Duration(0), "hour %d", hour)
			if hour > 0 { // at first nothing has changed since the clock was ahead
				store.create(t, fmt.Sprint(hour), "uid")
			}
			require.NoError(t, b.save(time.Now()))
			kept, err := b.kept(time.Now())
			require.NoError(t, err)
			require.Equal(t, time.Now().Unix(), kept[len(kept)-1].saved.Unix(), "the newest stays")
			time.Sleep(time.Hour)
		}
		for _, one := range files(t, b) {
			found, ok := parseName("n1", one)
			require.True(t, ok)
			assert.False(t, found.saved.After(time.Now()), "those of the wrong clock have gone")
		}
	})
}

func TestBackupsNamedWithoutAClusterBelongToTheOneThatTheyAreOf(t *testing.T) {
	dir := t.TempDir()
	store := shelfOf(t, "a")
	old := func(store *shelf, minute int) string {
		name := filepath.Join(dir, fmt.Sprintf("leasehold-n1-20260101T00%02d00Z-%d.backup", minute, store.State().Revision()))
		_, err := backup.Save(name, func(w io.Writer) error {
			_, err := backup.Write(w, store.State(), backup.Manifest{Node: "n1"})
			return err
		})
		require.NoError(t, err)
		return name
	}
	first, second, foreign := old(store, 1), old(store, 2), old(shelfOf(t, "b"), 3)
	damaged := filepath.Join(dir, "leasehold-n1-20260101T000400Z-1000.backup")
	require.NoError(t, os.WriteFile(damaged, []byte("half"), 0o600))

	store.create(t, "second", "c")
	b := backupsOf(t, dir, store, "ONE")
	require.NoError(t, b.save(time.Now()))
	assert.NoFileExists(t, first)
	for _, stays := range []string{second, foreign, damaged} {
		assert.FileExists(t, stays)
	}

	restored := backupsOf(t, dir, store, "RESTORED")
	restored.cluster.Since = store.State().Revision() + 1
	assert.Empty(t, files(t, restored), "a cluster that began with this one's state holds the same objects")
}

func TestNamesOfOtherNodesAndFilesAreNotTaken(t *testing.T) {
	saved := time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
	id, _ := in("ONE")(t.Context())
	name := fileName("n1", saved, 1234, id)
	assert.Equal(t, "leasehold-n1-20270102T030405Z-1234-ONE.backup", name)
	found, ok := parseName("n1", name)
	require.True(t, ok)
	assert.Equal(t, scheduled{name, saved, 1234, "ONE"}, found)
	for _, other := range []string{
		fileName("n1-x", saved, 1234, id), fileName("n", saved, 1234, id), name + ".tmp", "leasehold-n1-.backup",
		"leasehold-n1-20270102T030405Z.backup", "leasehold-n1-20270102T030405Z-x.backup", "leasehold-n1-20270102T030405Z-1-ONE-x.backup",
	} {
		_, ok := parseName("n1", other)
		assert.False(t, ok, other)
	}
}

func TestAFileThatHasOnlyTheNameOfABackupIsNeitherRemovedNorCounted(t *testing.T) {
	b, start := backupsOf(t, t.TempDir(), shelfOf(t, "a"), "ONE"), time.Now()
	for _, revision := range []uint64{0, 99} {
		require.NoError(t, os.WriteFile(filepath.Join(b.config.Dir, fileName("n1", start, revision, b.cluster)), []byte("notes"), 0o600))
	}
	for hour := range 3 {
		require.NoError(t, b.save(start.Add(time.Duration(hour)*time.Hour)))
	}
	assert.Len(t, files(t, b), 2+b.config.Retain)
}
