package jepsen

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

// Figures are what a run measured.
//
// Deprecated: use ledger.Figures.
type Figures = ledger.Figures

// EnterInLedger adds a run to the ledger at path, and writes the ledger's page.
//
// Deprecated: use Outcome.Entry, ledger.Append and ledger.WritePage.
func EnterInLedger(path, kind string, outcome Outcome) error {
	entry, err := outcome.Entry(kind)
	if err != nil {
		return err
	}
	return enterInLedger(path, entry)
}

// EnterUndoneInLedger works like EnterInLedger, for a run that could not be done.
//
// Deprecated: use NewEntry, ledger.Append and ledger.WritePage.
func EnterUndoneInLedger(path, kind string, spec Spec, began time.Time, why error) error {
	entry := NewEntry(kind, began, spec.Seed)
	entry.Workload, entry.Seconds = strings.Join(spec.Workloads, ","), time.Since(began).Seconds()
	entry.Verdict, entry.Sentence = check.Invalid, "failed with an error: "+why.Error()
	return enterInLedger(path, entry)
}

// EnterTrialsInLedger works like EnterInLedger, for the trials of one bug.
//
// Deprecated: use TrialsEntry, ledger.Append and ledger.WritePage.
func EnterTrialsInLedger(path string, base Spec, trials []Trial) error {
	if len(trials) == 0 {
		return nil
	}
	entry := TrialsEntry(trials)
	entry.Seed = base.Seed
	return enterInLedger(path, entry)
}

// EnterSimulationInLedger works like EnterInLedger, for a simulation. It fills in the entry's kind, commit and machine.
//
// Deprecated: use NewEntry, ledger.Append and ledger.WritePage.
func EnterSimulationInLedger(path string, entry ledger.Entry) error {
	here := NewEntry(ledger.Sim, entry.Time, entry.Seed)
	entry.Kind, entry.Commit, entry.Dirty, entry.Release, entry.Machine = here.Kind, here.Commit, here.Dirty, here.Release, here.Machine
	return enterInLedger(path, entry)
}

func enterInLedger(path string, entry ledger.Entry) error {
	if err := ledger.Append(path, entry); err != nil {
		return err
	}
	return ledger.WritePage(path)
}
