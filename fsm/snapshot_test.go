package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// lively returns a machine that has at least one of everything that a snapshot contains.
func lively(t testing.TB) *Machine {
	m := opened(t)
	m.Apply(entry(2, 3, Command{Op: OpForm, Incarnations: map[string]string{"n1": "i1", "n2": "i2"}}))
	m.Apply(entry(3, 3, Command{Op: OpOpenSession, Session: SessionID{7}, Node: "n2"}))
	m.Apply(entry(4, 3, Command{Op: OpOpenSession, Session: SessionID{8}, Node: "n2"}))
	m.Apply(entry(5, 3, create(1, "x"), create(2, "y"), create(2, "other"), create(3, "x")))
	m.Apply(entry(6, 4, update(4, "x", "second"), update(5, "x", "third"), remove(6, "y"), create(7, "y"), update(8, "none", "")))
	return m
}

func TestSnapshotRestoreIsIdentity(t *testing.T) {
	m := lively(t)
	snapshot := snapshotOf(t, m)
	copied := restored(t, Options{}, snapshot)
	require.Equal(t, snapshot, snapshotOf(t, copied))
	require.Equal(t, versions(m.State(), "leases", "", ""), versions(copied.State(), "leases", "", ""))
	require.Equal(t, FirstRevision, int(copied.History().Oldest()))
	require.Equal(t, m.History().Bytes(), copied.History().Bytes())
	want, _, err := m.History().After(FirstRevision, 100)
	require.NoError(t, err)
	got, _, err := copied.History().After(FirstRevision, 100)
	require.NoError(t, err)
	require.Len(t, got, 6)
	for i := range want {
		require.Equal(t, changeOf(want[i]), changeOf(got[i]))
	}
	require.Same(t, copied.State().Get(Key{"leases", "a", "x"}), got[3].Object, "one version is one object")
	require.Same(t, got[2].Object, got[3].Previous)
	index, term := copied.Applied()
	require.Equal(t, []uint64{6, 4}, []uint64{index, term})
	incarnation, ok := copied.Incarnation("n2")
	require.True(t, ok)
	require.Equal(t, "i2", incarnation)
	_, ok = copied.Incarnation("n3")
	require.False(t, ok)
}

func TestSnapshotIsOfItsOwnIndex(t *testing.T) {
	m := lively(t)
	want := snapshotOf(t, m)
	taken, err := m.Snapshot()
	require.NoError(t, err)
	m.Apply(entry(7, 4, create(9, "z"), update(10, "x", "later"), remove(11, "y")))
	m.Apply(entry(8, 4, Command{Op: OpOpenSession, Session: SessionID{9}, Node: "n1"}, Command{Op: OpCompact, Revision: 1 << 60}))
	var s sink
	require.NoError(t, taken.Persist(&s))
	require.Equal(t, want, s.Bytes(), "what came after a snapshot was taken does not show in it")
}

func TestTornSnapshotIsRefused(t *testing.T) {
	m := lively(t)
	before := snapshotOf(t, m)
	snapshot := snapshotOf(t, wide(t))
	refuse := func(what string, data []byte) {
		err := m.Restore(readCloser(data))
		assert.ErrorIs(t, err, ErrSnapshot, what)
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range 300 {
		n := random.IntN(len(snapshot))
		refuse(fmt.Sprintf("cut at %d", n), snapshot[:n])
		damaged := bytes.Clone(snapshot)
		damaged[n] ^= 1 << random.IntN(8)
		refuse(fmt.Sprintf("a bit flipped in byte %d", n), damaged)
	}
	small := snapshotOf(t, lively(t))
	for n := range small {
		refuse(fmt.Sprintf("small one cut at %d", n), small[:n])
	}
	refuse("goes on", append(bytes.Clone(snapshot), 0))
	require.Equal(t, before, snapshotOf(t, m), "a refused snapshot changes nothing")
}

func TestSnapshotWhoseEventsContradictItsObjectsIsRefused(t *testing.T) {
	x, y := Key{"leases", "a", "x"}, Key{"leases", "a", "y"}
	version := func(key Key, revision uint64) *Object { return &Object{Key: key, Revision: FirstRevision + revision} }
	event := func(kind EventType, object, previous *Object) Event {
		return Event{Type: kind, Revision: object.Revision, Object: object, Previous: previous}
	}
	x0, x1, x2, y2 := version(x, 0), version(x, 1), version(x, 2), version(y, 2)
	for name, c := range map[string]struct {
		objects []*Object
		events  []Event
	}{
		"an added object is missing":          {nil, []Event{event(Added, x1, nil)}},
		"a modified object is missing":        {nil, []Event{event(Modified, x1, x0)}},
		"a deleted object is there":           {[]*Object{x0}, []Event{event(Deleted, x1, x0)}},
		"an object is older than its event":   {[]*Object{x0}, []Event{event(Modified, x1, x0)}},
		"an object is added twice":            {[]*Object{x2}, []Event{event(Added, x1, nil), event(Added, x2, nil)}},
		"a deleted object is modified":        {[]*Object{x2}, []Event{event(Deleted, x1, x0), event(Modified, x2, x1)}},
		"a change passes over the one before": {[]*Object{x2}, []Event{event(Modified, x1, x0), event(Modified, x2, x0)}},
		"a previous version has no event":     {[]*Object{x1, y2}, []Event{event(Added, x1, nil), event(Modified, y2, version(y, 1))}},
		"another key has the same id":         {[]*Object{version(Key{"leases", "a/b", "c"}, 1)}, []Event{event(Added, version(Key{"leases", "a", "b/c"}, 1), nil)}},
	} {
		records := headRecord(uint64(len(c.events)), 0, uint64(len(c.objects)))
		for _, object := range c.objects {
			records = object.appendTo(records)
		}
		for _, e := range c.events {
			records = e.Object.appendTo(append(records, byte(e.Type), objectInline))
			if e.Previous == nil {
				records = append(records, objectAbsent)
			} else {
				records = e.Previous.appendTo(append(records, objectInline))
			}
		}
		err := New(Options{}).Restore(checksummed(t, LevelFirst, records))
		assert.ErrorIs(t, err, ErrSnapshot, name)
		assert.ErrorContains(t, err, "is inconsistent with", name)
	}
}

func TestSnapshotWithOneSessionTwiceIsRefused(t *testing.T) {
	record := sharedSession{sessionOne, &session{node: "n1"}}
	require.NoError(t, New(Options{}).Restore(checksummed(t, LevelFirst, record.appendTo(headRecord(0, 1, 0)))))
	twice := record.appendTo(record.appendTo(headRecord(0, 2, 0)))
	require.ErrorIs(t, New(Options{}).Restore(checksummed(t, LevelFirst, twice)), ErrSnapshot)
}

func TestSnapshotWithAnUnknownLevelInItsHeadIsRefused(t *testing.T) {
	of := func(level uint64) io.ReadCloser {
		return checksummed(t, LevelNewest, (&view{level: level}).appendLevelFields(headRecord(0, 0, 0)))
	}
	require.NoError(t, New(Options{}).Restore(of(LevelNewest)))
	require.ErrorIs(t, New(Options{}).Restore(of(LevelNewest+1)), ErrSnapshot)
}

// headRecord returns the first record of a snapshot whose history begins after FirstRevision.
func headRecord(events, sessions, objects uint64) (record []byte) {
	for _, number := range []uint64{9, 1, FirstRevision + events, FirstRevision, 1 << 20, sessions, 0, objects} {
		record = binary.AppendUvarint(record, number)
	}
	return appendMap(record, nil)
}

// checksummed returns a snapshot of any records, with correct checksums.
func checksummed(t *testing.T, level uint64, records []byte) io.ReadCloser {
	var data bytes.Buffer
	w, err := newBlockWriter(&data, level)
	require.NoError(t, err)
	w.buffer = append(w.buffer, records...)
	require.NoError(t, w.finish())
	return io.NopCloser(&data)
}

// wide returns a machine whose snapshot takes several blocks.
func wide(t testing.TB) *Machine {
	m := opened(t)
	for i := range uint64(40) {
		name := fmt.Sprint(i)
		m.Apply(entry(2+i, 1, create(2*i+1, name), update(2*i+2, name, string(make([]byte, 5000)))))
	}
	return m
}

func TestBlocksDoNotChangePlaces(t *testing.T) {
	snapshot := snapshotOf(t, wide(t))
	first := len(snapshotMagic) + 1
	second := first + blockHeaderSize + int(uint32(snapshot[first])|uint32(snapshot[first+1])<<8|uint32(snapshot[first+2])<<16)
	third := second + blockHeaderSize + int(uint32(snapshot[second])|uint32(snapshot[second+1])<<8|uint32(snapshot[second+2])<<16)
	swapped := bytes.Join([][]byte{snapshot[:first], snapshot[second:third], snapshot[first:second], snapshot[third:]}, nil)
	require.ErrorContains(t, New(Options{}).Restore(readCloser(swapped)), "checksum does not match")
}

func TestUnreadableSnapshotIsNotCalledDamaged(t *testing.T) {
	broken := errors.New("disk on fire")
	snapshot := snapshotOf(t, lively(t))
	from := io.MultiReader(bytes.NewReader(snapshot[:20]), failing{broken})
	err := New(Options{}).Restore(io.NopCloser(from))
	require.ErrorIs(t, err, broken)
	require.NotErrorIs(t, err, ErrSnapshot)
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error)  { return 0, f.err }
func (f failing) Write([]byte) (int, error) { return 0, f.err }

// fullDisk is a sink that fails after room bytes.
type fullDisk struct {
	sink
	room int
}

func (d *fullDisk) Write(data []byte) (int, error) {
	if d.room -= len(data); d.room < 0 {
		return 0, errors.New("no space left")
	}
	return len(data), nil
}

func TestFailedPersistCancels(t *testing.T) {
	m := wide(t)
	for _, room := range []int{0, 20, 100_000} {
		taken, err := m.Snapshot()
		require.NoError(t, err)
		disk := &fullDisk{room: room}
		require.ErrorContains(t, taken.Persist(disk), "no space left")
		require.True(t, disk.cancelled)
		require.False(t, disk.closed)
	}
}

func TestTailIsBounded(t *testing.T) {
	m := wide(t)
	for _, c := range []struct {
		options Options
		events  int
	}{
		{Options{TailEvents: -1}, 0},
		{Options{TailBytes: -1}, 0},
		{Options{TailEvents: 7}, 7},
		{Options{TailBytes: 3000}, 11}, // each takes 256 bytes and one or two of the previous version's data
		{Options{}, 80},
	} {
		m.options = New(c.options).options
		copied := restored(t, c.options, snapshotOf(t, m))
		require.Equal(t, m.State().Revision()-uint64(c.events), copied.History().Oldest(), "%+v", c.options)
		past, err := copied.History().At(copied.History().Oldest())
		require.NoError(t, err)
		original, err := m.History().At(copied.History().Oldest())
		require.NoError(t, err)
		require.Equal(t, versions(original, "leases", "", ""), versions(past, "leases", "", ""))
	}
}

// TestRestoreWakesEveryone restores a snapshot into a machine that has watches and waiting callers.
func TestRestoreWakesEveryone(t *testing.T) {
	ahead := lively(t)
	ahead.options.TailEvents = 2
	m := opened(t)
	history, ctx := m.History(), withDeadline(t)
	_, more, err := history.After(FirstRevision, 10)
	require.NoError(t, err)
	_, future, err := history.After(FirstRevision+4, 10)
	require.NoError(t, err)
	waited := make(chan error)
	go func() { waited <- m.WaitIndex(ctx, 6) }()
	go func() { waited <- m.WaitRevision(ctx, FirstRevision+6) }()

	require.NoError(t, m.Restore(readCloser(snapshotOf(t, ahead))))
	require.NoError(t, <-waited)
	require.NoError(t, <-waited)
	<-more
	_, _, err = history.After(FirstRevision, 10)
	require.ErrorIs(t, err, ErrExpired)
	<-future
	events, _, err := history.After(FirstRevision+4, 10)
	require.NoError(t, err)
	require.Len(t, events, 2)
}

func TestRestoreDoesNotGoBack(t *testing.T) {
	m := opened(t)
	m.Apply(entry(2, 1, create(1, "x")))
	former := snapshotOf(t, m)
	m.Apply(entry(3, 1, create(2, "y")))
	before := snapshotOf(t, m)
	require.ErrorContains(t, m.Restore(readCloser(former)), "applied index 3")
	require.Equal(t, before, snapshotOf(t, m))
}

func FuzzRestore(f *testing.F) {
	f.Add(snapshotOf(f, lively(f)))
	f.Add(snapshotOf(f, New(Options{})))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := New(Options{})
		if err := m.Restore(readCloser(data)); err != nil {
			return
		}
		snapshotOf(t, m)
	})
}

// FuzzRestoreRecords gives the decoder arbitrary records with correct checksums.
func FuzzRestoreRecords(f *testing.F) {
	snapshot := snapshotOf(f, lively(f))
	f.Add(snapshot[len(snapshotMagic)+1+blockHeaderSize : len(snapshot)-blockHeaderSize])
	f.Fuzz(func(t *testing.T, records []byte) {
		m := New(Options{})
		if err := m.Restore(checksummed(t, LevelFirst, records)); err != nil {
			require.ErrorIs(t, err, ErrSnapshot)
			return
		}
		again := restored(t, Options{}, snapshotOf(t, m))
		require.Equal(t, snapshotOf(t, m), snapshotOf(t, again))
		_, err := m.History().At(m.History().Oldest())
		require.NoError(t, err)
	})
}
