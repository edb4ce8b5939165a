package nemesis

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// kindNames are all kinds by family. Command lines, recorded schedules and the ledger hold these names, so none may change or disappear.
var kindNames = map[string]string{
	"kill":      "kill-one kill-leader kill-minority kill-majority kill-all restart-one rolling-restart upgrade upgrade-by-snapshots",
	"pause":     "pause-one pause-leader pause-majority pause-followers pause-all throttle",
	"partition": "partition-leader partition-one partition-halves partition-ring partition-one-way partition-flapping partition-client swizzle",
	"packet":    "reset delay delay-leader loss",
	"disk":      "slow-disk disk-error disk-full disk-full-all disk-hung power-loss-one power-loss-all corrupt truncate wipe",
	"clock":     "clock-jump clock-strobe clock-rate",
	"member":    "transfer membership rotation restore",
	"load":      "snapshot-pressure overload",
}

func TestEveryFaultKeepsItsNameAndFamily(t *testing.T) {
	names := make(map[string][]string)
	for _, k := range Kinds() {
		names[k.Family] = append(names[k.Family], k.Name)
	}
	for family, want := range kindNames {
		assert.Equal(t, strings.Fields(want), names[family], family)
	}
	assert.Len(t, names, len(kindNames))
}
