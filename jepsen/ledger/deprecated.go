package ledger

// Kinds of entries that the harness does not write. They count as runs of real processes.
//
// Deprecated: use Run, and Figures for what a run measured.
const (
	PowerOff = "power-loss"
	KillAll  = "kill-all"
	Failover = "failover"
	Restart  = "restart"
	Heal     = "heal"
	Election = "election"
)
