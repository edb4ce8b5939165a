// Package backups saves the contents of a node's store to a directory, on a schedule, and removes the node's oldest backups there.
//
// It removes no file of another node or cluster. A slow or failed backup affects nothing else. The package starts no goroutine.
package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// Store is what backups need of a node.
type Store interface {
	State() *fsm.State
	Ready() error
}

// Identify is (*cluster.Node).ClusterID.
type Identify func(context.Context) (cluster.ClusterID, error)

// Config says where and how often a node saves backups.
type Config struct {
	Node     string // the node's ID
	Dir      string
	Interval time.Duration
	Retain   int           // how many are kept
	Ancestry func() string // for the manifest; may be nil
}

// Schedule saves the backups of one node.
type Schedule struct {
	store    Store
	identify Identify
	config   Config
	logger   hclog.Logger
	remove   func(path string) error // os.Remove, except in tests

	cluster cluster.ClusterID // set by ready
	judged  map[string]bool   // results of madeHere, by file

	// abandoned is how long a partial backup must be unchanged before it is removed. It is 0 in a node, which is the only writer of its
	// names: a node that is killed during each save must not fill the disk.
	abandoned time.Duration

	success  prometheus.Gauge
	failures prometheus.Counter

	mu      sync.Mutex // guards what follows, which Run writes; never held across I/O
	began   time.Time  // of the attempt in progress; zero between attempts
	failure error      // of the last attempt
}

// New returns a Schedule. The caller runs it.
func New(store Store, identify Identify, config Config, logger hclog.Logger) *Schedule {
	return &Schedule{
		store: store, identify: identify, config: config, logger: logger, remove: os.Remove,
		judged: make(map[string]bool),
		success: prometheus.NewGauge(prometheus.GaugeOpts{Name: "leasehold_backup_last_success_timestamp_seconds",
			Help: "When this node last saved a scheduled backup, as a Unix timestamp; 0 if it has saved none since it started."}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "leasehold_backup_failures_total", Help: "Scheduled backups that failed."}),
	}
}

// Save saves one backup of a cluster's state, and removes that cluster's oldest ones. It ignores config.Interval. Several processes may call
// it at once with the same config.
func Save(state *fsm.State, id cluster.ClusterID, config Config, logger hclog.Logger) error {
	b := New(fixedState{state}, nil, config, logger)
	b.cluster, b.abandoned = id, durable.Abandoned
	return b.save(time.Now())
}

type fixedState struct{ state *fsm.State }

func (s fixedState) State() *fsm.State { return s.state }
func (fixedState) Ready() error        { return nil }

// Collectors returns the metrics of the backups.
func (b *Schedule) Collectors() []prometheus.Collector {
	interval := prometheus.GaugeOpts{Name: "leasehold_backup_interval_seconds", Help: "Interval between scheduled backups, as set by --backup-interval."}
	return []prometheus.Collector{b.success, b.failures, prometheus.NewGaugeFunc(interval, b.config.Interval.Seconds)}
}

// hangsAfter is how long an attempt may take before Failure reports it. A call on a mount whose server is gone never returns.
const hangsAfter = 5 * time.Minute

// Failure returns why backups are failing now, or nil. It does not access the disk.
func (b *Schedule) Failure() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.store.State().Move().Phase != fsm.Own: // no backup is due, so none could clear a failure
		return nil
	case !b.began.IsZero() && time.Since(b.began) >= hangsAfter:
		return fmt.Errorf("the current attempt has not finished after %s", time.Since(b.began).Truncate(time.Second))
	}
	return b.failure
}

// retryAfter is the pause before a failed backup is retried, unless the interval is shorter.
const retryAfter = time.Minute

// clusterIDTimeout bounds the wait for the cluster's ID, which is stored before the first backup.
const clusterIDTimeout = 10 * time.Second

// ready reports whether a backup can be saved: the node does not lag behind, has more than a move's copy, and knows its cluster.
func (b *Schedule) ready(ctx context.Context) bool {
	if b.store.Ready() != nil || b.store.State().Move().Phase != fsm.Own {
		return false
	}
	if b.cluster.Name == "" {
		ctx, cancel := context.WithTimeout(ctx, clusterIDTimeout)
		defer cancel()
		id, err := b.identify(ctx)
		if err != nil {
			b.logger.Debug("delaying the backup until the cluster has an ID", "error", err)
			return false
		}
		b.cluster = id
	}
	return true
}

// Run saves backups until ctx ends. The first is due when the newest in the directory is as old as the interval.
func (b *Schedule) Run(ctx context.Context) {
	base := b.base()
	for {
		wait, now := min(retryAfter, b.config.Interval), b.base()
		if !b.ready(ctx) {
			wait = min(time.Second, wait)
		} else {
			b.beginAttempt()
			due, err := b.due(time.Now())
			switch {
			case err == nil && due > 0 && now == base:
				if b.failure != nil { // the last attempt has saved its backup, but may have left old ones
					err = b.prune(time.Now())
				}
				if err == nil {
					wait = due
				}
			case err == nil:
				if err = b.write(time.Now()); err == nil {
					base = now // even if pruning fails, or each retry would replace an older backup with a new one
					err = b.prune(time.Now())
				}
			}
			b.endAttempt(err, wait)
		}
		for until := time.Now().Add(wait); time.Now().Before(until) && b.base() == now; {
			if controllers.Pause(ctx, min(time.Until(until), time.Second)); ctx.Err() != nil {
				return
			}
		}
	}
}

// base changes at each cut of a move. A backup is then due at once: all earlier ones lack the cluster's Leases, or have revisions far below.
func (b *Schedule) base() uint64 { return b.store.State().Move().Base }

func (b *Schedule) beginAttempt() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.began = time.Now()
}

// endAttempt counts each failure. Of several in a row it logs the first, and later that backups are succeeding again.
func (b *Schedule) endAttempt(err error, wait time.Duration) {
	b.mu.Lock()
	failing := b.failure != nil
	b.began, b.failure = time.Time{}, err
	b.mu.Unlock()
	switch {
	case err != nil:
		b.failures.Inc()
		if !failing {
			b.logger.Error("backup failed; free disk space or repair the backup directory", "directory", b.config.Dir, "again", wait, "error", err)
		}
	case failing:
		b.logger.Info("backups are succeeding again", "directory", b.config.Dir)
	}
}

// due returns how long it is until the next backup is due.
func (b *Schedule) due(now time.Time) (time.Duration, error) {
	if err := durable.MkdirAll(b.config.Dir, 0o700); err != nil {
		return 0, cmp.Or(filekind.CheckLinks(b.config.Dir), err) // for a dangling link, mkdir says "file exists"
	}
	all, err := b.kept(now)
	if err != nil || len(all) == 0 {
		return 0, err
	}
	newest := all[len(all)-1].saved
	if newest.After(now) {
		return 0, nil // the clock was ahead then, so the backup's age is unknown
	}
	return b.config.Interval - now.Sub(newest), nil
}

// save saves a backup and then removes the oldest ones beyond retain.
func (b *Schedule) save(now time.Time) error {
	if err := b.write(now); err != nil {
		return err
	}
	return b.prune(now)
}

func (b *Schedule) write(now time.Time) error {
	if err := b.removeUnfinished(); err != nil {
		return err
	}
	state := b.store.State()
	if state.Move().Phase != fsm.Own {
		return store.ErrMoved
	}
	state = cluster.Contents(state)
	name := fileName(b.config.Node, now, state.Revision(), b.cluster)
	manifest := backup.Manifest{Version: version.Number, Saved: now, Node: b.config.Node, Cluster: b.cluster.Name}
	if b.config.Ancestry != nil {
		manifest.Ancestry = b.config.Ancestry()
	}
	manifest, err := backup.Save(filepath.Join(b.config.Dir, name), func(w io.Writer) error {
		_, err := backup.Write(w, state, manifest)
		return err
	})
	if err != nil {
		return err
	}
	b.success.Set(float64(now.Unix()))
	b.logger.Info("saved a backup", "file", name, "revision", manifest.Revision, "objects", manifest.Objects)
	return nil
}

// prune removes the oldest backups beyond retain.
func (b *Schedule) prune(now time.Time) error {
	all, err := b.kept(now)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, b.foreign)
	var problems []error
	for _, old := range all[:max(0, len(all)-b.config.Retain)] {
		if err := b.remove(filepath.Join(b.config.Dir, old.file)); !errors.Is(err, fs.ErrNotExist) { // an overlapping Save may be faster
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

// foreign reports whether a file has a backup's name, but content that the node cannot have written.
func (b *Schedule) foreign(found scheduled) bool {
	kind := filekind.Of(filepath.Join(b.config.Dir, found.file))
	if slices.Contains([]filekind.Kind{filekind.Backup, filekind.None, filekind.Zeros, filekind.Unreadable}, kind) {
		return false
	}
	b.logger.Warn("a file in the backup directory is named like a backup but is not one; it will not be removed", "file", found.file, "content", kind)
	return true
}

// removeUnfinished removes partial files of this node's backups. A process that is killed while it saves a backup leaves one.
func (b *Schedule) removeUnfinished() error {
	return durable.RemoveUnfinished(b.config.Dir, b.abandoned, func(file string) bool {
		found, ok := parseName(b.config.Node, durable.UnfinishedOf(file))
		return ok && found.cluster == b.cluster.Name
	})
}
