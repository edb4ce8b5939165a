package raftstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

var (
	damageSeed  = flag.Uint64("damage-seed", 1, "seed of the damage that tests do to files")
	damageFlips = flag.Int("damage-flips", 100, "bits to flip in each log, one at a time")
)

// seededRandom returns the source of a test's damage, and logs how to repeat it.
func seededRandom(t *testing.T) *rand.Rand {
	t.Helper()
	t.Logf("-damage-seed %d", *damageSeed)
	return rand.New(rand.NewPCG(*damageSeed, 0))
}

// contentOf returns a digest of everything that a node reads of its stores.
func contentOf(t testing.TB, s *Stores) string {
	t.Helper()
	sum := sha256.New()
	for _, key := range []string{keyOwner, KeyAddresses, KeyForming, keyVoteCandidate} {
		value, err := s.Stable.Get([]byte(key))
		fmt.Fprintf(sum, "%s %q %v\n", key, value, err)
	}
	for _, key := range []string{KeyCurrentTerm, keyVoteTerm} {
		value, err := s.Stable.GetUint64([]byte(key))
		fmt.Fprintf(sum, "%s %d %v\n", key, value, err)
	}
	first, err := s.Log.FirstIndex()
	require.NoError(t, err)
	last, err := s.Log.LastIndex()
	require.NoError(t, err)
	var line []byte
	for index := first; index <= last; index++ {
		var entry raft.Log
		if err := s.Log.GetLog(index, &entry); err != nil {
			fmt.Fprintln(sum, err)
		}
		line = line[:0]
		for _, number := range []uint64{entry.Index, entry.Term, uint64(entry.Type), uint64(len(entry.Data))} {
			line = binary.AppendUvarint(line, number)
		}
		line = append(line, entry.Data...)
		sum.Write(line)
	}
	return fmt.Sprintf("%d-%d %x", first, last, sum.Sum(nil)[:8])
}

// memoryDir returns a temporary directory, in memory if the system has a place for that. A sync costs nothing there.
func memoryDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "raftstore")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
	return dir
}

// mustOpenWithSmallSegments saves each later start from reading megabytes of zeros.
func mustOpenWithSmallSegments(t testing.TB, dir string) *Stores {
	t.Helper()
	small := func(name string, value, _ int64) int64 {
		if name == "SegmentBytes" {
			return 16 << 10
		}
		return value
	}
	s, err := Options{Vary: small}.Open(dir, nil, func(err error) { t.Error(err) }, hclog.NewNullLogger())
	require.NoError(t, err)
	return s
}

// filledDir returns the data directory of a node that has stopped, and the digest of its content. Entries take about 100 bytes.
func filledDir(t testing.TB, entries uint64, open func(testing.TB, string) *Stores) (dir, content string) {
	t.Helper()
	dir = memoryDir(t)
	s := open(t, dir)
	require.NoError(t, s.Stable.Set([]byte(KeyForming), []byte(`{"node-1":"A","node-2":"B"}`)))
	require.NoError(t, s.Stable.Set([]byte(keyOwner), []byte("node-2")))
	require.NoError(t, s.Stable.Set([]byte(KeyAddresses), []byte(`{"node-1":"h1:1"}`)))
	// The last entries have a transaction each, so that the file has older pages with the same keys.
	batch := make([]*raft.Log, entries-min(entries, 300))
	for i := range batch {
		batch[i] = &raft.Log{Index: uint64(i + 1), Term: 2, Data: fmt.Appendf(nil, "data of entry %d", i+1)}
	}
	for some := range slices.Chunk(batch, 100) {
		require.NoError(t, s.Log.StoreLogs(some))
	}
	fillStores(t, s, uint64(len(batch))+1, entries)
	require.NoError(t, s.Log.DeleteRange(1, entries/3))
	snapshot(t, s, entries/2)
	content = contentOf(t, s)
	require.NoError(t, s.Close())
	return dir, content
}

// pageNumbers returns the places of the bytes by which pages refer to others. If such a number is changed to that of an
// older page with the same keys, only the checksum of the whole file shows it.
func pageNumbers(file []byte, pages []int) map[int]bool {
	numbers := make(map[int]bool)
	for _, page := range pages {
		if file[page+8] == boltBranch {
			for i := range int(binary.NativeEndian.Uint16(file[page+10:])) {
				for n := range 8 {
					numbers[page+boltHeader*(i+1)+8+n] = true
				}
			}
		}
		if logs := bytes.Index(file[page:page+os.Getpagesize()], []byte("logs")); logs >= 0 {
			for n := range 8 {
				numbers[page+logs+4+n] = true
			}
		}
	}
	return numbers
}

// If a byte of the log's file other than a page number is changed, or the file is cut off anywhere, a start returns an
// error with the name of the file, or the node reads what was written. It never panics, neither here nor in a goroutine
// of bolt's, which would end this test.
func TestADamagedLogIsRefusedByNameOrReadAsItWas(t *testing.T) {
	skip.Slow(t)
	t.Run("6 entries in segments", func(t *testing.T) { testDamagedLog(t, 6, mustOpenWithSmallSegments) })
	t.Run("5 entries", func(t *testing.T) { testDamagedLog(t, 5, mustOpenUnmigrated) })
	t.Run("300 entries", func(t *testing.T) { testDamagedLog(t, 300, mustOpenUnmigrated) })
	t.Run("6000 entries", func(t *testing.T) { testDamagedLog(t, 6000, mustOpenUnmigrated) })
}

func testDamagedLog(t *testing.T, entries uint64, open func(testing.TB, string) *Stores) {
	random := seededRandom(t)
	dir, content := filledDir(t, entries, open)
	path := filepath.Join(dir, BoltFile)
	require.NoError(t, unseal(path)) // a node that was killed leaves no checksum
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	var used []int // offsets of the pages that are not empty
	for at := 0; at < len(whole); at += os.Getpagesize() {
		if bytes.ContainsFunc(whole[at:at+os.Getpagesize()], func(r rune) bool { return r != 0 }) {
			used = append(used, at)
		}
	}
	try := func(what string, data []byte) (refused bool) {
		t.Helper()
		require.NoError(t, os.Remove(path))
		require.NoError(t, os.WriteFile(path, data, 0o600))
		s, err := OpenUnmigrated(dir, func(err error) { assert.NoError(t, err, what) }, hclog.NewNullLogger())
		if err != nil {
			require.ErrorIs(t, err, ErrDamaged, what)
			require.ErrorContains(t, err, path, what)
			require.ErrorContains(t, err, "leasehold repair", what)
			return true
		}
		require.Equal(t, content, contentOf(t, s), what)
		require.NoError(t, s.Close())
		require.NoError(t, unseal(path))
		return false
	}
	require.False(t, try("whole", whole))

	refused, numbers := 0, pageNumbers(whole, used)
	for range *damageFlips {
		at := used[random.IntN(len(used))]
		switch random.IntN(3) {
		case 0:
			at += random.IntN(boltHeader)
		case 1:
			at += random.IntN(512) // mostly elements
		case 2:
			at += random.IntN(os.Getpagesize())
		}
		if numbers[at] {
			continue
		}
		was := whole[at]
		whole[at] ^= 1 << random.IntN(8)
		if try(fmt.Sprintf("byte %d is %#x instead of %#x", at, whole[at], was), whole) {
			refused++
		}
		whole[at] = was
	}
	assert.Positive(t, refused)
	for range 20 {
		end := random.IntN(used[len(used)-1] + 1)
		assert.True(t, try(fmt.Sprintf("%d bytes left of %d", end, len(whole)), whole[:end]), "%d bytes left", end)
	}
}

// If a node has stopped in good order, any changed bit in its log is noticed.
func TestAnyDamageToTheLogOfAStoppedNodeIsRefused(t *testing.T) {
	random := seededRandom(t)
	dir, content := filledDir(t, 20, mustOpenUnmigrated)
	path := filepath.Join(dir, BoltFile)
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	meta, err := verifyMeta(path)
	require.NoError(t, err)
	verify := func(data []byte) error {
		require.NoError(t, os.WriteFile(path, data, 0o600))
		return verifyBolt(path, &raft.SnapshotMeta{Index: 10})
	}
	require.NoError(t, verify(whole))
	refused := func(data []byte, what string, args ...any) {
		t.Helper()
		err := verify(data)
		require.ErrorIs(t, err, ErrDamaged, what, args)
		require.ErrorContains(t, err, path)
	}
	root := int(meta.root) * os.Getpagesize()
	for at := root; at < root+512; at++ { // the root page, which refers to the newest pages and not to older ones
		flipped := bytes.Clone(whole)
		flipped[at] ^= 1 << random.IntN(8)
		refused(flipped, "byte %d is %#x instead of %#x", at, flipped[at], whole[at])
	}
	for range 200 {
		at := random.IntN(len(whole))
		flipped := bytes.Clone(whole)
		flipped[at] ^= 1 << random.IntN(8)
		refused(flipped, "byte %d is %#x instead of %#x", at, flipped[at], whole[at])
		refused(whole[:at], "%d bytes", at)
	}

	// A checksum that is damaged or older than the last transaction is ignored. A node that runs has deleted it.
	require.NoError(t, os.WriteFile(path, whole, 0o600))
	seal, err := os.ReadFile(path + boltSum)
	require.NoError(t, err)
	for at := range seal {
		flipped := bytes.Clone(seal)
		flipped[at] ^= 1 << random.IntN(8)
		require.NoError(t, os.WriteFile(path+boltSum, flipped, 0o600))
		require.NoError(t, verifyBolt(path, &raft.SnapshotMeta{Index: 10}))
	}
	s := mustOpenUnmigrated(t, dir)
	require.NoFileExists(t, path+boltSum)
	require.Equal(t, content, contentOf(t, s))
	require.NoError(t, s.Close())
	require.NoError(t, os.WriteFile(path+boltSum, seal, 0o600))
	require.NoError(t, verifyBolt(path, &raft.SnapshotMeta{Index: 10}))
}

// If a bit of a snapshot is changed, or one of its files is cut off anywhere, the start or the reading of the state
// fails with the name of the snapshot, or the snapshot means what it meant before.
func TestADamagedSnapshotIsRefusedByNameOrReadAsItWas(t *testing.T) {
	random := seededRandom(t)
	dir, _ := filledDir(t, 20, mustOpenUnmigrated)
	s := mustOpenUnmigrated(t, dir)
	_, wire := raft.NewInmemTransport("node-1")
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, 15, 2, raft.Configuration{Servers: []raft.Server{{ID: "node-1", Address: "node-1"}}}, 3, wire)
	require.NoError(t, err)
	_, err = sink.Write([]byte("a later state"))
	require.NoError(t, err)
	require.NoError(t, sink.Close())
	read := func(s *Stores) (content string) {
		listed, err := s.Snapshots.List()
		require.NoError(t, err)
		done := make(chan struct{})
		go func() { // a store that fails ends this goroutine
			defer close(done)
			meta, data, err := s.Snapshots.Open(listed[0].ID)
			require.NoError(t, err)
			defer data.Close()
			state, err := io.ReadAll(data)
			require.NoError(t, err)
			content = fmt.Sprintf("%+v %s", meta, state)
		}()
		<-done
		return content
	}
	content := read(s)
	require.NoError(t, s.Close())
	files, err := filepath.Glob(filepath.Join(dir, SnapshotDir, "2-15-*", "*"))
	require.NoError(t, err)
	require.Len(t, files, 3)
	for _, path := range files {
		whole, err := os.ReadFile(path)
		require.NoError(t, err)
		for range 150 {
			other := bytes.Clone(whole)
			at := random.IntN(len(whole))
			what := fmt.Sprintf("%s cut at %d", filepath.Base(path), at)
			if random.IntN(5) == 0 {
				other = other[:at]
			} else {
				other[at] ^= 1 << random.IntN(8)
				what = fmt.Sprintf("%s with %#x instead of %#x at %d", filepath.Base(path), other[at], whole[at], at)
			}
			require.NoError(t, os.WriteFile(path, other, 0o600))
			var fatal error
			s, err := OpenUnmigrated(dir, func(err error) { fatal = err }, hclog.NewNullLogger())
			if err == nil {
				if now := read(s); fatal == nil {
					require.Equal(t, content, now, what)
				}
				require.NoError(t, s.Close())
				err = fatal
			}
			if err != nil {
				require.ErrorIs(t, err, ErrDamaged, what)
				require.ErrorContains(t, err, filepath.Base(filepath.Dir(path)), what)
			}
		}
		require.NoError(t, os.WriteFile(path, whole, 0o600))
	}
}

// A file that bolt has written is never refused, whatever the operations on it were.
func TestALogThatIsWholeIsNeverRefused(t *testing.T) {
	skip.Slow(t)
	rapid.Check(t, func(r *rapid.T) {
		dir, err := os.MkdirTemp("", "whole")
		require.NoError(t, err)
		defer os.RemoveAll(dir)
		path := filepath.Join(dir, BoltFile)
		s, err := openBolt(path, nil, hclog.NewNullLogger())
		require.NoError(r, err)
		defer func() { _ = s.Close() }()
		log, stable := checkedLog{s}, newVoteStore(checkedStable{s})
		first, next, term := uint64(1), uint64(1), uint64(0)
		for range rapid.IntRange(1, 30).Draw(r, "steps") {
			switch rapid.SampledFrom([]string{"append", "append", "append", "forget", "cut", "set", "vote", "reopen"}).Draw(r, "step") {
			case "append":
				var entries []*raft.Log
				size := rapid.SampledFrom([]int{0, 50, 3000, 20_000, 300_000}).Draw(r, "size")
				for range rapid.IntRange(1, 300_000/max(size, 1000)).Draw(r, "entries") {
					entries = append(entries, &raft.Log{Index: next, Term: 1, Data: make([]byte, size)})
					next++
				}
				require.NoError(r, log.StoreLogs(entries))
			case "forget":
				if next > first {
					upTo := rapid.Uint64Range(first, next-1).Draw(r, "up to")
					require.NoError(r, log.DeleteRange(first, upTo))
					first = upTo + 1
				}
			case "cut":
				if next > first {
					from := rapid.Uint64Range(first, next-1).Draw(r, "from")
					require.NoError(r, log.DeleteRange(from, next-1))
					next = from
				}
			case "set":
				key := rapid.SampledFrom([]string{keyOwner, KeyAddresses, KeyForming, "LeaseholdOfLater"}).Draw(r, "key")
				require.NoError(r, stable.Set([]byte(key), make([]byte, rapid.IntRange(0, 2000).Draw(r, "length"))))
			case "vote":
				term++
				require.NoError(r, stable.SetUint64([]byte(KeyCurrentTerm), term))
				require.NoError(r, stable.SetUint64([]byte(keyVoteTerm), term))
				require.NoError(r, stable.Set([]byte(keyVoteCandidate), []byte("node-1")))
			case "reopen":
				require.NoError(r, s.Close())
				s, err = open(path)
				require.NoError(r, err)
				log, stable = checkedLog{s}, newVoteStore(checkedStable{s})
			}
		}
		require.NoError(r, s.Close())
		require.NoError(r, verifyBolt(path, &raft.SnapshotMeta{Index: first - 1}))
		s, err = open(path)
		require.NoError(r, err)
	})
}

// This version reads a number from a version without checksums, and that version reads a number from this one.
func TestTheTermIsReadByVersionsWithoutItsChecksum(t *testing.T) {
	path := filepath.Join(t.TempDir(), BoltFile)
	require.NoError(t, createBolt(path, nil))
	s, err := open(path)
	require.NoError(t, err)
	defer s.Close()
	stable := checkedStable{s}
	require.NoError(t, s.SetUint64([]byte(KeyCurrentTerm), 7))
	term, err := stable.GetUint64([]byte(KeyCurrentTerm))
	require.NoError(t, err)
	require.EqualValues(t, 7, term)
	require.NoError(t, stable.SetUint64([]byte(KeyCurrentTerm), 8))
	term, err = s.GetUint64([]byte(KeyCurrentTerm))
	require.NoError(t, err)
	require.EqualValues(t, 8, term)
}
