package chart

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// maxReplicas is the limit in the chart's values.schema.json.
const maxReplicas = 9

const (
	minReady   = 12 * time.Second // a drain that waits for the disruption budget retries within this time
	stuckAfter = 30 * time.Second // a rollout that changes no Pod for this long is waiting for one
)

var errUnsettled = errors.New("the Pods are not stable yet")

// change is the StatefulSet that is about to be applied.
type change struct {
	name     string
	replicas int    // 0 for a restore
	template string // checksum of the Pod template
}

// release is what runs now.
type release struct {
	template string                 // checksum of the StatefulSet's Pod template
	replicas int                    // of the StatefulSet
	pods     map[string]pod         // by name
	quiet    time.Duration          // how long pods has been seen unchanged
	starting bool                   // a new Pod has a host, but is not ready yet
	members  []cluster.MemberStatus // nil without a quorum
	noQuorum error                  // why members is nil
}

type pod struct {
	template  string
	revision  string // the label controller-revision-hash
	updated   bool   // it has the StatefulSet's current revision
	available bool   // Kubernetes has reported it ready for minReady
	running   bool   // Kubernetes reports it ready, or its node reports data
	serving   bool   // its node is ready, and the Pod is not terminating
}

func (c change) pod(ordinal int) string { return c.name + "-" + strconv.Itoa(ordinal) }

// ordinal returns -1 for a name that is no Pod's of this StatefulSet.
func (c change) ordinal(name string) int {
	for i := range maxReplicas {
		if c.pod(i) == name {
			return i
		}
	}
	return -1
}

// plan returns the members to remove before the change, in order, or why the change would cost the quorum.
func (c change) plan(now release) (remove []string, err error) {
	var running, own bool
	for name, p := range now.pods {
		running, own = running || p.running, own || c.ordinal(name) >= 0
	}
	rolls, shrinks := c.template != now.template, c.replicas < now.replicas
	switch {
	case c.replicas == 0 && shrinks:
		return nil, errors.New("restore.enabled would stop the running nodes: set restore.enabled=false to keep them running")
	case !own && len(now.pods) > 0:
		return nil, fmt.Errorf("the running Pods would be replaced by a new, empty cluster named %s\nto keep the existing cluster, do not change the Helm value fullnameOverride\nto add a second cluster to the release, set selectByName=true for the new cluster", c.name)
	case c.replicas == 0:
		return nil, nil
	case now.members == nil && shrinks && !running:
		return nil, fmt.Errorf("replicas cannot be lowered without a quorum: %w\nif the release has never been ready, uninstall it and install it again", now.noQuorum)
	case now.members == nil && (rolls || shrinks) && running:
		return nil, fmt.Errorf("the change would restart or delete Pods, but the cluster is unreachable or has no quorum: %w", now.noQuorum)
	case now.members == nil:
		return nil, nil
	}

	voters, down := 0, []string(nil) // of those that stay
	for _, member := range now.members {
		i := c.ordinal(member.ID)
		up := member.Responding && (i < 0 || now.pods[member.ID].serving)
		switch {
		case i >= c.replicas && up:
			remove = append(remove, member.ID)
		case i >= c.replicas:
			remove = slices.Insert(remove, 0, member.ID)
		case member.Role == "leader", member.Role == "voter":
			if voters++; !up {
				down = append(down, member.ID)
			}
		}
	}
	switch unsettled := c.unsettled(now); {
	case !rolls && !shrinks && len(remove) == 0:
		return nil, nil
	case unsettled != nil:
		return nil, unsettled
	case 2*len(down) >= voters:
		return nil, fmt.Errorf("the remaining Pods would have no quorum: %s", describe(voters, down))
	case c.replicas == 1: // a single node cannot restart without an outage
		return remove, nil
	}
	// Kubernetes replaces the Pods from the highest ordinal down, and waits for each. With the policy Parallel, it ignores lower
	// ordinals that are not ready, unless MaxUnavailableStatefulSet is on (stateful_set_control.go). New Pods have joined by then.
	for i := c.replicas - 1; i >= 0; i-- {
		name := c.pod(i)
		p, exists := now.pods[name]
		member := slices.ContainsFunc(now.members, func(m cluster.MemberStatus) bool { return m.ID == name })
		switch at := slices.Index(down, name); {
		case !exists && !member:
			voters++
		case exists && p.template == c.template:
		case at >= 0:
			down = slices.Delete(down, at, at+1)
		case member && 2*(len(down)+1) >= voters:
			return nil, fmt.Errorf("restarting %s would leave no quorum: %s", name, describe(voters, down))
		}
	}
	return remove, nil
}

// unsettled returns an error if Kubernetes could take down several Pods at once for the change.
func (c change) unsettled(now release) error {
	for i := range now.replicas {
		switch p, exists := now.pods[c.pod(i)]; {
		case exists && !p.updated && now.quiet < stuckAfter:
			return fmt.Errorf("%w: an earlier rollout is about to restart %s", errUnsettled, c.pod(i))
		// A waiting drain would evict a Pod after this check, and before the rollout begins. Also, with the feature gate
		// MaxUnavailableStatefulSet, all outdated Pods that are not ready are deleted together.
		case p.serving && !p.available && p.template != c.template:
			return fmt.Errorf("%w: %s has been ready for less than %s", errUnsettled, c.pod(i), minReady)
		}
	}
	return nil
}

// stuck returns the revisions of failing Pods that the rollout would not reach: it waits for the last Pod, which needs a quorum to become
// ready. No running Pod has one of these revisions.
func (c change) stuck(now release) (revisions []string) {
	for i := range c.replicas {
		switch p, exists := now.pods[c.pod(i)]; {
		case !exists || p.template == c.template:
		case p.running || now.members != nil:
			return nil
		case i < c.replicas-1 && !slices.Contains(revisions, p.revision):
			revisions = append(revisions, p.revision)
		}
	}
	return revisions
}

func describe(voters int, down []string) string {
	if len(down) == 0 {
		return fmt.Sprintf("only %d of the Pods are voters", voters)
	}
	return fmt.Sprintf("%d of %d voters are ready; first bring back %s", voters-len(down), voters, strings.Join(down, " and "))
}
