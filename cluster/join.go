package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

const (
	// queryTimeout bounds one join request, membership check or probe.
	queryTimeout = 15 * time.Second
	// membershipCheckTimeout bounds one query that checks whether a node is still a member.
	membershipCheckTimeout = 2 * time.Second
	joinRetryInterval      = 500 * time.Millisecond
	// maxConcurrentQueries bounds the join requests, membership checks and probes that a member handles at the same time.
	maxConcurrentQueries = 16
)

// joinCluster sends join requests to the addresses in Config.Join in turn, until the cluster has made this node a member.
func (n *Node) joinCluster(ctx context.Context) error {
	for lastLogged := ""; ; {
		var errs []error
		for _, address := range n.config.Join {
			resp, err := n.requestJoin(ctx, address)
			if err == nil {
				n.logger.Info("joined the cluster", "by", resp.ID)
				if err := n.addresses.store(n.stores.Stable, resp.Addresses); err != nil {
					return err
				}
				n.peers.LearnCluster(resp.Cluster)
				return cmp.Or(n.peers.store(), n.storeJoinIndex(resp.JoinIndex))
			}
			if errors.Is(err, ErrWiped) || ctx.Err() != nil {
				return err
			}
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
		}
		if n.joinAddressesDropped {
			errs = append(errs, errors.New("the other addresses in --join are ignored, because this node has already asked to join a cluster. "+
				"To use those addresses, first remove this node from that cluster, if it is listed as a member. Then start the node with a new, empty data directory"))
		}
		err := fmt.Errorf("waiting to join: %w", errors.Join(errs...))
		if err.Error() != lastLogged {
			lastLogged = err.Error()
			n.logger.Info("not part of a cluster yet", "reason", err)
			n.readiness.recordFailure(err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(n.overridable("joinAgain", joinRetryInterval, joinRetryInterval/10)):
		}
	}
}

// requestJoin asks the node at address to add this node to its cluster.
//
// A request that times out may still succeed. If this node then joined a second cluster, the first cluster would overwrite its data. To prevent that,
// this node first sends a dry run (purposeCheckJoin). If that passes, it persists Config.Join before it sends the real request, and from then on uses
// only the addresses in that list.
func (n *Node) requestJoin(ctx context.Context, address string) (response, error) {
	if n.joinAddressesStored {
		return n.sendQuery(ctx, address, n.newQuery(purposeJoin))
	}
	resp, err := n.sendQuery(ctx, address, n.newQuery(purposeCheckJoin))
	if !errors.Is(err, errJoinNotStored) {
		return resp, err
	}
	if err := n.stores.Stable.Set([]byte(raftstore.KeyBound), encodeJSON(n.config.Join)); err != nil {
		return resp, err
	}
	n.joinAddressesStored = true
	return n.sendQuery(ctx, address, n.newQuery(purposeJoin))
}

// loadJoinAddresses restricts Config.Join to the addresses that requestJoin stored before a restart. It fails if none is left.
func (n *Node) loadJoinAddresses() error {
	var stored []string
	if err := loadJSON(n.stores.Stable, raftstore.KeyBound, &stored); err != nil || stored == nil {
		return err
	}
	n.joinAddressesStored = true
	configuredCount := len(n.config.Join)
	n.config.Join = slices.DeleteFunc(slices.Clone(n.config.Join), func(address string) bool { return !slices.Contains(stored, address) })
	n.joinAddressesDropped = len(n.config.Join) < configuredCount
	if len(n.config.Join) == 0 {
		return fmt.Errorf("this node has already asked a cluster at other --join addresses to add it, and may have been added. To finish that join, start this node with --join %s. "+
			"To use the new addresses, first empty the data directory, which contains no Leases yet", strings.Join(stored, ","))
	}
	return nil
}

// removeRejoinSettings deletes the join settings that a Repair left in the data directory, now that the node has its cluster's data again.
func (n *Node) removeRejoinSettings() error {
	if n.config.Dir == "" {
		return nil
	}
	return datadir.ForgetRejoin(n.config.Dir)
}
