package serve

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/backups"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/nodemetrics"
)

// The tasks in this file may hang on a mount, so a node that stops waits for them only for a while.

// startBackups saves backups until stop is called, if --backup-dir is given. Otherwise b is nil.
func startBackups(ctx context.Context, store backups.Store, identify backups.Identify, ancestry func() string, config *Config, logger hclog.Logger) (b *backups.Schedule, stop func()) {
	if config.BackupDir == "" {
		return nil, func() {}
	}
	schedule := backups.Config{Node: config.ID, Dir: config.BackupDir, Interval: config.BackupInterval, Retain: config.BackupRetain, Ancestry: ancestry}
	b = backups.New(store, identify, schedule, logger.Named("backups"))
	return b, process.StopWithin(process.Background(ctx, b.Run), config.ShutdownGrace, "scheduled backups", logger)
}

// measuredDisk is the file system of one of a node's directories.
type measuredDisk struct {
	*nodemetrics.Disk
	directory, path string // as in admin.Disk
}

// measureDisks measures the file systems of the data and of the backups until components is stopped.
func measureDisks(ctx context.Context, config *Config, components *componentStack) (disks []measuredDisk) {
	for _, disk := range []measuredDisk{{directory: admin.DataDirectory, path: config.DataDir}, {directory: admin.BackupDirectory, path: config.BackupDir}} {
		if disk.path == "" {
			continue
		}
		disk.Disk = nodemetrics.NewDisk(disk.directory, disk.path)
		components.addWithStopTimeout(process.ReadGrace, disk.directory+" disk metrics", process.Background(ctx, disk.Run))
		disks = append(disks, disk)
	}
	return disks
}

// diskStatuses returns the last measurement of each disk that has one.
func diskStatuses(disks []measuredDisk) (all []admin.Disk) {
	for _, disk := range disks {
		if size, available := disk.Space(); size > 0 {
			all = append(all, admin.Disk{Directory: disk.directory, Path: disk.path, Size: size, Available: available})
		}
	}
	return all
}
