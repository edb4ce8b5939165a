package reload

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// watched is a Reloader with one file, which holds "one" at first.
type watched struct {
	*Reloader
	t       *testing.T
	path    string
	inUse   string
	refusal error // what Use returns
	reads   int
	log     strings.Builder
}

func watch(t *testing.T) *watched {
	w := &watched{t: t, path: filepath.Join(t.TempDir(), "file")}
	w.Reloader = New(hclog.New(&hclog.LoggerOptions{Output: &w.log}))
	w.write("one")
	require.NoError(t, w.Add(Part{
		Paths: Fixed(w.path),
		Read:  func(paths []string) ([]File, error) { w.reads++; return readAll(paths) },
		Use: func(files []File) error {
			if w.refusal == nil {
				w.inUse = string(files[0].Data)
			}
			return w.refusal
		},
	}))
	return w
}

// write gives the file the same time at each call.
func (w *watched) write(text string) {
	require.NoError(w.t, os.WriteFile(w.path, []byte(text), 0o600))
	require.NoError(w.t, os.Chtimes(w.path, time.Unix(1e9, 0), time.Unix(1e9, 0)))
}

func (w *watched) poll(times int) {
	for range times {
		w.Poll()
	}
}

func (w *watched) status() Status  { return w.Statuses()[0] }
func (w *watched) complaints() int { return strings.Count(w.log.String(), "[ERROR]") }

func TestReadNowUsesAPartThatNeedsTheChangeOfALaterOne(t *testing.T) {
	w := watch(t)
	require.NoError(t, w.Add(Part{Paths: Fixed(w.path), Use: func([]File) error { w.refusal = nil; return nil }}))
	w.refusal = errors.New("it conflicts with the other part")
	w.write("two")
	w.ReadNow()
	assert.Equal(t, "two", w.inUse)
	assert.Zero(t, w.status().Failures)
	assert.Zero(t, w.complaints())
}

func TestAChangeIsUsedOnceItRests(t *testing.T) {
	w := watch(t)
	for _, text := range []string{"t", "tw", "two"} {
		w.write(text)
		w.poll(1)
		assert.Equal(t, "one", w.inUse)
	}
	w.poll(1)
	assert.Equal(t, "two", w.inUse, "size and time are those of the first content")
}

func TestAFaultCountsOnceAndIsLoggedEveryMinute(t *testing.T) {
	w := watch(t)
	require.NoError(t, os.Remove(w.path))
	w.poll(1 + int(time.Minute/PollEvery))
	assert.Equal(t, 1, w.complaints())
	w.poll(1)
	assert.Equal(t, 2, w.complaints())
	w.ReadNow()
	assert.Equal(t, 3, w.complaints())
	assert.ErrorIs(t, w.status().Fault, os.ErrNotExist)
	assert.Equal(t, 1, w.status().Failures)

	w.write("one")
	w.poll(2)
	assert.NoError(t, w.status().Fault)
	require.NoError(t, os.Remove(w.path))
	w.poll(2)
	assert.Equal(t, 2, w.status().Failures, "the same fault after a repair is a new one")
}

func TestRefusedContentIsTriedAgain(t *testing.T) {
	w := watch(t)
	before := w.status()
	w.refusal = errors.New("not valid yet")
	w.write("two")
	w.poll(2)
	assert.Equal(t, Status{Fault: w.refusal, Failures: 1, Loaded: before.Loaded, Digest: before.Digest}, w.status())

	w.refusal = nil
	w.poll(retryEvery)
	assert.Equal(t, "two", w.inUse)
	assert.NoError(t, w.status().Fault)
}

func TestALargeFileIsReadSeldomUnlessItChanges(t *testing.T) {
	w := watch(t)
	w.write("a" + strings.Repeat(" ", largeBytes))
	w.poll(2)
	require.Equal(t, "a", w.inUse[:1])

	w.reads = 0
	w.poll(rereadEvery)
	assert.Equal(t, 1, w.reads)

	// The file keeps its size and its modification time. Polls are a second apart, so the file system's clock advances between them.
	for before := changeTime(t, w.path); changeTime(t, w.path) == before; {
		w.write("b" + strings.Repeat(" ", largeBytes))
	}
	w.poll(2)
	assert.Equal(t, "b", w.inUse[:1])
}

func changeTime(t *testing.T, path string) unix.Timespec {
	var info unix.Stat_t
	require.NoError(t, unix.Stat(path, &info))
	return info.Ctim
}

func TestALargeFileIsRolledBackAfterReadNow(t *testing.T) {
	w := watch(t)
	for _, version := range []string{"a", "b"} {
		require.NoError(t, os.WriteFile(w.path+version, []byte(version+strings.Repeat(" ", largeBytes)), 0o600))
	}
	link := func(version string) {
		require.NoError(t, os.Remove(w.path))
		require.NoError(t, os.Symlink(w.path+version, w.path))
	}
	link("a")
	w.poll(2)
	link("b")
	w.ReadNow()
	require.Equal(t, "b", w.inUse[:1])
	link("a")
	w.poll(2)
	assert.Equal(t, "a", w.inUse[:1])
}

// directory is a Reloader with many files, which hold "one" at first.
type directory struct {
	*Reloader
	paths        []string
	inUse        []File
	looks, reads int
}

func watchDirectory(t *testing.T, files int) *directory {
	d, dir := &directory{Reloader: New(hclog.NewNullLogger())}, t.TempDir()
	for i := range files {
		d.paths = append(d.paths, filepath.Join(dir, strconv.Itoa(i)))
		require.NoError(t, os.WriteFile(d.paths[i], []byte("one"), 0o600))
	}
	require.NoError(t, d.Add(Part{
		Paths: func() ([]string, error) { d.looks++; return d.paths, nil },
		Read:  func(paths []string) ([]File, error) { d.reads++; return readAll(paths) },
		Use:   func(files []File) error { d.inUse = files; return nil },
	}))
	d.Poll()
	d.looks, d.reads = 0, 0
	return d
}

func TestManyUnchangedFilesAreNeitherReadNorListedAtEachPoll(t *testing.T) {
	d := watchDirectory(t, 1000)
	for range 24 {
		d.Poll()
	}
	assert.Zero(t, d.reads)
	assert.Equal(t, 4, d.looks)
}

func TestAChangeAmongManyFilesIsUsedWithinSevenPollsAndNotSettledBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := watchDirectory(t, 1000)
		// The replacement has the same size and time, as the files of a reproducible build do.
		path := d.paths[500]
		before, err := os.Stat(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path+".new", []byte("two"), 0o600))
		require.NoError(t, os.Chtimes(path+".new", before.ModTime(), before.ModTime()))
		require.NoError(t, os.Rename(path+".new", path))
		written := time.Now()

		for range 7 {
			time.Sleep(PollEvery)
			d.Poll()
			assert.Equal(t, string(d.inUse[500].Data) == "two", d.Settled().After(written))
		}
		assert.Equal(t, "two", string(d.inUse[500].Data))
	})
}

// A chown changes neither size nor time. Root may read every file, so the test makes Read fail.
func TestAFileThatCanNoLongerBeReadIsAFault(t *testing.T) {
	w := watch(t)
	w.parts[0].Read = func([]string) ([]File, error) { return nil, os.ErrPermission }
	w.poll(2)
	assert.ErrorIs(t, w.status().Fault, os.ErrPermission)
	w.parts[0].Read = nil
	w.poll(2)
	assert.NoError(t, w.status().Fault)
}

func TestRunPollsAndReadsAtOnceWhenAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		inUse := make(chan string, 10)
		go w.Run(t.Context(), func() { inUse <- w.inUse })
		assert.Equal(t, "one", <-inUse)
		w.write("two")
		assert.Equal(t, "one", <-inUse)
		assert.Equal(t, "two", <-inUse)
		w.write("three")
		w.Ask()
		assert.Equal(t, "three", <-inUse)
	})
}

func TestTheDigestIsThatOfEarlierVersionsInAnyOrder(t *testing.T) {
	assert.Equal(t, "fe8d7a873dc48961a6af334c996b2cb3ce37149d5ce9c9253952a54c6a92c1ad", watch(t).status().Digest)
	one, two := []byte("one"), []byte("two")
	assert.Equal(t, contentDigest([]File{{"a", one}, {"b", two}}), contentDigest([]File{{"c", two}, {"d", one}}))
}
