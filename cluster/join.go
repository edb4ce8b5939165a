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
	// joinTimeout bounds one query, such as a join request.
	joinTimeout = 15 * time.Second
	// stillMemberTimeout bounds one query that checks whether a node is still a member.
	stillMemberTimeout = 2 * time.Second
	// joinRetryInterval is the time between rounds of join requests.
	joinRetryInterval = 500 * time.Millisecond
	// maxConcurrentQueries bounds the queries that a member handles at the same time.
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
				return cmp.Or(n.peers.store(), n.storeAdmissionIndex(resp.Admission))
			}
			if errors.Is(err, ErrWiped) || ctx.Err() != nil {
				return err
			}
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
		}
		if n.joinFiltered {
			errs = append(errs, errors.New("the other addresses in --join are ignored, because the cluster that was contacted first may have added this node: "+
				"to use them, remove this node from the cluster if it is a member, and start it with a new, empty data directory"))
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
		case <-time.After(n.varied("joinAgain", joinRetryInterval, joinRetryInterval/10)):
		}
	}
}

// requestJoin asks the node at address to add this node to its cluster. A request that appears to fail may still succeed, and that cluster
// would later overwrite any data that the directory had got from another one. So the node stores Config.Join before it sends a request that
// can take effect, and uses no other addresses from then on.
func (n *Node) requestJoin(ctx context.Context, address string) (response, error) {
	if n.joinStored {
		return n.sendQuery(ctx, address, n.newQuery(toJoin))
	}
	resp, err := n.sendQuery(ctx, address, n.newQuery(toCheckJoin))
	if !errors.Is(err, errJoinNotStored) {
		return resp, err
	}
	if err := n.stores.Stable.Set([]byte(raftstore.KeyBound), encodeJSON(n.config.Join)); err != nil {
		return resp, err
	}
	n.joinStored = true
	return n.sendQuery(ctx, address, n.newQuery(toJoin))
}

// loadJoinAddresses restricts Config.Join to the addresses that requestJoin stored before a restart. It fails if none is left.
func (n *Node) loadJoinAddresses() error {
	var stored []string
	if err := loadJSON(n.stores.Stable, raftstore.KeyBound, &stored); err != nil || stored == nil {
		return err
	}
	n.joinStored = true
	configured := len(n.config.Join)
	n.config.Join = slices.DeleteFunc(slices.Clone(n.config.Join), func(address string) bool { return !slices.Contains(stored, address) })
	n.joinFiltered = len(n.config.Join) < configured
	if len(n.config.Join) == 0 {
		return fmt.Errorf("this directory has asked to join a cluster, which may have accepted it: to continue, start this node with --join %s; "+
			"to use other addresses, empty the directory, which contains no Leases yet", strings.Join(stored, ","))
	}
	return nil
}

// removeRejoin deletes the join settings that a Repair left in the data directory, now that the node has its cluster's data again.
func (n *Node) removeRejoin() error {
	if n.config.Dir == "" {
		return nil
	}
	return datadir.ForgetRejoin(n.config.Dir)
}
