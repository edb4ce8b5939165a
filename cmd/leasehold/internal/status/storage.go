package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// isNearlyFull reports whether a disk has less than 15% and less than 2 GiB left. A data directory also needs 128 MiB, or a quarter of a
// disk that is smaller than the manual asks for. For example, a data volume of 512 MiB is nearly full below 128 MiB, and one of 10 GiB below
// 1.5 GiB. The alerts LeaseholdDiskLow and LeaseholdDiskAlmostFull fire no later.
func isNearlyFull(disk admin.Disk) bool {
	least := min(disk.Size/100*15, 2<<30)
	if disk.Directory == admin.DataDirectory {
		least = max(least, min(disk.Size/4, 128<<20))
	}
	return disk.Available < least
}

// diskCautions returns one caution for the nodes whose data disk is nearly full, and one for their backup disks.
func diskCautions(nodes []admin.Node) (all []caution) {
	for _, kind := range []struct{ directory, remedy string }{
		{admin.DataDirectory, "a node stops serving when its Raft log no longer fits. Enlarge the volume or remove other programs' files, but never the node's own files"},
		{admin.BackupDirectory, "enlarge the volume, remove other files, or lower --backup-retain"},
	} {
		var ids, details []string
		for _, n := range nodes {
			for _, disk := range n.Disks {
				if disk.Directory == kind.directory && isNearlyFull(disk) && !slices.Contains(ids, n.ID) { // two contexts may lead to one node
					ids = append(ids, n.ID)
					details = append(details, fmt.Sprintf("%s: the disk of %s has %s of %s left", n.ID, disk.Path, mebibytes(int64(disk.Available)), mebibytes(int64(disk.Size))))
				}
			}
		}
		if len(ids) > 0 {
			all = append(all, caution{fmt.Sprintf("the %s disk is full or nearly full on %s", kind.directory, strings.Join(ids, ", ")),
				strings.Join(append(details, kind.remedy), "\n")})
		}
	}
	return all
}

// failureCautions returns one caution for each background task that fails on any node.
func failureCautions(nodes []admin.Node) (all []caution) {
	reasons := make(map[string]map[string]string) // by task and node
	for _, n := range nodes {
		for _, failure := range n.Failures {
			if reasons[failure.Task] == nil {
				reasons[failure.Task] = make(map[string]string)
			}
			reasons[failure.Task][n.ID] = failure.Reason
		}
	}
	for _, task := range slices.Sorted(maps.Keys(reasons)) {
		problem, remedy := describeFailure(task)
		ids := slices.Sorted(maps.Keys(reasons[task]))
		var detail strings.Builder
		for _, id := range ids {
			fmt.Fprintf(&detail, "%s on %s: %s\n", problem, id, reasons[task][id])
		}
		all = append(all, caution{problem + " on " + strings.Join(ids, ", "), detail.String() + remedy})
	}
	return all
}

func describeFailure(task string) (problem, remedy string) {
	switch task {
	case admin.TaskSnapshot:
		return "snapshots fail", "the Raft log grows until a snapshot succeeds. Free space in the data directory, or fix its disk"
	case admin.TaskBackup:
		return "backups fail", "free space in --backup-dir, or repair or mount that directory. The node retries within a minute"
	case admin.TaskAuditLog:
		return "audit events are dropped", "free space for --audit-log-path, fix its permissions, or use a faster disk"
	case admin.TaskBootstrapMarker:
		return "the bootstrap marker cannot be created",
			"without it, a node that loses its data could bootstrap a second cluster. Make the directory of --bootstrap-marker-file writable"
	}
	return "the task " + task + " fails", "see the node's log"
}
