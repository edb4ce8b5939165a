package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

func ledgerCommand() *cobra.Command {
	var verify, force bool
	var dir, store string
	command := &cobra.Command{
		Use:   "ledger",
		Short: "Generate LEDGER.md, a summary of the runs in ledger.jsonl, or verify both files",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !verify && force {
				return ledger.ReplacePage(filepath.Join(dir, ledger.File))
			}
			if !verify {
				return ledger.WritePage(filepath.Join(dir, ledger.File))
			}
			v, err := ledger.Verify(filepath.Join(dir, ledger.File), store)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "LEDGER.md matches all %d entries of ledger.jsonl. %d history files match their recorded hashes, and %d are no longer in the --store directory.\n", v.Lines, v.Histories, v.Gone)
			return nil
		},
	}
	command.Flags().BoolVar(&verify, "verify", false, "check that ledger.jsonl is valid, LEDGER.md is up to date, and the history files in --store match their recorded hashes")
	command.Flags().BoolVar(&force, "force", false, "replace LEDGER.md even if jepsen did not generate it")
	command.Flags().StringVar(&dir, "dir", "jepsen", "directory that contains ledger.jsonl and LEDGER.md")
	command.Flags().StringVar(&store, "store", "store", "results directory, with a subdirectory for each run")
	return command
}

// checkLedger returns an error unless a run can be recorded at path, whose name the page expects. Call it before a run, not after it.
func checkLedger(path string) error {
	if path == "" {
		return nil
	}
	if filepath.Base(path) != ledger.File {
		return fmt.Errorf("--ledger: the file must be named %s, not %s", ledger.File, filepath.Base(path))
	}
	if err := ledger.Check(path); err != nil {
		return fmt.Errorf("--ledger: %w", err)
	}
	if jepsen.NewEntry("", time.Time{}, 0).Dirty {
		fmt.Fprintf(os.Stderr, "The summary in %s will omit this run because jepsen was built with uncommitted changes. Commit all changes, including the ledger files, and rebuild.\n", ledger.Page)
	}
	return nil
}

// record appends an entry to the ledger at path. It does nothing if path is "".
func record(path string, entry ledger.Entry) error {
	if path == "" {
		return nil
	}
	if entry.Release == "" {
		fmt.Fprintf(os.Stderr, "this run will not be listed in %s: the leasehold binary was not built with `make` from a clean checkout of this repository\n", ledger.Page)
	}
	return ledger.Append(path, entry)
}
