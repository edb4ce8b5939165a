package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func tableOf(t *testing.T, nodes []admin.Node, given ...caution) string {
	var out strings.Builder
	require.NoError(t, printStatus(&out, nodes, "table", given...))
	return out.String()
}

func TestADiskIsNearlyFullInProportionToItsSize(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		directory          string
		size, full, enough uint64
	}{
		{admin.DataDirectory, 100 * mib, 24 * mib, 25 * mib},
		{admin.DataDirectory, 600 * mib, 127 * mib, 128 * mib},
		{admin.DataDirectory, 10 * gib, 1500 * mib, 1550 * mib},
		{admin.DataDirectory, 1000 * gib, 2*gib - 1, 2 * gib},
		{admin.BackupDirectory, 100 * mib, 14 * mib, 15 * mib},
		{admin.BackupDirectory, 4096, 0, 4096},
	} {
		assert.True(t, isNearlyFull(admin.Disk{Directory: c.directory, Size: c.size, Available: c.full}), "%+v", c)
		assert.False(t, isNearlyFull(admin.Disk{Directory: c.directory, Size: c.size, Available: c.enough}), "%+v", c)
	}
}

func TestStatusNamesFullDisksAndFailingTasksButDoesNotFail(t *testing.T) {
	disk := func(directory string) admin.NodeStatus {
		return admin.NodeStatus{Disks: []admin.Disk{{Directory: directory, Path: "/mnt", Size: 512 << 20, Available: 1 << 20}}}
	}
	failure := func(task string) admin.NodeStatus {
		return admin.NodeStatus{Failures: []admin.Failure{{Task: task, Reason: "broken\x1b[2J"}}}
	}
	for warning, c := range map[string]struct {
		reported admin.NodeStatus
		below    string
	}{
		"the data disk is full or nearly full":   {disk(admin.DataDirectory), "n3: the disk of /mnt has 1.0 MiB of 512.0 MiB left"},
		"the backup disk is full or nearly full": {disk(admin.BackupDirectory), "--backup-retain"},
		"snapshots fail":                         {failure(admin.TaskSnapshot), "snapshots fail on n3: broken"},
		"backups fail":                           {failure(admin.TaskBackup), "--backup-dir"},
		"audit events are dropped":               {failure(admin.TaskAuditLog), "--audit-log-path"},
		"the bootstrap marker cannot be created": {failure(admin.TaskBootstrapMarker), "--bootstrap-marker-file"},
		"the task later fails":                   {failure("later"), "the node's log"},
	} {
		nodes := readyNodes("n1", "n2", "n3") // n1 reports neither field, like a node of v0.7.0
		for i := 1; i < len(nodes); i++ {
			nodes[i].Disks, nodes[i].Failures = c.reported.Disks, c.reported.Failures
		}
		first, below, _ := strings.Cut(tableOf(t, nodes), "\n")
		assert.Equal(t, "SERVING: all 3 nodes are ready, n1 leads in term 0; warning: "+warning+" on n2, n3", first)
		assert.Contains(t, below, c.below)
		assert.NotContains(t, below, "\x1b")
		assert.NoError(t, checkReady(nodes, ""), "a rolling restart may be the fix")
	}
}
