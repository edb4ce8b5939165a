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
	"github.com/leasehold/leasehold/fsm"
)

const (
	// compareInterval is how often all replicas compare their states.
	compareInterval = time.Minute
	// compareTimeout bounds the wait for the other members' hashes. Each member must first apply the log up to the mark and hash its state.
	compareTimeout = 20 * time.Second
	// markPollInterval is the time between checks for a new mark, and between requests for another member's hash.
	markPollInterval = time.Second
)

// stateHashes stores the hashes of this node's state at recent marks. A mark is a log entry at which all replicas compare their states.
type stateHashes struct {
	mu     sync.Mutex        // guards what follows
	hashes map[uint64]uint64 // by log index of the mark; at most maxStoredHashes
	order  []uint64          // keys of hashes, oldest first
	agreed uint64            // index of the last mark at which a majority had the same state as this node
}

// maxStoredHashes is how many hashes a node keeps for members that ask late.
const maxStoredHashes = 4

func (c *stateHashes) add(index, hash uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hashes == nil {
		c.hashes = make(map[uint64]uint64)
	}
	c.hashes[index] = hash
	c.order = append(c.order, index)
	for len(c.order) > maxStoredHashes {
		delete(c.hashes, c.order[0])
		c.order = c.order[1:]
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
	if len(c.order) == 0 {
		return 0, 0
	}
	index = c.order[len(c.order)-1]
	return index, c.hashes[index]
}

func (c *stateHashes) setAgreed(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.agreed = max(c.agreed, index)
}

func (c *stateHashes) lastAgreed() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agreed
}

// compareReplicas checks this node's state against the other members' until ctx is done. The leader commits a mark once a minute, and each
// node asks all others for their state hash at that mark. If a majority agrees on a hash that differs from this node's, the node exits, and
// will not start with this data directory again.
func (n *Node) compareReplicas(ctx context.Context) {
	ticker := time.NewTicker(n.varied("lookForMark", markPollInterval, markPollInterval/10))
	defer ticker.Stop()
	last := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			if term := n.lifecycle.load().term; term != nil && now.Sub(last) >= n.varied("compareReplicas", compareInterval, time.Second) {
				last = now
				if _, err := n.committer.Commit(term.ctx, fsm.MarkCommand()); err != nil {
					n.logger.Debug("skipped the consistency check of the replicas", "error", err)
				}
			}
			mark := n.machine.TakeMark()
			if mark == nil {
				continue
			}
			index := mark.Index // mark references an old state, which must not stay in memory during the comparison
			n.stateHashes.add(index, mark.Hash())
			if err := n.compareAt(ctx, index); err != nil {
				n.exitOnStateMismatch(err)
				return
			}
		}
	}
}

// compareAt compares the members' state hashes at the mark with this index. It returns ErrDiffers if a majority contradicts this node.
func (n *Node) compareAt(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, n.varied("compareWithin", compareTimeout, compareTimeout/10))
	defer cancel()
	own, _ := n.stateHashes.at(index)
	nodesByHash := map[uint64][]string{own: {n.config.ID}}
	var wg sync.WaitGroup
	var mu sync.Mutex // guards nodesByHash until wg is done
	members := 0
	for _, server := range n.raft().GetConfiguration().Configuration().Servers {
		members++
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
	if 2*len(nodesByHash[own]) > members {
		n.stateHashes.setAgreed(index)
	}
	if len(nodesByHash) == 1 {
		return nil
	}
	for hash, ids := range nodesByHash {
		slices.Sort(ids)
		if hash != own && 2*len(ids) > members {
			return fmt.Errorf("at log index %d, %s have state hash %016x, but this node has %016x: %w", index, strings.Join(ids, ", "), hash, own, ErrDiffers)
		}
	}
	n.logger.Error("replicas differ: at least one serves incorrect data; check their memory and disks", "index", index, "alike", nodesByHash)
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

// hashAt asks a peer for the hash of its state at a mark, and asks again until the peer knows it or ctx is done.
func (l *peerClient) hashAt(ctx context.Context, peer string, index uint64) (uint64, error) {
	for {
		payload, err := l.Ask(ctx, peer, kindHash, binary.BigEndian.AppendUint64(nil, index))
		if err == nil && len(payload) == 8 {
			return binary.BigEndian.Uint64(payload), nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("hash of %s at index %d: %w", peer, index, ctx.Err())
		case <-time.After(markPollInterval):
		}
	}
}
