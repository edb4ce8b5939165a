package serve

import (
	"context"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cmd/internal/backups"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/nodemetrics"
)

// The tasks in this file may hang on a mount, so a node that stops waits for them only for a while.

// startBackups saves backups until stop is called, if --backup-dir is given. It returns their metrics.
func startBackups(ctx context.Context, store backups.Store, identify backups.Identify, ancestry func() string, config *Config, logger hclog.Logger) (collectors []prometheus.Collector, stop func()) {
	if config.BackupDir == "" {
		return nil, func() {}
	}
	schedule := backups.Config{Node: config.ID, Dir: config.BackupDir, Interval: config.BackupInterval, Retain: config.BackupRetain, Ancestry: ancestry}
	b := backups.New(store, identify, schedule, logger.Named("backups"))
	return b.Collectors(), process.StopWithin(process.Background(ctx, b.Run), config.ShutdownGrace, "scheduled backups", logger)
}

// startDiskMetrics measures the file systems of the data and of the backups until components is stopped.
func startDiskMetrics(ctx context.Context, config *Config, components *componentStack) (collectors []prometheus.Collector) {
	for _, dir := range []struct{ label, path string }{{"data", config.DataDir}, {"backup", config.BackupDir}} {
		if dir.path == "" {
			continue
		}
		m := nodemetrics.NewDisk(dir.label, dir.path)
		components.addWithStopTimeout(process.ReadGrace, dir.label+" disk metrics", process.Background(ctx, m.Run))
		collectors = append(collectors, m)
	}
	return collectors
}
