package serve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
)

// removalDrain lets a node finish its clients' requests before the cluster removes it.
type removalDrain struct {
	once      sync.Once
	requested chan struct{} // closed by requestAndWait
	drained   chan struct{} // closed by runDrain
}

func newRemovalDrain() *removalDrain {
	return &removalDrain{requested: make(chan struct{}), drained: make(chan struct{})}
}

// removalWatchClosePeriod is the maximum time over which a node closes its watches before it is removed. Its sum with removalDrainTimeout
// must stay below the 10 s for which the leader waits for the node to drain.
const removalWatchClosePeriod = 6 * time.Second

// removalDrainTimeout is how long in-flight requests may delay the removal. It is slightly longer than the deadline of a write.
const removalDrainTimeout = 3 * time.Second

// runDrain calls drain, which waits for all in-flight requests. It unblocks requestAndWait when drain returns, or after removalDrainTimeout. The
// timeout prevents a deadlock: one of the in-flight requests may be the request to remove this node, which waits for requestAndWait.
func (r *removalDrain) runDrain(drain func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		drain()
	}()
	timer := time.NewTimer(removalDrainTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
	close(r.drained)
	<-done
}

// requestAndWait implements cluster.Config.Leave. It asks serve to drain the clients, and blocks until that is done or ctx is canceled.
func (r *removalDrain) requestAndWait(ctx context.Context) {
	r.once.Do(func() { close(r.requested) })
	select {
	case <-r.drained:
	case <-ctx.Done():
	}
}

// removalTimeout is how long a drained node waits to be removed from the cluster. The leader normally needs much less time.
const removalTimeout = time.Minute

var errStillMember = errors.New("this node drained its clients for removal from the cluster, but is still a member and must restart")

// awaitRemoval returns nil once the cluster has removed this node or ctx is canceled, and errStillMember after removalTimeout.
func awaitRemoval(ctx context.Context, node *cluster.Node) error {
	timer := time.NewTimer(removalTimeout)
	defer timer.Stop()
	select {
	case <-node.Removed():
		return nil
	case <-ctx.Done():
		return nil
	case <-timer.C:
		return errStillMember
	}
}

// handleRemoval logs that the cluster has removed this node, if it has. In a Pod, it returns errRejoin instead if the node can rejoin. It
// also returns an error if the node is still a member, but was started with a different data directory than the cluster has on record.
func handleRemoval(node *cluster.Node, config Config, logger hclog.Logger) error {
	err := node.RemovedBy()
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrNotMember) && config.podUID != "":
		if err := config.pod(logger).Rejoin(); err != nil {
			logger.Info("exiting because this node is not a member of the cluster", "reason", err)
			return nil
		}
		return errRejoin
	case errors.Is(err, cluster.ErrNotMember):
		logger.Info("this node was removed from the cluster and is exiting; to add it again, start it with --join and a new, empty data directory",
			"reason", err, "directory", config.DataDir)
		return nil
	}
	return fmt.Errorf("--data-dir: %s is not the data directory of %s in this cluster: %w", config.DataDir, config.ID, err)
}

// ignoreCancellation returns nil if err was caused by the cancellation of ctx (the node was stopped during startup), and otherwise err.
func ignoreCancellation(ctx context.Context, err error, logger hclog.Logger) error {
	if ctx.Err() == nil || !errors.Is(err, ctx.Err()) {
		return err
	}
	logger.Info("stopped during startup, before the data directory was open", "reason", err)
	return nil
}

// peerAddress returns the listening address, for use by the other nodes, or an error if its host is a wildcard.
func peerAddress(listen string) (string, error) {
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return "", err
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return "", fmt.Errorf("is required with --join: --peer-listen %s is a wildcard address, which the other nodes cannot connect to", listen)
	}
	return listen, nil
}
