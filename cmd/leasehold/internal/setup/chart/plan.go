package chart

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster"
)

// membership is what runs before a change.
type membership struct {
	replicas int                    // of the StatefulSet
	serving  map[string]bool        // for each Pod, whether its node is ready and the Pod is not terminating
	members  []cluster.MemberStatus // nil without a quorum
	noQuorum error                  // why members is nil
}

// plan returns the members to remove before the change, in order, or why the change would cost the quorum. Restarts need no check,
// because the rollout replaces a Pod only while the others are ready.
func (c *check) plan(now membership) (remove []string, err error) {
	own := false
	for name := range now.serving {
		own = own || c.ordinal(name) >= 0
	}
	shrinks := c.replicas < now.replicas
	switch {
	case c.replicas == 0 && shrinks:
		return nil, errors.New("restore.enabled would stop the running nodes: set restore.enabled=false to keep them running")
	case !own && len(now.serving) > 0:
		return nil, fmt.Errorf("the running Pods would be replaced by a new, empty cluster named %s\nto keep the existing cluster, do not change the Helm value fullnameOverride\nto add a second cluster to the release, set selectByName=true for the new cluster", c.name)
	case c.replicas == 0:
		return nil, nil
	case now.members == nil && shrinks:
		return nil, fmt.Errorf("replicas cannot be lowered without a quorum: %w\nif the release has never been ready, uninstall it and install it again", now.noQuorum)
	case now.members == nil:
		return nil, nil
	}

	voters, down := 0, []string(nil) // of those that stay
	for _, member := range now.members {
		i := c.ordinal(member.ID)
		up := member.Responding && (i < 0 || now.serving[member.ID])
		switch {
		case i >= c.replicas && up:
			remove = append(remove, member.ID)
		case i >= c.replicas:
			remove = slices.Insert(remove, 0, member.ID)
		case member.Role == "leader", member.Role == "voter":
			voters++
			if !up {
				down = append(down, member.ID)
			}
		}
	}
	if (shrinks || len(remove) > 0) && 2*len(down) >= voters {
		return nil, fmt.Errorf("the remaining Pods would have no quorum: %s", describe(voters, down))
	}
	return remove, nil
}

func describe(voters int, down []string) string {
	if len(down) == 0 {
		return fmt.Sprintf("only %d of the Pods are voters", voters)
	}
	return fmt.Sprintf("%d of %d voters are ready; first bring back %s", voters-len(down), voters, strings.Join(down, " and "))
}
