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

// stuckAfter is the age at which an updated Pod that is not ready no longer counts as a rollout in progress.
const stuckAfter = 45 * time.Second

var errRollout = errors.New("an earlier rollout is still restarting Pods")

// change is the StatefulSet that is about to be applied.
type change struct {
	name     string
	replicas int    // 0 for a restore
	template string // checksum of the Pod template
}

// release is what runs now.
type release struct {
	template string                 // checksum of the StatefulSet's Pod template, "" up to v0.4.0
	replicas int                    // of the StatefulSet
	pods     map[string]pod         // by name
	members  []cluster.MemberStatus // nil without a quorum
	noQuorum error                  // why members is nil
}

type pod struct {
	template string
	updated  bool // it has the StatefulSet's current revision
	age      time.Duration
	running  bool // Kubernetes reports it ready, or its node reports data
	serving  bool // its node is ready, and the Pod is not terminating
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
		return nil, errors.New("restore.enabled would stop the running nodes: uninstall the release and delete its volumes first")
	case c.replicas == 0, !running:
		return nil, nil
	case !own:
		return nil, fmt.Errorf("the running Pods would be replaced by a new, empty cluster named %s: keep fullnameOverride, or set selectByName for a second cluster", c.name)
	case now.members == nil && (rolls || shrinks):
		return nil, fmt.Errorf("the change restarts or deletes Pods, and the cluster has no quorum or is unreachable: %w", now.noQuorum)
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
	switch {
	case !rolls && !shrinks && len(remove) == 0:
		return nil, nil
	case c.rolling(now):
		return nil, errRollout
	case 2*len(down) >= voters:
		return nil, fmt.Errorf("the remaining Pods would have no quorum: %s", describe(voters, down))
	case c.replicas == 1: // a single node cannot restart without an outage
		return remove, nil
	}
	// Kubernetes replaces the Pods from the highest ordinal down, and waits for each. With the policy Parallel, it ignores lower
	// ordinals that are not ready (updateStatefulSet in stateful_set_control.go). New Pods have joined by then.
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

// rolling reports whether Kubernetes may delete a Pod at any moment. A new template would then take down a second one.
func (c change) rolling(now release) bool {
	outdated := false
	for i := range now.replicas {
		p, exists := now.pods[c.pod(i)]
		if outdated && p.updated && !p.serving && p.age > stuckAfter {
			return false
		}
		outdated = outdated || exists && !p.updated
	}
	return outdated
}

func describe(voters int, down []string) string {
	if len(down) == 0 {
		return fmt.Sprintf("only %d of the Pods are voters", voters)
	}
	return fmt.Sprintf("%d of %d voters are ready; first bring back %s", voters-len(down), voters, strings.Join(down, " and "))
}
