package jepsen

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/report"
)

func TestARunBecomesAnEntry(t *testing.T) {
	dir, began := t.TempDir(), time.Unix(1, 0).UTC()
	require.NoError(t, os.WriteFile(filepath.Join(dir, historyFile), []byte("{}\n"), 0o644))
	require.NoError(t, report.WriteJSON(dir, report.ResultsFile, report.Results{
		Run:        report.Run{Began: began, Workload: "mixed", Seed: 5, Environment: report.Environment{Commit: "abc", Dirty: true, Machine: "m"}},
		Operations: 12, Report: check.Report{Verdict: check.Pass, Sentence: "PASS"},
		Faults: []report.Faults{{Kind: "kill", Count: 4, Felt: 2, Failed: 1}, {Kind: "fill", Count: 2, Failed: 2}}}))
	require.NoError(t, report.WriteJSON(dir, specFile, Spec{Protocol: protocolEtcd, Former: "bin/leasehold-v0.2.0"}))
	e, err := Outcome{Dir: dir, Took: 4 * time.Second}.Entry(ledger.Run)
	require.NoError(t, err)
	sum, err := ledger.Hash(filepath.Join(dir, historyFile))
	require.NoError(t, err)
	assert.Equal(t, ledger.Entry{Time: began, Commit: "abc", Dirty: true, Machine: "m", Kind: "run", Workload: "mixed", Faults: map[string]int{"kill": 2},
		Operations: 12, Seconds: 4, Verdict: check.Pass, Sentence: "PASS", Seed: 5, Run: filepath.Base(dir), History: sum,
		Protocol: "etcd", Former: "leasehold-v0.2.0"}, e)
}

func TestTheVersionIsWhereTheLedgerReadsIt(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("..", versionFile))
	require.NoError(t, err)
	require.Len(t, files, 1)
	source, err := os.ReadFile(files[0])
	require.NoError(t, err)
	assert.Regexp(t, versionNumber, string(source))
	assert.FileExists(t, filepath.Join("..", releasedDir, "v0.4.0", "COMMIT"))
}

func TestARunCountsForTheReleaseOfItsServersCommit(t *testing.T) {
	const released, later = "fb4a149015e45005c00a98cc371459b040d4812f", "4abc79bd25f172f060b58630aa7abcfc1859471c"
	if exec.Command("git", "cat-file", "-e", released).Run() != nil {
		t.Skip("the sources are no git repository with its history")
	}
	stamped := "leasehold v0.4.0\ncommit " + released
	for name, c := range map[string]struct {
		version string
		spec    Spec
		release string
	}{
		"a stamped server":       {version: stamped, release: "v0.4.0"},
		"a later commit":         {version: "leasehold v0.4.0\ncommit " + later, release: "after v0.4.0"},
		"no stamp":               {version: "leasehold v0.2.0"},
		"uncommitted changes":    {version: stamped + " with local changes"},
		"an unknown commit":      {version: "commit " + strings.Repeat("1", 40)},
		"a seeded bug":           {version: stamped, spec: Spec{Env: []string{BugVariable + "=ack-early"}}},
		"another cluster":        {version: stamped, spec: Spec{Remote: &Remote{}}},
		"the Leases are in etcd": {version: stamped, spec: Spec{Holders: Holders{Store: storeEtcd}}},
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, historyFile), nil, 0o644))
		require.NoError(t, report.WriteJSON(dir, specFile, c.spec))
		require.NoError(t, report.WriteJSON(dir, report.ResultsFile, report.Results{Run: report.Run{Environment: environment("", c.version)}}))
		e, err := Outcome{Dir: dir}.Entry(ledger.Run)
		require.NoError(t, err)
		assert.Equal(t, c.release, e.Release, name)
	}
}
