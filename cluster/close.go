package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
)

// shutTimeout is how long a node waits for Raft to stop. Only a hung disk takes longer.
const shutTimeout = 10 * time.Second

// Close ends the watches, waits for this node's proposals for as long as ctx allows, hands the leadership over, stops
// all goroutines of the node and closes its stores, in this order. A second call waits for the first.
func (n *Node) Close(ctx context.Context) error {
	return n.life.stop(func() error {
		n.readiness.stop() // clients go to another node
		n.proposer.Close() // no new proposals
		n.drain(ctx)       // those under way need a leader, which may be this node
		n.handOver(ctx)    // the other nodes need not wait for an election timeout
		return n.shut()
	})
}

// drain waits until no proposal of this node is on its way, or ctx ends. It does not wait for proposals that other
// nodes send to this leader: under load there is always one. Those nodes send them again to the next leader.
func (n *Node) drain(ctx context.Context) {
	for !n.proposer.Idle() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Millisecond):
		}
	}
}

// shut stops everything, in an order in which no part waits for one that has already stopped.
func (n *Node) shut() error {
	var problems []error
	failed := func(err error) { problems = append(problems, err) }

	n.stop()                                        // cancels n.ctx, which ends most goroutines
	n.takesPart.Wait()                              // from here on nothing starts Raft or leads
	n.committer.Drain(2 * n.config.ElectionTimeout) // Raft answers no entry once it has stopped
	_ = n.config.Listener.Close()                   // no new calls of other nodes
	if n.config.JoinListener != nil {
		_ = n.config.JoinListener.Close()
	}
	if n.port != nil {
		failed(n.port.Close()) // its handshakes read the stores
	}
	n.links.Close()             // fails this node's calls, for which goroutines wait
	n.server.close()            // ends the calls of other nodes, which may wait for Raft
	failed(n.transport.Close()) // Raft waits for its calls, and for a snapshot that it receives, which may take minutes
	closeStores := n.stores.Close
	if err := n.stopRaft(); err != nil {
		failed(err)
		closeStores = n.stores.CloseInUse
	}
	n.tasks.Wait()      // those goroutines may have waited for Raft
	n.committer.Close() // Raft answers no entry any more
	n.proposer.Stop()   // proposals that are left get no answer any more
	failed(closeStores())
	if n.config.Release != nil {
		failed(n.config.Release()) // the last step: another process may use the data directory now
	}
	return errors.Join(problems...)
}

// stopRaft stops Raft, if it runs, and waits for it and for its last write, up to shutTimeout.
func (n *Node) stopRaft() error {
	r := n.core()
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutTimeout)
	defer cancel()
	select {
	case <-raftnet.Done(r.Shutdown()):
		_ = n.log.AwaitDurable(r.LastIndex(), ctx.Done()) // Config.Exit has got the error of a failed write
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return errors.New("raft has not stopped: a disk operation is not returning")
	}
	return nil
}
