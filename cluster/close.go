package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
)

// raftShutdownTimeout is how long a node waits for Raft to stop. Only a hung disk takes longer.
const raftShutdownTimeout = 10 * time.Second

// Close closes the watches, waits for this node's proposals until ctx is done, transfers leadership, stops all goroutines of the node and
// closes its stores, in this order. A second call waits for the first.
func (n *Node) Close(ctx context.Context) error {
	return n.lifecycle.stop(func() error {
		n.readiness.stop()        // report not ready, so that clients move to another node
		n.proposer.Close()        // no new proposals
		n.drain(ctx)              // before the transfer, because proposals in flight need a leader, which may be this node
		n.handOverLeadership(ctx) // saves the other nodes from waiting for an election timeout
		return n.shutdown()
	})
}

// drain waits until this node has no proposal in flight, or ctx is done. It does not wait for proposals that other nodes forward to this
// leader, because under load they never stop. Those nodes resend them to the next leader.
func (n *Node) drain(ctx context.Context) {
	for !n.proposer.Idle() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Millisecond):
		}
	}
}

// shutdown stops all components of the node. The order ensures that no component waits for one that has already stopped.
func (n *Node) shutdown() error {
	var errs []error
	collectErr := func(err error) { errs = append(errs, err) }

	n.stop()                                        // cancels n.ctx, which stops most goroutines
	n.runRaftGroup.Wait()                           // after this, no goroutine starts Raft or does the leader's work
	n.committer.Drain(2 * n.config.ElectionTimeout) // before stopRaft, which would fail or abandon the pending entries
	_ = n.config.Listener.Close()                   // accept no more RPCs
	if n.config.JoinListener != nil {
		_ = n.config.JoinListener.Close()
	}
	if n.port != nil {
		collectErr(n.port.Close()) // before the stores close, because handshakes read them
	}
	n.client.Close()                // fails outgoing RPCs, which unblocks their callers
	n.server.close()                // cancels incoming RPCs, which may be waiting for Raft
	collectErr(n.transport.Close()) // must precede stopRaft, which could otherwise wait minutes for RPCs and incoming snapshots
	closeStores := n.stores.Close
	if err := n.stopRaft(); err != nil {
		collectErr(err)
		closeStores = n.stores.CloseInUse
	}
	n.tasks.Wait()      // after stopRaft, because tasks may be blocked on Raft
	n.committer.Close() // stops waiting for any entries that the stopped Raft has abandoned
	n.proposer.Stop()   // fails the remaining proposals, which can no longer get a result
	collectErr(closeStores())
	if n.config.Release != nil {
		collectErr(n.config.Release()) // must be last, because it lets another process use the data directory
	}
	return errors.Join(errs...)
}

// stopRaft stops Raft, if it runs, and waits up to raftShutdownTimeout for the shutdown and for the last log write.
func (n *Node) stopRaft() error {
	r := n.raft()
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), raftShutdownTimeout)
	defer cancel()
	select {
	case <-raftnet.Done(r.Shutdown()):
		_ = n.log.AwaitDurable(r.LastIndex(), ctx.Done()) // the error can be ignored: a failed write has already called Config.Exit
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return errors.New("raft has not stopped: a disk operation is hung")
	}
	return nil
}
