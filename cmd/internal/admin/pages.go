package admin

// The places in the manual that messages about a recovery name.
const (
	RecoveryPage = "docs/operations/disaster-recovery.md"
	AbandonPage  = `"Abandon a recovery" in ` + RecoveryPage
)
