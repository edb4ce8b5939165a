package backups

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/fsm"
)

// shelf is a store whose node may not be ready.
type shelf struct {
	machine *fsm.Machine
	behind  atomic.Bool
}

func (s *shelf) State() *fsm.State { return s.machine.State() }

func (s *shelf) Ready() error {
	if s.behind.Load() {
		return errors.New("behind")
	}
	return nil
}

// in returns a Identify that returns this name.
func in(name string) Identify {
	return func(context.Context) (cluster.ClusterID, error) { return cluster.ClusterID{Name: name}, nil }
}

// scheduledBackups runs backups in simulated time until the test ends.
func scheduledBackups(t *testing.T, dir string, store *shelf) *Schedule {
	b := New(store, in("CLUSTER"), Config{Node: "n/1", Dir: dir, Interval: time.Hour, Retain: 3}, hclog.NewNullLogger())
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.Run(ctx)
	}()
	t.Cleanup(func() { cancel(); <-done })
	return b
}

// valueOf returns the value of a collector that has a single metric.
func valueOf(t *testing.T, collector prometheus.Collector) float64 {
	registry := prometheus.NewPedanticRegistry()
	require.NoError(t, registry.Register(collector))
	families, err := registry.Gather()
	require.NoError(t, err)
	metric := families[0].GetMetric()[0]
	return metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
}

func TestBackupsAreSavedOnScheduleAndTheNewestKept(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "made", "by the node")
	synctest.Test(t, func(t *testing.T) {
		store := &shelf{machine: fsm.New(fsm.Options{})}
		store.behind.Store(true)
		b := scheduledBackups(t, dir, store)
		time.Sleep(30 * time.Second)
		require.NoDirExists(t, dir, "a node that may be behind waits")

		store.behind.Store(false)
		time.Sleep(time.Minute)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "somebody else's"), nil, 0o600))
		for hour := range 5 {
			synctest.Wait()
			names, err := b.kept(time.Now())
			require.NoError(t, err)
			require.Len(t, names, min(hour+1, 3))
			manifest, _, err := backup.Read(filepath.Join(dir, names[len(names)-1].file))
			require.NoError(t, err)
			assert.Less(t, time.Since(manifest.Saved), time.Hour)
			assert.InDelta(t, time.Now().Unix(), valueOf(t, b.success), 3600)
			time.Sleep(time.Hour)
		}
		assert.FileExists(t, filepath.Join(dir, "somebody else's"))
		assert.Zero(t, valueOf(t, b.failures))
	})
}

func TestANodeThatStartsAgainDoesNotSaveBeforeItsTime(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		b := New(&shelf{machine: fsm.New(fsm.Options{})}, in("CLUSTER"), Config{Node: "n1", Dir: dir, Interval: time.Hour, Retain: 3}, hclog.NewNullLogger())
		require.True(t, b.ready(t.Context()))
		due := func() time.Duration {
			due, err := b.due(time.Now())
			require.NoError(t, err)
			return due
		}
		assert.LessOrEqual(t, due(), time.Duration(0))
		require.NoError(t, b.save(time.Now()))
		assert.InDelta(t, time.Hour, due(), float64(time.Second))
		time.Sleep(20 * time.Minute)
		assert.InDelta(t, 40*time.Minute, due(), float64(time.Second))
	})
}

func TestABackupThatFailsKeepsTheOldOnesAndIsTriedAgain(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backups")
	require.NoError(t, os.WriteFile(dir, nil, 0o600)) // a file is where the directory should be
	synctest.Test(t, func(t *testing.T) {
		b := scheduledBackups(t, dir, &shelf{machine: fsm.New(fsm.Options{})})
		time.Sleep(5*time.Minute + time.Second)
		assert.EqualValues(t, 6, valueOf(t, b.failures))
		assert.Error(t, b.Failure())
		require.NoError(t, os.Remove(dir))
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		names, err := b.kept(time.Now())
		require.NoError(t, err)
		assert.Len(t, names, 1)
		assert.NoError(t, b.Failure())
	})
}

func TestAnOldBackupThatCannotBeRemovedIsAFailureUntilItIsGone(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		config := Config{Node: "n", Dir: dir, Interval: time.Hour, Retain: 1}
		b := New(&shelf{machine: fsm.New(fsm.Options{})}, in("CLUSTER"), config, hclog.NewNullLogger())
		permitted := time.Now().Add(90 * time.Minute)
		b.remove = func(path string) error {
			if time.Now().Before(permitted) {
				return os.ErrPermission
			}
			return os.Remove(path)
		}
		go b.Run(t.Context())
		time.Sleep(80 * time.Minute)
		assert.ErrorIs(t, b.Failure(), os.ErrPermission)
		time.Sleep(15 * time.Minute)
		assert.NoError(t, b.Failure())
		assert.Len(t, files(t, b), 1)
	})
}

func TestAFailureNamesADanglingLink(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink("unmounted", link))
	for _, dir := range []string{link, link + "/", filepath.Join(link, "below")} {
		synctest.Test(t, func(t *testing.T) {
			b := scheduledBackups(t, dir, &shelf{machine: fsm.New(fsm.Options{})})
			synctest.Wait()
			assert.EqualError(t, b.Failure(), link+" is a symbolic link to unmounted, which does not exist")
		})
	}
}

func TestABackupThatHangsIsAFailureUntilItFinishes(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		resume := make(chan string)
		config := Config{Node: "n1", Dir: dir, Interval: time.Hour, Retain: 1, Ancestry: func() string { return <-resume }}
		b := New(&shelf{machine: fsm.New(fsm.Options{})}, in("CLUSTER"), config, hclog.NewNullLogger())
		go b.Run(ctx)
		time.Sleep(hangsAfter - time.Second)
		assert.NoError(t, b.Failure())
		time.Sleep(time.Second)
		assert.ErrorContains(t, b.Failure(), "has not finished after 5m0s")
		close(resume)
		synctest.Wait()
		assert.NoError(t, b.Failure())
	})
}

func TestNoBackupIsSavedOfACopyAndOneAtOnceAfterTheCut(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		store, index := &shelf{machine: fsm.New(fsm.Options{})}, uint64(0)
		apply := func(command fsm.Command) {
			index++
			command.Session, command.Seq = fsm.SessionID{1}, index
			store.machine.Apply(&raft.Log{Index: index, Data: fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)})
		}
		apply(fsm.Command{Op: fsm.OpOpenSession, Node: "n1"})
		apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove})
		b := scheduledBackups(t, dir, store)
		savedAfter := func(next fsm.Move, d time.Duration) int {
			synctest.Wait()
			apply(fsm.MoveCommand(store.State().Revision(), next, nil))
			time.Sleep(d)
			synctest.Wait()
			all, err := b.kept(time.Now())
			require.NoError(t, err)
			return len(all)
		}
		assert.Equal(t, 1, savedAfter(fsm.Move{Phase: fsm.Relay}, time.Minute))
		assert.Equal(t, 2, savedAfter(fsm.Move{Base: 1e12}, time.Minute))
		assert.Equal(t, 2, savedAfter(fsm.Move{Phase: fsm.Relay}, 3*time.Hour))
		assert.Zero(t, valueOf(t, b.failures))

		b.remove = func(string) error { return os.ErrPermission }
		assert.Equal(t, 3, savedAfter(fsm.Move{Base: 2e12}, time.Minute))
		assert.Equal(t, 3, savedAfter(fsm.Move{Phase: fsm.Relay}, time.Minute))
		assert.Equal(t, 4, savedAfter(fsm.Move{Base: 3e12}, 10*time.Minute), "an old backup that cannot be removed causes no further ones")
	})
}
