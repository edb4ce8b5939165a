package jepsen

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/report"
)

// NewEntry starts an entry of the ledger, with the harness's commit and this machine.
func NewEntry(kind string, began time.Time, seed uint64) ledger.Entry {
	env := environment("", "")
	return ledger.Entry{Time: began, Commit: env.Commit, Dirty: env.Dirty, Release: releaseOf(harnessCommit()), Machine: env.Machine, Kind: kind, Seed: seed}
}

// Paths in the repository: a pattern for the file that sets the version, and the directory that gets an entry after each release.
const (
	versionFile = "cmd/*/version/version.go"
	releasedDir = "cmd/leasehold/testdata/released/"
)

var (
	versionNumber = regexp.MustCompile(`\bNumber\s*= "(v[^"]+)"`)
	commitHash    = regexp.MustCompile(`^[0-9a-f]+$`)
)

// releaseOf returns ledger.Entry.Release for the commit that is stamped into a binary. It returns "" if the binary has no stamp or
// uncommitted changes, or if the repository around the working directory lacks the commit.
func releaseOf(commit string, dirty bool) string {
	if !commitHash.MatchString(commit) || dirty {
		return ""
	}
	source, err := exec.Command("git", "grep", "-h", "-e", "Number", commit, "--", ":/"+versionFile).Output()
	found := versionNumber.FindSubmatch(source)
	if err != nil || found == nil {
		return ""
	}
	version := string(found[1])
	record := commit + ":" + releasedDir + version + "/COMMIT"
	if exec.Command("git", "cat-file", "-e", record).Run() == nil {
		return "after " + version // later commits keep a release's version until the next one is set
	}
	return version
}

// Entry returns the run as an entry of the ledger.
func (o Outcome) Entry(kind string) (ledger.Entry, error) {
	r, err := report.ReadResults(o.Dir)
	if err != nil {
		return ledger.Entry{}, err
	}
	spec, err := ReadSpec(o.Dir)
	if err != nil {
		return ledger.Entry{}, err
	}
	e, err := ledger.Of(r, kind, o.Dir, o.Took.Seconds())
	e.Figures, e.Protocol = o.Figures, spec.Protocol
	if spec.Former != "" {
		e.Former = filepath.Base(spec.Former)
	}
	if spec.Remote == nil && spec.bug() == "" && spec.Holders.Store != storeEtcd {
		e.Release = releaseOf(serverCommit(r.Run.Environment.Versions["server"]))
	}
	return e, err
}

// TrialsEntry returns the trials of one bug, at least one, as one entry of the ledger.
func TrialsEntry(trials []Trial) ledger.Entry {
	entry := NewEntry(ledger.SelfTest, trials[0].Began, trials[0].Seed)
	entry.Verdict = check.Pass
	var missed []string
	for _, t := range trials {
		entry.Seconds += t.Took.Seconds()
		if !t.Caught {
			missed = append(missed, fmt.Sprintf("%s (seed %d)", t.Bug, t.Seed))
		}
	}
	tally := Sum(trials)
	entry.Figures = ledger.Figures{ledger.BugsCaught: float64(tally.Caught), ledger.BugsMissed: float64(len(missed))}
	entry.Sentence = fmt.Sprintf("%d of %d trials caught the seeded bug %s, after a median of %.0f s and at most %.0f s",
		tally.Caught, len(trials), trials[0].Bug, tally.Median.Seconds(), tally.Worst.Seconds())
	if len(missed) > 0 {
		entry.Verdict = check.Broken
		entry.Sentence += "; missed " + strings.Join(missed, ", ")
	}
	return entry
}
