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

// removal lets a node finish its clients' requests before the cluster removes it.
type removal struct {
	once  sync.Once
	asked chan struct{} // closed by leave
	left  chan struct{} // closed once the clients have left
}

func newRemoval() *removal { return &removal{asked: make(chan struct{}), left: make(chan struct{})} }

// departForRemoval bounds the time over which a node ends its watches before its removal. With ownRemoval it is within the 10 s that the
// leader waits.
const departForRemoval = 6 * time.Second

// ownRemoval is a little more than a command may take.
const ownRemoval = 3 * time.Second

// empty calls drain, which waits until all requests have been answered. It lets leave return then, or after ownRemoval, because one of
// these requests may be the one for this removal, which itself waits for leave.
func (r *removal) empty(drain func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		drain()
	}()
	timer := time.NewTimer(ownRemoval)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
	close(r.left)
	<-done
}

// leave is cluster.Config's Leave: it returns when the clients have left, or ctx has ended.
func (r *removal) leave(ctx context.Context) {
	r.once.Do(func() { close(r.asked) })
	select {
	case <-r.left:
	case <-ctx.Done():
	}
}

// removalTimeout is how long a node whose clients have left waits to be removed. A leader takes much less.
const removalTimeout = time.Minute

var errStillMember = errors.New("this node drained its clients for removal from the cluster, but is still a member and must restart")

// awaitRemoval returns nil once the cluster has removed this node or ctx has ended.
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

// tellRemoval logs that the cluster has removed this node. It returns an error if the node ends because the
// cluster knows it with another data directory: it is still a member, and has to be started with the right one.
func tellRemoval(node *cluster.Node, config Config, logger hclog.Logger) error {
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

// unlessStopped returns err, or nil if the node was asked to stop while it waited for its disk.
func unlessStopped(ctx context.Context, err error, logger hclog.Logger) error {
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
