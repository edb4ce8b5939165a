package ledger_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

func entry(kind string, verdict check.Verdict, operations int) ledger.Entry {
	return ledger.Entry{Time: time.Date(2026, 12, 1, 2, 3, 4, 5, time.UTC), Commit: "0123456789abcdef", Release: "v1.2.3", Machine: "2 cores", Kind: kind, Workload: "register", Faults: map[string]int{"kill-leader": 3, "pause": 2},
		Operations: operations, Seconds: 60, Verdict: verdict, Sentence: "PASS: all is well <here> | there", Seed: 7, Figures: map[string]float64{ledger.KillsOfAll: 2}}
}

func write(t *testing.T, path string, entries ...ledger.Entry) {
	for _, e := range entries {
		err := ledger.Append(path, e)
		require.NoError(t, err)
	}
}

func TestThePageIsMadeFromTheLedger(t *testing.T) {
	_, err := ledger.Verify(filepath.Join("..", ledger.File), "")
	assert.NoError(t, err, "run go run ./cmd/jepsen ledger")
}

func TestWhatIsAppendedIsReadBack(t *testing.T) {
	path := filepath.Join(t.TempDir(), ledger.File)
	written := entry(ledger.Run, check.Pass, 100)
	written.Time = written.Time.Truncate(time.Second)
	write(t, path, written, entry(ledger.Sim, check.Broken, 5))
	entries, err := ledger.Read(path)
	require.NoError(t, err)
	require.Len(t, entries, 2)
	assert.Equal(t, written, entries[0])
	assert.Equal(t, check.Broken, entries[1].Verdict)
}

func TestManyMayAppendAtOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), ledger.File)
	var wait sync.WaitGroup
	for i := range 20 {
		wait.Go(func() {
			err := ledger.Append(path, entry(ledger.Run, check.Pass, i))
			assert.NoError(t, err)
		})
	}
	wait.Wait()
	v, err := ledger.Verify(path, "")
	require.NoError(t, err)
	assert.Equal(t, 20, v.Lines)
}

func TestDamagedLinesAndAStalePageAreNoticed(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, ledger.File)
	for i := range 4 {
		write(t, path, entry(ledger.Run, check.Pass, 100+i))
	}
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	lines := strings.SplitAfter(strings.TrimSuffix(string(data), "\n"), "\n")
	lines[3] += "\n"
	join := func(lines ...string) string { return strings.Join(lines, "") }
	for name, c := range map[string]struct{ text, says string }{
		"an unknown verdict": {strings.Replace(string(data), `"pass"`, `"fine"`, 1), "line 1"},
		"a line cut short":   {string(data[:len(data)-10]), "line 4"},
		"not a line at all":  {join(lines[0], "hello\n", lines[1]), "line 2"},
	} {
		require.NoError(t, os.WriteFile(path, []byte(c.text), 0o644))
		_, err := ledger.Verify(path, "")
		assert.ErrorContains(t, err, c.says, name)
		err = ledger.Append(path, entry(ledger.Run, check.Pass, 1))
		assert.ErrorContains(t, err, "corrupt", name)
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Equal(t, c.text, string(after), name)
	}
	for _, changed := range []string{join(lines[:3]...), strings.Replace(string(data), `"operations":102`, `"operations":902`, 1)} {
		require.NoError(t, os.WriteFile(path, []byte(changed), 0o644))
		_, err := ledger.Verify(path, "")
		assert.ErrorContains(t, err, "LEDGER.md does not match")
	}
	require.NoError(t, os.WriteFile(path, data, 0o644))
	v, err := ledger.Verify(path, "")
	require.NoError(t, err)
	assert.Equal(t, ledger.Verified{Lines: 4}, v)
}

func TestHistoriesAreComparedWhileTheyExist(t *testing.T) {
	store := t.TempDir()
	path := filepath.Join(store, ledger.File)
	for _, run := range []string{"one", "two", "three"} {
		require.NoError(t, os.Mkdir(filepath.Join(store, run), 0o755))
		file := filepath.Join(store, run, "history.jsonl")
		require.NoError(t, os.WriteFile(file, []byte(run), 0o644))
		sum, err := ledger.Hash(file)
		require.NoError(t, err)
		e := entry(ledger.Run, check.Pass, 1)
		e.Run, e.History = run, sum
		write(t, path, e)
	}
	require.NoError(t, os.RemoveAll(filepath.Join(store, "two")))
	v, err := ledger.Verify(path, store)
	require.NoError(t, err)
	assert.Equal(t, ledger.Verified{Lines: 3, Histories: 2, Gone: 1}, v)

	require.NoError(t, os.WriteFile(filepath.Join(store, "three", "history.jsonl"), []byte("four"), 0o644))
	_, err = ledger.Verify(path, store)
	assert.ErrorContains(t, err, "line 3: the history file of run three no longer matches its recorded hash")
}

func TestEntriesWithoutFormAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*ledger.Entry){
		"no time":               func(e *ledger.Entry) { e.Time = time.Time{} },
		"kind field is missing": func(e *ledger.Entry) { e.Kind = "" },
		"no verdict":            func(e *ledger.Entry) { e.Verdict = "fine" },
		"no sentence":           func(e *ledger.Entry) { e.Sentence = "" },
		"negative":              func(e *ledger.Entry) { e.Operations = -1 },
		"short hash":            func(e *ledger.Entry) { e.Run, e.History = "x", "abc" },
		"no number":             func(e *ledger.Entry) { e.Figures["x"] = 1 / zero() },
	} {
		e := entry(ledger.Run, check.Pass, 1)
		spoil(&e)
		err := ledger.Append(filepath.Join(t.TempDir(), ledger.File), e)
		assert.Error(t, err, name)
	}
}

func zero() float64 { return 0 }

// with returns an entry that passed with these figures.
func with(kind string, seed uint64, figures ledger.Figures) ledger.Entry {
	e := entry(kind, check.Pass, 1)
	e.Seed, e.Figures, e.Faults = seed, figures, nil
	return e
}

func TestThePageCountsThePassedRunsOfTheLatestRelease(t *testing.T) {
	earlier, unknown := entry(ledger.Run, check.Broken, 6_000_000), entry(ledger.Run, check.Pass, 77)
	earlier.Release, unknown.Release = "v1.2.2", ""
	etcd, upgrade := entry(ledger.Matrix, check.Pass, 234), with(ledger.Run, 1, nil)
	etcd.Protocol, etcd.Sentence = "etcd", "PASS no guarantee was broken in 2,000 operations (1,020 acknowledged writes, 3 without an answer)"
	upgrade.Former, upgrade.Faults = "leasehold-v0.2.0", map[string]int{"upgrade": 2}
	page := string(ledger.Render([]ledger.Entry{earlier, entry(ledger.Run, check.Pass, 1000), etcd, upgrade, entry(ledger.Run, check.Broken, 10),
		entry(ledger.Run, check.Invalid, 5), with(ledger.SelfTest, 1, ledger.Figures{ledger.BugsCaught: 10}), with(ledger.Sim, 1, nil), unknown}))
	for _, line := range []string{
		"## Commit 01234567 (v1.2.3)",
		"| runs that passed | 5 |",
		"| runs that failed or were inconclusive | 1 |",
		"| runs that were invalid or hit an error | 1 |",
		"| operations checked on real servers, including rejected ones | 1,235 |",
		"| acknowledged writes | 1,020 |",
		"| operations through the etcd port | 234 |",
		"| faults with a visible effect | 12 |",
		"| kills of all nodes | 4 |",
		"| upgrades under load from leasehold-v0.2.0 | 2 |",
		"| seeded bugs caught | 10 |",
		`On 2026-12-01, run register with seed 7: PASS: all is well &lt;here> \| there`,
	} {
		assert.Contains(t, page, line)
	}
	assert.NotContains(t, page, ledger.LostWrites, "no run measured it")
}

func TestThePageShowsHoldersFleetsAndLocks(t *testing.T) {
	page := string(ledger.Render([]ledger.Entry{
		with(ledger.Run, 1, ledger.Figures{ledger.HolderHours: 1, ledger.FleetHosts: 450, ledger.FleetExpired: 0}),
		with(ledger.Run, 1, ledger.Figures{ledger.HolderHours: 0.5, ledger.FleetHosts: 300, ledger.FleetExpired: 0}),
		with(ledger.Run, 1, ledger.Figures{ledger.LockHandOvers: 70, ledger.LockOverlaps: 0}),
	}))
	for figure, value := range map[string]string{
		"hours of testing that holders keep their Leases": "1.5", "most simulated hosts in one run": "450", "lock handovers": "70",
		"simulated hosts' Leases that expired while a majority of nodes was up": "0", "overlapping commands under one lock": "0",
	} {
		assert.Contains(t, page, "| "+figure+" | "+value+" |")
	}
}

func TestASeedCountsOnce(t *testing.T) {
	seeds := func(first uint64, n float64) ledger.Entry {
		e := with(ledger.Sim, first, ledger.Figures{ledger.CoreSeeds: n})
		e.Simulated = 86400
		return e
	}
	page := string(ledger.Render([]ledger.Entry{seeds(51, 100), seeds(1, 100), seeds(10, 5), seeds(1000, 10),
		with(ledger.Sim, 900, ledger.Figures{ledger.MoveSeeds: 500}), with(ledger.Sim, 1005, nil)}))
	assert.Contains(t, page, "| simulated trials of Raft and the state machine | 160 |")
	assert.Contains(t, page, "| simulated trials of the live migration | 500 |")
	assert.NotContains(t, page, "simulated days", "they would count a repeated seed twice")
}

func TestFailoverIsTheMedianOfTheLargestRunAndTheWorstOfAll(t *testing.T) {
	kills := func(n, median, worst float64) ledger.Entry {
		return with(ledger.Run, 1, ledger.Figures{ledger.FailoverKills: n, ledger.FailoverMedian: median, ledger.FailoverWorst: worst})
	}
	page := string(ledger.Render([]ledger.Entry{kills(4, 2, 2.34567), kills(50, 1.1, 1.5), kills(3, 0.2, 0.3)}))
	assert.Contains(t, page, "| kills of the leader | 57 |")
	assert.Contains(t, page, "| median failover time in the run with most leader kills (50) | 1.1 s |")
	assert.Contains(t, page, "| longest failover time | 2.346 s |")
}

func TestARunCountsOnlyForItsOwnCleanCommit(t *testing.T) {
	run := func(release, commit string, operations int) ledger.Entry {
		e := entry(ledger.Run, check.Pass, operations)
		e.Release, e.Commit = release, commit
		return e
	}
	dirty := run("v1.2.3", "bbb", 100)
	dirty.Dirty = true
	page := string(ledger.Render([]ledger.Entry{run("v1.2.2", "aaa", 100), run("v1.2.3", "bbb", 1), run("v1.2.3", "ccc", 2), run("after v1.2.3", "ddd", 4),
		run("v1.2.3", "bbb", 8), run("v1.2.2", "aaa", 100), dirty, run("v1.2.3", "", 100), run("", "bbb", 100)}))
	sections := strings.Split(page, "## Commit ")[1:]
	require.Len(t, sections, 3)
	assert.Regexp(t, `(?s)^ddd \(after v1.2.3\).*rejected ones \| 4 `, sections[0])
	assert.Regexp(t, `(?s)^ccc \(v1.2.3\).*rejected ones \| 2 `, sections[1])
	assert.Regexp(t, `(?s)^bbb \(rejected release candidate\).*rejected ones \| 9 `, sections[2], "only one commit is the release")
	assert.Equal(t, 3, strings.Count(page, "## "))
}

func TestLossesOfFailedRunsCount(t *testing.T) {
	passed, failed := entry(ledger.Run, check.Pass, 1), entry(ledger.Run, check.Broken, 1)
	passed.Figures[ledger.HoldersLost], failed.Figures[ledger.HoldersLost] = 0, 2
	assert.Contains(t, string(ledger.Render([]ledger.Entry{passed, failed})), "| Leases lost during request floods or faults of a minority of nodes | 2 |")
}
