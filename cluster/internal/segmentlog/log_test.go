package segmentlog

import (
	"bytes"
	"errors"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const testSegment = 4096

// disk is a log with the entries that it must hold.
type disk struct {
	*Log
	t     require.TestingT
	dir   string
	saved []byte
	full  atomic.Bool // the list cannot be saved
	want  []*raft.Log
	term  uint64 // differs for each append
}

func newDisk(t require.TestingT, dir string) *disk {
	d := &disk{t: t, dir: dir}
	require.NoError(t, d.open())
	return d
}

func (d *disk) open() (err error) {
	d.Log, err = Open(Config{Dir: d.dir, List: d.saved, SegmentBytes: testSegment, Logger: hclog.NewNullLogger(), SaveList: func(list []byte) error {
		if d.full.Load() {
			return syscall.ENOSPC
		}
		d.saved = list
		return nil
	}})
	return err
}

// kill closes the files without an orderly stop.
func (d *disk) kill() { require.NoError(d.t, d.wal.Close()) }

func (d *disk) next() uint64 {
	if len(d.want) == 0 {
		return 10
	}
	return d.want[len(d.want)-1].Index + 1
}

func (d *disk) store(from uint64, sizes ...int) (entries []*raft.Log) {
	d.term++
	for i, size := range sizes {
		entries = append(entries, &raft.Log{Index: from + uint64(i), Term: d.term, Data: bytes.Repeat([]byte{byte(d.term%3 + 1)}, size)})
	}
	require.NoError(d.t, d.StoreLogs(entries))
	return entries
}

func (d *disk) append(sizes ...int) { d.want = append(d.want, d.store(d.next(), sizes...)...) }

func (d *disk) check() {
	first, last, err := bounds(d)
	require.NoError(d.t, err)
	if len(d.want) == 0 {
		require.Zero(d.t, first+last)
		return
	}
	require.Equal(d.t, [2]uint64{d.want[0].Index, d.next() - 1}, [2]uint64{first, last})
	var got raft.Log
	for _, want := range d.want {
		require.NoError(d.t, d.GetLog(want.Index, &got))
		require.Equal(d.t, want.Term, got.Term)
		require.Equal(d.t, want.Data, got.Data)
	}
	require.ErrorIs(d.t, d.GetLog(first-1, &got), raft.ErrLogNotFound)
	require.ErrorIs(d.t, d.GetLog(last+1, &got), raft.ErrLogNotFound)
}

func (d *disk) segments() (paths []string) {
	for _, info := range d.list.current.Load().Segments {
		paths = append(paths, segmentPath(d.dir, info))
	}
	return paths
}

func (d *disk) read(path string) []byte {
	data, err := os.ReadFile(path)
	require.NoError(d.t, err)
	return data
}

// losePower appends entries, and lets only some sectors of that write reach the disk.
func (d *disk) losePower(t *rapid.T, sizes []int) {
	d.kill()
	require.NoError(t, d.open()) // no new segment is being begun now
	path, saved := slices.Max(d.segments()), d.saved
	before := d.read(path)
	entries := d.store(d.next(), sizes...)
	d.kill()
	written := d.read(path)
	c := scan(written)
	appendTrailer(written[:c.end], int64(c.end), int64(c.lastAppend)) // as before the sync
	torn := append(before, make([]byte, max(0, len(written)-len(before)))...)
	for at := 0; at < len(written); at += 512 {
		if rapid.IntRange(0, 3).Draw(t, "sector") > 0 {
			copy(torn[at:], written[at:min(at+512, len(written))])
		}
	}
	if bytes.Equal(torn[:c.end], written[:c.end]) {
		d.want = append(d.want, entries...)
	}
	require.NoError(t, os.WriteFile(path, torn, 0o600))
	d.saved = saved
	require.NoError(t, d.open())
}

func TestTheLogKeepsWhatItAcknowledgedThroughCrashes(t *testing.T) {
	newDir, sizes := t.TempDir, rapid.SliceOfN(rapid.SampledFrom([]int{1, 50, 700, 2500}), 1, 3)
	rapid.Check(t, func(t *rapid.T) {
		d := newDisk(t, newDir())
		defer func() { _ = d.Close() }()
		some := func(t *rapid.T) int {
			if len(d.want) == 0 {
				t.Skip("the log is empty")
			}
			return rapid.IntRange(0, len(d.want)-1).Draw(t, "entry")
		}
		t.Repeat(map[string]func(*rapid.T){
			"":       func(*rapid.T) { d.check() },
			"append": func(t *rapid.T) { d.append(sizes.Draw(t, "sizes")...) },
			"gap":    func(t *rapid.T) { d.want = d.store(d.next()+5, sizes.Draw(t, "sizes")...) },
			"delete head": func(t *rapid.T) {
				i := some(t)
				to := d.want[i].Index
				require.NoError(t, d.DeleteRange(d.want[0].Index, to))
				d.want = d.want[i+1:]
			},
			"delete tail": func(t *rapid.T) {
				i := some(t)
				require.NoError(t, d.DeleteRange(d.want[i].Index, d.next()-1))
				d.want = d.want[:i]
			},
			"stop": func(t *rapid.T) { require.NoError(t, errors.Join(d.Close(), d.open())) },
			"power loss": func(t *rapid.T) {
				d.append(1)
				d.losePower(t, sizes.Draw(t, "sizes"))
			},
		})
	})
}

func TestTheLogGoesOnAfterItFailedToBeginASegment(t *testing.T) {
	d := newDisk(t, t.TempDir())
	d.append(1)
	d.full.Store(true)
	d.append(testSegment)
	require.ErrorIs(t, d.StoreLog(&raft.Log{Index: d.next()}), syscall.ENOSPC)
	d.kill()
	d.full.Store(false)
	require.NoError(t, d.open())
	defer d.Close()
	d.append(1)
	d.check()
	files, err := filepath.Glob(filepath.Join(d.dir, "*"))
	require.NoError(t, err)
	assert.Equal(t, d.segments(), files)
}

func TestDamageToTheLogOfAKilledNodeIsRefusedByName(t *testing.T) {
	d := newDisk(t, t.TempDir())
	for range 20 {
		d.append(100, 150)
	}
	d.kill()
	paths := d.segments()
	require.Len(t, paths, 2)
	refused := func(path string) bool {
		_, err := Verify(d.dir, d.saved)
		damage, ok := errors.AsType[*DamageError](err)
		return ok && damage.Path == path
	}
	for i, path := range paths {
		whole := d.read(path)
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		require.NoError(t, err)
		for at := range scan(whole).end {
			_, _ = file.WriteAt([]byte{whole[at] ^ 1<<(at/8%8)}, int64(at))
			unused := at%8 >= 1 && at%8 <= 3 && bytes.HasPrefix(whole[at-at%8:], []byte{3, 0, 0, 0}) // of a commit frame
			require.True(t, refused(path) || unused, "byte %d of %s", at, path)
			_, _ = file.WriteAt(whole[at:at+1], int64(at))
		}
		require.NoError(t, file.Close())
		for _, other := range [][]byte{nil, whole[:1000], whole[:testSegment-1], d.read(paths[1-i])} {
			require.NoError(t, os.WriteFile(path, other, 0o600))
			assert.True(t, refused(path), "%d bytes", len(other))
		}
		require.NoError(t, os.Remove(path))
		assert.True(t, refused(path))
		require.NoError(t, os.WriteFile(path, whole, 0o600))
	}
	require.NoError(t, d.open())
	d.check()
	require.NoError(t, d.Close())
	require.NoError(t, os.WriteFile(paths[1], make([]byte, testSegment), 0o600))
	assert.True(t, refused(paths[1]), "after an orderly stop, a segment of zeros is not taken for a new one")
}

func TestTheStandardLoggerIsLeftAlone(t *testing.T) {
	assert.IsType(t, os.Stderr, log.Writer())
	assert.Equal(t, log.LstdFlags, log.Flags())
}
