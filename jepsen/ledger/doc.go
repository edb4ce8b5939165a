// Package ledger keeps the list of all runs: one line of JSON for each run, and a page that is generated from the lines. Both are in git,
// which shows any later change to a line.
//
// The page counts a run only for the release and commit that it tested.
package ledger
