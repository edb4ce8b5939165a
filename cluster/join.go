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
	// joinTimeout bounds one question.
	joinTimeout = 15 * time.Second
	// stillMemberTimeout bounds one question whether a node still is a member.
	stillMemberTimeout = 2 * time.Second
	// joinAgain is the pause between two rounds of questions.
	joinAgain = 500 * time.Millisecond
	// maxJoining bounds the questions that a member answers at the same time.
	maxJoining = 16
)

// joinCluster asks at the addresses in Config.Join, one after the other, until the cluster has made this node a member.
func (n *Node) joinCluster(ctx context.Context) error {
	for reported := ""; ; {
		var problems []error
		for _, address := range n.config.Join {
			answer, err := n.askBound(ctx, address)
			if err == nil {
				n.logger.Info("joined the cluster", "by", answer.ID)
				if err := n.addresses.keep(n.stores.Stable, answer.Addresses); err != nil {
					return err
				}
				n.peers.LearnCluster(answer.Cluster)
				return cmp.Or(n.peers.store(), n.keepAdmission(answer.Admission))
			}
			if errors.Is(err, ErrWiped) || ctx.Err() != nil {
				return err
			}
			problems = append(problems, fmt.Errorf("%s: %w", address, err))
		}
		if n.narrowed {
			problems = append(problems, errors.New("the other addresses in --join are ignored, because a cluster at those above may have accepted this directory: "+
				"to use them, remove this node from the cluster if it is a member, and start it with a new, empty data directory"))
		}
		err := fmt.Errorf("waiting to join: %w", errors.Join(problems...))
		if err.Error() != reported {
			reported = err.Error()
			n.logger.Info("not part of a cluster yet", "reason", err)
			n.readiness.fail(err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(n.varied("joinAgain", joinAgain, joinAgain/10)):
		}
	}
}

// askBound asks the node at address to make this node a member. A cluster may accept a node whose question fails, and would overwrite
// what the directory holds for another cluster by then. So the node binds itself to Config.Join before a cluster acts on its question.
func (n *Node) askBound(ctx context.Context, address string) (response, error) {
	if n.bound {
		return n.ask(ctx, address, n.newQuery(toJoin))
	}
	answer, err := n.ask(ctx, address, n.newQuery(toBind))
	if !errors.Is(err, errUnbound) {
		return answer, err
	}
	if err := n.stores.Stable.Set([]byte(raftstore.KeyBound), encodeJSON(n.config.Join)); err != nil {
		return answer, err
	}
	n.bound = true
	return n.ask(ctx, address, n.newQuery(toJoin))
}

// loadBinding narrows Config.Join to the addresses to which an earlier run has bound this directory. It fails if none is left.
func (n *Node) loadBinding() error {
	var bound []string
	if err := loadJSON(n.stores.Stable, raftstore.KeyBound, &bound); err != nil || bound == nil {
		return err
	}
	n.bound = true
	given := len(n.config.Join)
	n.config.Join = slices.DeleteFunc(slices.Clone(n.config.Join), func(address string) bool { return !slices.Contains(bound, address) })
	n.narrowed = len(n.config.Join) < given
	if len(n.config.Join) == 0 {
		return fmt.Errorf("this directory has asked to join a cluster, which may have accepted it: to continue, start this node with --join %s; "+
			"to use other addresses, empty the directory, which holds no Leases yet", strings.Join(bound, ","))
	}
	return nil
}

// forgetRejoin removes what a Repair has left for this start: the node holds data of its cluster again.
func (n *Node) forgetRejoin() error {
	if n.config.Dir == "" {
		return nil
	}
	return datadir.ForgetRejoin(n.config.Dir)
}
