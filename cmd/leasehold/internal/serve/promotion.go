package serve

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

const (
	promotionEvery   = 500 * time.Millisecond
	promotionTimeout = 10 * time.Second
)

// newPromotionTask returns the leader's task for --promote-at. Of two voters neither may fail, so a second host that is reset after a failed
// join would stop the cluster if it could already vote.
func newPromotionTask(count int, node *cluster.Node, logger hclog.Logger) controllers.Task {
	return taskFunc(func(ctx context.Context) {
		for failing := false; ctx.Err() == nil; tick.Wait(ctx, promotionEvery) {
			err := promoteResponding(ctx, count, node, logger)
			if err != nil && !failing && ctx.Err() == nil {
				logger.Warn("cannot promote the non-voters; retrying", "error", err)
			}
			failing = err != nil
		}
	})
}

func promoteResponding(ctx context.Context, count int, node *cluster.Node, logger hclog.Logger) error {
	if all := node.Summary().Members; len(all) < count || !slices.ContainsFunc(all, func(m cluster.Member) bool { return !m.Voter }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, promotionTimeout)
	defer cancel()
	members, err := node.Members(ctx)
	members = slices.DeleteFunc(members, func(m cluster.MemberStatus) bool { return !m.Responding })
	if err != nil || len(members) < count {
		return err
	}
	for _, member := range members {
		if member.Role != "non-voter" || member.Promotion == "automatic" {
			continue
		}
		if _, err := node.PromoteMember(ctx, member.ID); err != nil {
			return err
		}
		logger.Info("promoting a non-voter: the number of reachable members has reached --promote-at", "member", member.ID, "responding", len(members))
	}
	return nil
}
