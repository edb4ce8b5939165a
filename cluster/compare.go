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
	// compareReplicas is how often all replicas compare their states.
	compareReplicas = time.Minute
	// compareWithin bounds the wait for the hashes of the other members. Each must first apply the log up to the mark
	// and read its whole state.
	compareWithin = 20 * time.Second
	// lookForMark is the pause between two checks for a new mark, and between two requests for another member's hash.
	lookForMark = time.Second
)

// comparison holds the hashes of this node's state at the last marks. A mark is an index of the log at which all
// replicas compare their states.
type comparison struct {
	mu     sync.Mutex        // guards what follows
	hashes map[uint64]uint64 // by index of the mark, for the last keptMarks
	order  []uint64          // of hashes, oldest first
	agreed uint64            // index of the last mark at which a majority had the same state as this node
}

// keptMarks is how many hashes a node keeps for members that ask late.
const keptMarks = 4

func (c *comparison) keep(index, hash uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hashes == nil {
		c.hashes = make(map[uint64]uint64)
	}
	c.hashes[index] = hash
	c.order = append(c.order, index)
	for len(c.order) > keptMarks {
		delete(c.hashes, c.order[0])
		c.order = c.order[1:]
	}
}

func (c *comparison) at(index uint64) (hash uint64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hash, known = c.hashes[index]
	return hash, known
}

func (c *comparison) last() (index, hash uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.order) == 0 {
		return 0, 0
	}
	index = c.order[len(c.order)-1]
	return index, c.hashes[index]
}

func (c *comparison) agree(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.agreed = max(c.agreed, index)
}

func (c *comparison) lastAgreed() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agreed
}

// compare compares this node's state with those of the other members, until ctx ends. The leader commits a mark once a
// minute, and each node asks all others for their hash there. If a majority has another hash than this node, the node
// ends its process and does not start with these data again.
func (n *Node) compare(ctx context.Context) {
	ticker := time.NewTicker(n.varied("lookForMark", lookForMark, lookForMark/10))
	defer ticker.Stop()
	last := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			if term := n.life.now().term; term != nil && now.Sub(last) >= n.varied("compareReplicas", compareReplicas, time.Second) {
				last = now
				if _, err := n.committer.Commit(term.ctx, fsm.MarkCommand()); err != nil {
					n.logger.Debug("skipped the consistency check of the replicas", "error", err)
				}
			}
			mark := n.machine.TakeMark()
			if mark == nil {
				continue
			}
			index := mark.Index // the mark holds an old state, which must not stay in memory during the comparison
			n.comparison.keep(index, mark.Hash())
			if err := n.compareAt(ctx, index); err != nil {
				n.exitDiffering(err)
				return
			}
		}
	}
}

// compareAt compares at one mark. Errors: ErrDiffers.
func (n *Node) compareAt(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, n.varied("compareWithin", compareWithin, compareWithin/10))
	defer cancel()
	own, _ := n.comparison.at(index)
	holders := map[uint64][]string{own: {n.config.ID}}
	var others sync.WaitGroup
	var mu sync.Mutex // guards holders while others runs
	members := 0
	for _, server := range n.core().GetConfiguration().Configuration().Servers {
		members++
		if id := string(server.ID); id != n.config.ID {
			others.Go(func() {
				if hash, err := n.links.hashAt(ctx, id, index); err == nil {
					mu.Lock()
					defer mu.Unlock()
					holders[hash] = append(holders[hash], id)
				}
			})
		}
	}
	others.Wait()
	if 2*len(holders[own]) > members {
		n.comparison.agree(index)
	}
	if len(holders) == 1 {
		return nil
	}
	for hash, ids := range holders {
		slices.Sort(ids)
		if hash != own && 2*len(ids) > members {
			return fmt.Errorf("at log index %d, %s have state hash %016x, but this node has %016x: %w", index, strings.Join(ids, ", "), hash, own, ErrDiffers)
		}
	}
	n.logger.Error("replicas differ: at least one serves incorrect data; check their memory and disks", "index", index, "alike", holders)
	return nil
}

// exitDiffering mutes this node's Raft traffic, notes err in its data directory so that the node does not start again, and ends the process.
func (n *Node) exitDiffering(err error) {
	n.transport.Mute(true)
	if n.config.Dir != "" {
		if note, wrote := datadir.NoteDiffering(n.config.Dir, err); wrote != nil {
			n.logger.Error("failed to mark the data directory as corrupt", "file", note, "error", wrote)
		}
	}
	n.readiness.stop()
	n.config.Exit(err)
}

// hashAt asks a peer for the hash of its state at a mark, and asks again until the peer knows it or ctx ends.
func (l *links) hashAt(ctx context.Context, peer string, index uint64) (uint64, error) {
	for {
		payload, err := l.Ask(ctx, peer, kindHash, binary.BigEndian.AppendUint64(nil, index))
		if err == nil && len(payload) == 8 {
			return binary.BigEndian.Uint64(payload), nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("hash of %s at index %d: %w", peer, index, ctx.Err())
		case <-time.After(lookForMark):
		}
	}
}
