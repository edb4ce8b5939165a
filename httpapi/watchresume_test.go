package httpapi

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	labelselector "k8s.io/apimachinery/pkg/labels"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/keyfilter"
)

func TestAWatchOfOneObjectResumesAtEveryVersion(t *testing.T) {
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) { resumeAtEveryVersion(t, seed) })
	}
}

func resumeAtEveryVersion(t *testing.T, seed uint64) {
	random, store := rand.New(rand.NewPCG(seed, 0)), newOneNode(t)
	s := newServer(t, store)
	selected := []selector{{namespace: "ns", name: "a"}, {name: "a"}, {namespace: "ns", name: "a", labels: labelselector.Set{"k": "1"}.AsSelector()}}[seed%3]
	history, matches := map[uint64]string{}, map[fsm.Key]bool{}
	write := func(changes int) {
		for range changes {
			key, op, label := ofLeases.Key("ns", "b"), fsm.OpUpdate, fmt.Sprint(random.IntN(2))
			if random.IntN(12) == 0 {
				key = ofLeases.Key([]string{"ns", "other"}[random.IntN(2)], "a")
			}
			if store.State().Get(key) == nil {
				op = fsm.OpCreate
			} else if random.IntN(5) == 0 {
				op = fsm.OpDelete
			}
			revision := store.change(t, op, key.Namespace, key.Name, map[string]string{"k": label})
			is := op != fsm.OpDelete && key.Name == "a" && (selected.namespace == "" || key.Namespace == "ns") && (selected.labels == nil || label == "1")
			if kind := map[[2]bool]string{{false, true}: "ADDED", {true, true}: "MODIFIED", {true, false}: "DELETED"}[[2]bool{matches[key], is}]; kind != "" {
				history[revision] = fmt.Sprintf("%s %s %d", kind, key, revision)
			}
			matches[key] = is
		}
	}
	write(280)
	const oldest = 10
	_, err := store.Propose(t.Context(), fsm.Command{Op: fsm.OpCompact, Revision: oldest})
	require.NoError(t, err)

	var running sync.WaitGroup
	outputs, slow := map[uint64]*record{}, make(chan struct{})
	for from := uint64(fsm.FirstRevision); from < store.State().Revision()+20; from++ {
		w, out := newWatch(s, selected, from, time.Hour), &record{}
		if w.bookmarks, outputs[from] = true, out; from%2 == 0 {
			out.block = slow
		}
		running.Go(func() { w.run(t.Context(), out, &watchStart{}) })
	}
	write(50)
	synctest.Wait()
	write(50)
	close(slow)
	time.Sleep(2 * firstBookmarkDelay)
	close(store.serving)
	running.Wait()

	newest := store.State().Revision()
	for from, out := range outputs {
		if from < oldest {
			require.Len(t, out.events(t), 1)
			require.Contains(t, out.written.String(), `"code":410`)
			continue
		}
		var want []string
		for revision := from + 1; revision <= newest; revision++ {
			if event := history[revision]; event != "" {
				want = append(want, event)
			}
		}
		require.Equal(t, append(want, fmt.Sprintf("BOOKMARK / %d", newest)), out.events(t), "seed %d, from %d", seed, from)
	}
}

func TestAWatchOfOneObjectDoesNotReadTheChangesOfOthers(t *testing.T) {
	for _, own := range []int{0, 3} {
		store, out := newOneNode(t), &record{}
		store.change(t, fsm.OpCreate, "ns", "b", nil)
		w := newWatch(newServer(t, store), selector{namespace: "ns", name: "a"}, store.change(t, fsm.OpCreate, "ns", "a", nil), time.Hour)
		w.out, w.throttle.ctx = out, t.Context()
		w.reader = w.server.watchDispatcher.Read(w.watchedKeys, w.startRevision, time.Now().Add(time.Hour), func() {})
		defer w.reader.Close()
		for round := 1; round <= 2; round++ { // it resumes, and then falls behind
			for i := range 4000 {
				store.change(t, fsm.OpUpdate, "ns", "b", nil)
				if i%1000 == 500 && i/1000 < own {
					store.change(t, fsm.OpUpdate, "ns", "a", nil)
				}
			}
			require.NoError(t, w.catchUp())
			assert.Len(t, out.events(t), round*own)
			assert.Less(t, w.throttle.processedItems, 40)
			w.throttle.reset()
		}
	}
}

func TestAWatchOfOneObjectGetsThousandsOfItsVersions(t *testing.T) {
	d := openDoor(t)
	from := d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	for range 2000 {
		d.store.change(t, fsm.OpUpdate, "ns", "a", nil)
	}
	f := d.follow(t, fmt.Sprintf("%s?watch=true&fieldSelector=metadata.name%%3Da&resourceVersion=%d", leasesPath, from))
	for i := range uint64(2000) {
		require.Equal(t, formatRevision(from+i+1), f.next().meta.ResourceVersion)
	}
}

func TestAMigrationHidesNoEventOfOneObject(t *testing.T) {
	for copied := uint64(1); copied < 50; copied++ { // the object's revision in the other store
		store, key := newOneNode(t), ofLeases.Key("ns", "a")
		store.change(t, fsm.OpCreate, "ns", "b", nil)
		write := func(op fsm.Op) []fsm.Event {
			from := store.State().Revision()
			for i := range 15 {
				if i == 5 {
					store.change(t, op, "ns", "a", nil)
				}
				store.change(t, fsm.OpUpdate, "ns", "b", nil)
			}
			events, _, err := store.History().After(from, 100)
			require.NoError(t, err)
			return events
		}
		check := func(events []fsm.Event) {
			filter := keyfilter.New(store, key)
			skipped, _ := filter.Skip(events)
			require.Equal(t, 5, skipped, "copied at %d", copied)
		}
		before := write(fsm.OpCreate)
		move := fsm.MoveCommand(store.State().Revision(), fsm.Move{}, []*fsm.Object{{Key: key, UID: "uid", Revision: copied}})
		for _, command := range []fsm.Command{{Op: fsm.OpLevel, Level: fsm.LevelMove}, move} {
			result, err := store.Propose(t.Context(), command)
			require.NoError(t, err)
			require.Equal(t, fsm.Accepted, result.Outcome)
		}
		check(before)
		check(write(fsm.OpUpdate))
	}
}
