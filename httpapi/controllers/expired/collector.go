package expired

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	leaserules "github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

const (
	// Watched is how long a leader must itself have seen a Lease unchanged before it removes the Lease.
	Watched = 5 * time.Minute
	// scanEvery is the time between two scans.
	scanEvery = time.Minute
	// removePause is the time between two removals: at most fifty a second.
	removePause = 20 * time.Millisecond
)

const resource = "leases"

// Store holds this node's state.
type Store interface{ State() *fsm.State }

// Writer removes Leases; *controllers.Writer implements it. The error wraps store.ErrRefused if the stored Lease has another uid or
// resourceVersion than seen.
type Writer interface {
	Delete(ctx context.Context, seen object.Object) error
}

// Collector removes expired Leases, or only logs them. Make it with New.
type Collector struct {
	store   Store
	writer  Writer
	rules   []Rule
	metrics *Metrics
	logger  hclog.Logger
}

// New returns a collector that does nothing until it is run.
func New(store Store, writer Writer, rules []Rule, metrics *Metrics, logger hclog.Logger) *Collector {
	return &Collector{store, writer, rules, metrics, logger}
}

// sighting is a version of a Lease, and since when this leader has seen it.
type sighting struct {
	uid      string
	revision uint64
	since    time.Time // includes the monotonic clock
	told     bool      // a dry run has logged it
}

// Run scans once a minute until ctx ends. Each run starts without sightings.
func (c *Collector) Run(ctx context.Context) error {
	seen := make(map[fsm.Key]sighting)
	tick := time.NewTicker(scanEvery)
	defer tick.Stop()
	defer c.metrics.forget()
	for {
		c.scan(ctx, seen)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// scan looks at each Lease of the rules' namespaces once. It decodes only Leases that have not changed for Watched.
func (c *Collector) scan(ctx context.Context, seen map[fsm.Key]sighting) {
	state, now := c.store.State(), time.Now()
	there := make(map[fsm.Key]bool)
	for _, namespace := range namespaces(c.rules) {
		due := 0
		for version := range state.Scan(resource, namespace, "") {
			if ctx.Err() != nil {
				return
			}
			there[version.Key] = true
			last, known := seen[version.Key]
			if !known || last.revision != version.Revision || last.uid != version.UID {
				seen[version.Key] = sighting{uid: version.UID, revision: version.Revision, since: now}
				continue
			}
			if now.Sub(last.since) < Watched {
				continue
			}
			lease, rule := c.ranOut(version)
			if lease == nil {
				continue
			}
			due++
			if rule.Dry {
				if !last.told {
					last.told = true
					seen[version.Key] = last
					c.logger.Info("would delete an expired lease, but --collect-expired-dry-run is set", describe(lease)...)
				}
				continue
			}
			c.remove(ctx, lease)
			controllers.Pause(ctx, removePause)
		}
		c.metrics.know(namespace, due)
	}
	for key := range seen {
		if !there[key] {
			delete(seen, key)
		}
	}
}

// ranOut returns the Lease of a version and the rule by which to remove it. The Lease is nil if no rule applies.
func (c *Collector) ranOut(version *fsm.Object) (*coordinationv1.Lease, Rule) {
	o, err := media.Stored{Codec: media.Leases, Data: version.Data, Version: version.Revision}.Decode()
	if err != nil {
		c.logger.Error("failed to decode a lease; not deleting it", "lease", version.Key.Namespace+"/"+version.Key.Name, "error", err)
		return nil, Rule{}
	}
	lease, ok := o.(*coordinationv1.Lease)
	if !ok || lease.Spec.RenewTime == nil || lease.Spec.LeaseDurationSeconds == nil || lease.DeletionTimestamp != nil {
		return nil, Rule{}
	}
	if leaserules.MonitoringOf(lease.Labels) != leaserules.Unmonitored || lease.Annotations[leaserules.OnceAnnotation] != "" {
		return nil, Rule{}
	}
	end, _ := leaserules.End(&lease.Spec) // it has a time and a duration
	rule, ok := match(c.rules, lease, wallclock.Now().Sub(end))
	if !ok {
		return nil, Rule{}
	}
	return lease, rule
}

func (c *Collector) remove(ctx context.Context, lease *coordinationv1.Lease) {
	err := c.writer.Delete(ctx, lease)
	switch {
	case ctx.Err() != nil:
		return // this node has stopped leading; the next leader sees whether the Lease is gone
	case errors.Is(err, store.ErrRefused):
		c.metrics.count(lease.Namespace, "overtaken")
		c.logger.Debug("lease was updated; not deleting it", describe(lease)...)
	case err != nil:
		c.metrics.count(lease.Namespace, "failed")
		c.logger.Warn("failed to delete an expired lease; will retry in a minute", append(describe(lease), "error", err)...)
	case len(lease.Finalizers) > 0:
		c.metrics.count(lease.Namespace, "marked")
		c.logger.Info("marked an expired lease for deletion; waiting for its finalizers", append(describe(lease), "finalizers", lease.Finalizers)...)
	default:
		c.metrics.count(lease.Namespace, "removed")
		c.logger.Info("deleted an expired lease", describe(lease)...)
	}
}

func describe(lease *coordinationv1.Lease) []any {
	holder := ""
	if lease.Spec.HolderIdentity != nil {
		holder = *lease.Spec.HolderIdentity
	}
	return []any{"lease", lease.Namespace + "/" + lease.Name, "holder", holder, "renewed", lease.Spec.RenewTime.UTC().Format(time.RFC3339),
		"seconds", *lease.Spec.LeaseDurationSeconds}
}
