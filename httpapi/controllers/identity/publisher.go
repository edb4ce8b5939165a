package identity

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

const (
	// Duration is the duration of an identity Lease. Duration, renewEvery and spread have kube-apiserver's values.
	Duration   = time.Hour
	renewEvery = 10 * time.Second
	spread     = 0.04 // at most this part of renewEvery is added

	firstRetry, lastRetry = 100 * time.Millisecond, 7 * time.Second

	// yieldTime is how long a process leaves the Lease to another one that took it over, counted from the other's last renewal.
	yieldTime = 4 * renewEvery
	// silence is the time without a successful write after which the publisher logs a warning.
	silence = 30 * time.Second
)

// errLags means that this node's state does not contain the last write of this process yet.
var errLags = errors.New("this node has not yet applied the previous update of its identity Lease")

// Store holds this node's state, which may lag.
type Store interface{ State() *fsm.State }

// Writer writes the Lease; *controllers.Writer implements it. Its errors wrap store.ErrRefused if the stored version is not the expected
// one.
type Writer interface {
	Create(ctx context.Context, next object.Object) error
	Update(ctx context.Context, next object.Object) error
}

// Publisher keeps the identity Lease of this process. Make it with New.
type Publisher struct {
	store  Store
	writer Writer
	logger hclog.Logger
	key    fsm.Key
	labels map[string]string
	holder string

	// Only Run uses the fields below.
	published time.Time // time of the last write, or zero
	over      uint64    // revision that the last write replaced
	quiet     bool      // the warning about missing writes has been logged
	rival     struct {
		holder   string
		revision uint64    // of its last write
		since    time.Time // when this node first saw that revision
	}
}

// New returns a publisher of an identity on a host. Only one process may use an identity. Each publisher has a holder identity of its
// own.
func New(store Store, writer Writer, identity, host string, logger hclog.Logger) *Publisher {
	name := Name(identity)
	return &Publisher{store: store, writer: writer, logger: logger,
		key:    fsm.Key{Resource: "leases", Namespace: Namespace, Name: name},
		labels: labelsOf(host),
		holder: name + "_" + uuid.NewString(),
	}
}

// Run publishes until ctx ends, and retries after errors. The Lease stays when Run returns, as after a crash.
func (p *Publisher) Run(ctx context.Context) {
	started, retry := time.Now(), firstRetry
	for ctx.Err() == nil {
		wait := renewEvery + time.Duration(rand.Float64()*spread*float64(renewEvery))
		switch err := p.publish(ctx); {
		case ctx.Err() != nil:
			return
		case err != nil:
			wait, retry = retry, min(2*retry, lastRetry)
			p.missed(started, err)
		default:
			retry = firstRetry
		}
		controllers.Pause(ctx, wait)
	}
}

// publish writes the Lease once, unless another process renews it under the same identity.
func (p *Publisher) publish(ctx context.Context) error {
	version := p.store.State().Get(p.key)
	if version == nil {
		return p.written(p.writer.Create(ctx, p.renewed(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: p.key.Namespace, Name: p.key.Name}})))
	}
	o, err := media.Stored{Codec: media.Leases, Data: version.Data, Version: version.Revision}.Decode()
	if err != nil {
		return err
	}
	lease, ok := o.(*coordinationv1.Lease)
	if !ok {
		return errors.New("the object is not a Lease")
	}
	if !p.published.IsZero() && version.Revision <= p.over {
		return errLags
	}
	if holder := ptr.Deref(lease.Spec.HolderIdentity, ""); holder != p.holder && p.yields(holder, version.Revision) {
		return nil
	}
	err = p.written(p.writer.Update(ctx, p.renewed(lease)))
	if err == nil {
		p.over = version.Revision
	}
	return err
}

// renewed returns the next version of a Lease.
func (p *Publisher) renewed(lease *coordinationv1.Lease) *coordinationv1.Lease {
	lease = lease.DeepCopy()
	if lease.Labels == nil {
		lease.Labels = make(map[string]string)
	}
	maps.Copy(lease.Labels, p.labels)
	lease.Spec.HolderIdentity = ptr.To(p.holder)
	lease.Spec.LeaseDurationSeconds = ptr.To(int32(Duration / time.Second))
	lease.Spec.RenewTime = ptr.To(metav1.NewMicroTime(wallclock.Now()))
	return lease
}

// yields tells whether to leave the Lease to another holder. A process that starts takes the Lease over from the one before. If the one
// before still runs, it must not take the Lease back, or the two would go on forever. It takes the Lease back only when the other stops
// renewing.
func (p *Publisher) yields(holder string, revision uint64) bool {
	if p.published.IsZero() {
		return false
	}
	if p.rival.holder != holder {
		p.logger.Warn("another process is using this node's identity Lease; set a different --identity for each node on a host", "lease", p.key.Namespace+"/"+p.key.Name, "holder", holder)
		p.rival.holder = holder
	}
	if p.rival.revision != revision {
		p.rival.revision, p.rival.since = revision, time.Now()
	}
	return time.Since(p.rival.since) < yieldTime
}

func (p *Publisher) written(err error) error {
	if err != nil {
		return err
	}
	if p.published.IsZero() || p.quiet {
		p.logger.Info("published this node's identity Lease", "lease", p.key.Namespace+"/"+p.key.Name, "holder", p.holder)
	}
	p.published, p.quiet = time.Now(), false
	return nil
}

// missed logs an error of publish. It warns, once, when nothing has been published for long. Single errors mean little: the leader has
// changed, or this node's state lags.
func (p *Publisher) missed(started time.Time, err error) {
	last := p.published
	if last.IsZero() {
		last = started
	}
	if p.quiet || time.Since(last) < silence {
		p.logger.Debug("failed to publish this node's identity Lease; will retry", "error", err)
		return
	}
	p.quiet = true
	p.logger.Warn("this node's identity Lease has not been renewed recently; the node keeps running and will retry", "seconds", int(time.Since(last).Seconds()), "error", err)
}
