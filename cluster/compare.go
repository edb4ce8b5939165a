package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/fsm"
)

const (
	// compareInterval is how often all replicas compare their states.
	compareInterval = time.Minute
	// compareTimeout bounds the wait for the other members' state hashes. Each member must first apply the log up to the compared index.
	compareTimeout = 20 * time.Second
	// hashCheckPollInterval is how often a node looks for a newly captured state to hash (see fsm.Mark), and how often it retries a request for a
	// peer's hash.
	hashCheckPollInterval = time.Second
)

// stateHashes stores the hashes of this node's state at recent marks. A mark is a log entry at which all replicas compare their states.
type stateHashes struct {
	mu                     sync.Mutex        // guards what follows
	hashes                 map[uint64]uint64 // log index of a mark -> state hash; has at most maxStoredHashes entries
	indexes                []uint64          // keys of hashes, oldest first
	lastMajorityMatchIndex uint64            // log index of the last consistency check in which a majority had the same state hash as this node
}

// maxStoredHashes is how many past state hashes a node keeps, so that a lagging member can still compare its own with them.
const maxStoredHashes = 4

func (c *stateHashes) add(index, hash uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hashes == nil {
		c.hashes = make(map[uint64]uint64)
	}
	c.hashes[index] = hash
	c.indexes = append(c.indexes, index)
	for len(c.indexes) > maxStoredHashes {
		delete(c.hashes, c.indexes[0])
		c.indexes = c.indexes[1:]
	}
}

func (c *stateHashes) at(index uint64) (hash uint64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hash, known = c.hashes[index]
	return hash, known
}

func (c *stateHashes) last() (index, hash uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.indexes) == 0 {
		return 0, 0
	}
	index = c.indexes[len(c.indexes)-1]
	return index, c.hashes[index]
}

func (c *stateHashes) recordMajorityMatch(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastMajorityMatchIndex = max(c.lastMajorityMatchIndex, index)
}

func (c *stateHashes) lastMajorityMatch() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastMajorityMatchIndex
}

// compareReplicas checks this node's state against the other members' until ctx is done. Once a minute the leader commits a marker entry (a
// mark), and each node asks the others for their state hash at that index. If a majority agrees on a hash that differs from this node's,
// the node exits, and will not start with this data directory again.
func (n *Node) compareReplicas(ctx context.Context) {
	period := n.overridable("lookForMark", hashCheckPollInterval, hashCheckPollInterval/10)
	last := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.Next(period):
			if term := n.lifecycle.load().term; term != nil && now.Sub(last) >= n.overridable("compareReplicas", compareInterval, time.Second) {
				last = now
				if _, err := n.committer.Commit(term.ctx, fsm.MarkCommand()); err != nil {
					n.logger.Debug("skipped the consistency check of the replicas", "error", err)
				}
			}
			mark := n.machine.TakeMark()
			if mark == nil {
				continue
			}
			index := mark.Index // keep only the index, so that the old state in mark can be garbage collected during the comparison
			n.stateHashes.add(index, mark.Hash())
			if err := n.compareAt(ctx, index); err != nil {
				n.exitOnStateMismatch(err)
				return
			}
		}
	}
}

// compareAt compares the members' state hashes at a log index. It returns ErrDiffers if a majority shares a hash that differs from this node's.
func (n *Node) compareAt(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, n.overridable("compareWithin", compareTimeout, compareTimeout/10))
	defer cancel()
	ownHash, _ := n.stateHashes.at(index)
	nodesByHash := map[uint64][]string{ownHash: {n.config.ID}}
	var wg sync.WaitGroup
	var mu sync.Mutex // guards nodesByHash until wg is done
	memberCount := 0
	for _, server := range n.raft().GetConfiguration().Configuration().Servers {
		memberCount++
		if id := string(server.ID); id != n.config.ID {
			wg.Go(func() {
				if hash, err := n.client.hashAt(ctx, id, index); err == nil {
					mu.Lock()
					defer mu.Unlock()
					nodesByHash[hash] = append(nodesByHash[hash], id)
				}
			})
		}
	}
	wg.Wait()
	if 2*len(nodesByHash[ownHash]) > memberCount {
		n.stateHashes.recordMajorityMatch(index)
	}
	if len(nodesByHash) == 1 {
		return nil
	}
	for hash, ids := range nodesByHash {
		slices.Sort(ids)
		if hash != ownHash && 2*len(ids) > memberCount {
			return fmt.Errorf("at log index %d, %s have state hash %016x, but this node has %016x: %w", index, strings.Join(ids, ", "), hash, ownHash, ErrDiffers)
		}
	}
	n.logger.Error("replicas differ: at least one serves incorrect data; check the memory and disks of all nodes", "index", index, "alike", nodesByHash)
	return nil
}

// exitOnStateMismatch stops this node's Raft traffic, records err in the data directory to prevent a restart, and exits the process.
func (n *Node) exitOnStateMismatch(err error) {
	n.transport.Mute(true)
	if n.config.Dir != "" {
		if file, writeErr := datadir.NoteDiffering(n.config.Dir, err); writeErr != nil {
			n.logger.Error("failed to mark the data directory as corrupt", "file", file, "error", writeErr)
		}
	}
	n.readiness.stop()
	n.config.Exit(err)
}

// hashAt asks a peer for the hash of its state at a log index, and retries until the peer has computed it or ctx is done.
func (c *peerClient) hashAt(ctx context.Context, peer string, index uint64) (uint64, error) {
	for {
		payload, err := c.Ask(ctx, peer, kindHash, binary.BigEndian.AppendUint64(nil, index))
		if err == nil && len(payload) == 8 {
			return binary.BigEndian.Uint64(payload), nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("get the state hash of %s at log index %d: %w", peer, index, ctx.Err())
		case <-time.After(hashCheckPollInterval):
		}
	}
}
