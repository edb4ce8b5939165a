package jepsen

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/locks"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

// lockWorkload names the workload of real `leasehold lock` processes.
const lockWorkload = "lock"

// locksDir holds the files and logs of the locks, in a run's folder.
const locksDir = "nodes/locks"

func (s *Spec) locks() bool { return slices.Contains(s.Workloads, lockWorkload) }

// recorded returns the workloads whose requests are in the history. Those of lock are not, so register shows what the faults did.
func (s *Spec) recorded() []string {
	names := slices.DeleteFunc(slices.Clone(s.Workloads), func(name string) bool { return name == lockWorkload })
	if len(names) == 0 {
		return []string{"register"}
	}
	return names
}

// withLocks runs the workload lock beside other work. The locks go on after that work has ended, but not after ctx has.
func (r *run) withLocks(ctx context.Context, work func(context.Context) error) func(context.Context) error {
	bed := r.cluster.bed
	options := locks.Options{Binary: r.spec.Binary, Dir: filepath.Join(r.dir, locksDir), Secrets: filepath.Dir(bed.CAFile()), CAFile: bed.CAFile(),
		Token: bed.Token(), NewLink: func() (locks.Link, error) { return bed.NewDetour() }, Seed: r.spec.Seed, Faults: r.spec.Duration, Now: r.recorder.Now}
	return func(working context.Context) error {
		working, stop := context.WithCancel(working)
		ended := make(chan error)
		go func() {
			err := locks.Run(ctx, working.Done(), options)
			stop()
			ended <- err
		}()
		err := work(working)
		stop()
		return errors.Join(err, <-ended)
	}
}

// addLocks adds the judgement of the locks' files to a report, and returns its figures. A run must have a hand-over for each of its seconds.
func addLocks(verdict *check.Report, dir string, spec *Spec, h *history.History) (ledger.Figures, error) {
	j, err := locks.Judge(os.DirFS(filepath.Join(dir, locksDir)), int(spec.Duration.Seconds()))
	if err != nil {
		return nil, err
	}
	for i := range j.Result.Findings {
		f := &j.Result.Findings[i]
		for _, w := range h.Windows {
			if w.Error == "" && w.Start <= f.Time && f.Time <= w.Stop {
				f.Faults = append(f.Faults, w.Name)
			}
		}
	}
	verdict.Results = append(verdict.Results, j.Result)
	verdict.Counts["hand-overs"] = j.Total
	for cause, n := range j.HandOvers {
		verdict.Counts["hand-overs."+cause] = n
	}
	return ledger.Figures{ledger.LockHandOvers: float64(j.Total), "hand-overs that were not clean": float64(j.Total - j.HandOvers["clean"]),
		ledger.LockOverlaps: float64(j.Overlaps)}, nil
}
