package serve

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/filekind"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/version"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/backup"
	"github.com/leasehold/leasehold/fsm/durable"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// backupStore is what backups need of a node.
type backupStore interface {
	State() *fsm.State
	Ready() error
}

// clusterID is (*cluster.Node).ClusterID.
type clusterID func(context.Context) (cluster.ClusterID, error)

// backups saves the contents of a node's store to a directory, on a schedule. A slow or failed backup affects nothing else.
type backups struct {
	store    backupStore
	identify clusterID
	node     string
	dir      string
	interval time.Duration
	retain   int // how many are kept
	logger   hclog.Logger

	cluster cluster.ClusterID // set by ready
	judged  map[string]bool   // results of madeHere, by file

	success  prometheus.Gauge
	failures prometheus.Counter
}

func newBackups(store backupStore, identify clusterID, config *Config, logger hclog.Logger) *backups {
	return &backups{
		store: store, identify: identify, node: config.ID, dir: config.BackupDir, interval: config.BackupInterval, retain: config.BackupRetain, logger: logger,
		judged: make(map[string]bool),
		success: prometheus.NewGauge(prometheus.GaugeOpts{Name: "leasehold_backup_last_success_timestamp_seconds",
			Help: "When this node last saved a backup, in seconds since 1970; 0 if it has saved none since it started."}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "leasehold_backup_failures_total", Help: "Backups that could not be saved."}),
	}
}

// startBackups saves backups until stop is called, if --backup-dir is given. It returns their metrics.
func startBackups(ctx context.Context, store backupStore, identify clusterID, config *Config, logger hclog.Logger) (collectors []prometheus.Collector, stop func()) {
	if config.BackupDir == "" {
		return nil, func() {}
	}
	b := newBackups(store, identify, config, logger.Named("backups"))
	return b.collectors(), process.StopWithin(process.Background(ctx, b.run), config.ShutdownGrace, "save a backup", logger)
}

func (b *backups) collectors() []prometheus.Collector {
	interval := prometheus.GaugeOpts{Name: "leasehold_backup_interval_seconds", Help: "Time between two backups: --backup-interval."}
	return []prometheus.Collector{b.success, b.failures, prometheus.NewGaugeFunc(interval, b.interval.Seconds)}
}

// retryBackup is the pause before a failed backup is retried, unless the interval is shorter.
const retryBackup = time.Minute

// clusterIDTimeout bounds the wait for the cluster's ID, which is stored before the first backup.
const clusterIDTimeout = 10 * time.Second

// ready reports whether a backup can be saved: the node does not lag behind, has more than a move's copy, and knows its cluster.
func (b *backups) ready(ctx context.Context) bool {
	if b.store.Ready() != nil || b.store.State().Move().Phase != fsm.Own {
		return false
	}
	if b.cluster.Name == "" {
		ctx, cancel := context.WithTimeout(ctx, clusterIDTimeout)
		defer cancel()
		id, err := b.identify(ctx)
		if err != nil {
			b.logger.Debug("a backup waits until the cluster has an ID", "error", err)
			return false
		}
		b.cluster = id
	}
	return true
}

// run saves backups until ctx ends. The first is due when the newest in the directory is as old as the interval.
func (b *backups) run(ctx context.Context) {
	failing, base := false, b.base()
	for {
		wait, now := min(retryBackup, b.interval), b.base()
		if !b.ready(ctx) {
			wait = min(time.Second, wait)
		} else {
			due, err := b.due(time.Now())
			switch {
			case err == nil && due > 0 && now == base:
				wait = due
			case err == nil:
				if err = b.save(time.Now()); err == nil {
					base = now
				}
			}
			b.tell(err, failing, wait)
			failing = err != nil
		}
		for until := time.Now().Add(wait); time.Now().Before(until) && b.base() == now; {
			if controllers.Pause(ctx, min(time.Until(until), time.Second)); ctx.Err() != nil {
				return
			}
		}
	}
}

// base changes at each cut of a move. A backup is then due at once: all earlier ones lack the cluster's Leases, or have revisions far below.
func (b *backups) base() uint64 { return b.store.State().Move().Base }

// tell counts each failure. Of several in a row it logs the first, and later that backups are saved again.
func (b *backups) tell(err error, failing bool, wait time.Duration) {
	switch {
	case err != nil:
		b.failures.Inc()
		if !failing {
			b.logger.Error("backup failed; free disk space or repair the backup directory", "directory", b.dir, "again", wait, "error", err)
		}
	case failing:
		b.logger.Info("backups are saved again", "directory", b.dir)
	}
}

// due returns how long it is until the next backup is due.
func (b *backups) due(now time.Time) (time.Duration, error) {
	if err := durable.MkdirAll(b.dir, 0o700); err != nil {
		return 0, err
	}
	all, err := b.kept(now)
	if err != nil || len(all) == 0 {
		return 0, err
	}
	newest := all[len(all)-1].saved
	if newest.After(now) {
		return 0, nil // the clock was ahead then, so the backup's age is unknown
	}
	return b.interval - now.Sub(newest), nil
}

// save saves a backup and then removes the oldest ones beyond retain.
func (b *backups) save(now time.Time) error {
	if err := b.removeUnfinished(); err != nil {
		return err
	}
	state := b.store.State()
	if state.Move().Phase != fsm.Own {
		return store.ErrMoved
	}
	state = cluster.Contents(state)
	name := backupName(b.node, now, state.Revision(), b.cluster)
	manifest, err := backup.Save(filepath.Join(b.dir, name), func(w io.Writer) error {
		_, err := backup.Write(w, state, backup.Manifest{Version: version.Number, Saved: now, Node: b.node, Cluster: b.cluster.Name})
		return err
	})
	if err != nil {
		return err
	}
	b.success.Set(float64(now.Unix()))
	b.logger.Info("saved a backup", "file", name, "revision", manifest.Revision, "objects", manifest.Objects)
	all, err := b.kept(now)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, b.foreign)
	var problems []error
	for _, old := range all[:max(0, len(all)-b.retain)] {
		problems = append(problems, os.Remove(filepath.Join(b.dir, old.file)))
	}
	return errors.Join(problems...)
}

// foreign reports whether a file has a backup's name, but content that the node cannot have written.
func (b *backups) foreign(found scheduled) bool {
	kind := filekind.Of(filepath.Join(b.dir, found.file))
	if slices.Contains([]filekind.Kind{filekind.Backup, filekind.None, filekind.Zeros, filekind.Unreadable}, kind) {
		return false
	}
	b.logger.Warn("a file has the name of a backup but is none, so it is never removed", "file", found.file, "content", kind)
	return true
}

// removeUnfinished removes partial files of this node's backups. A process that ends while it saves a backup leaves one.
func (b *backups) removeUnfinished() error {
	entries, err := os.ReadDir(b.dir)
	if err != nil {
		return err
	}
	var problems []error
	for _, entry := range entries {
		name, unfinished := strings.CutSuffix(entry.Name(), backup.Unfinished)
		if found, ok := parseBackupName(b.node, name); unfinished && ok && found.cluster == b.cluster.Name {
			problems = append(problems, os.Remove(filepath.Join(b.dir, entry.Name())))
		}
	}
	return errors.Join(problems...)
}
