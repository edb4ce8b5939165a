package chart

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	// firstReadyWithin is more than a node needs to make its Pod ready if it takes part in a quorum. That includes the wait for DNS caches.
	firstReadyWithin = time.Minute
	// crashingAfter is more than a container needs to return from a few restarts.
	crashingAfter = 2 * time.Minute
)

// replacement is the next step of a rollout.
type replacement struct {
	pod   pod
	evict bool // otherwise the Pod is deleted, whatever the disruption budget says
}

// nextReplacement chooses an outdated Pod, or returns false if the rollout has to wait. pods are those of the StatefulSet.
//
// The invariant is that a Pod that serves, or could serve again, stops only by an eviction, and only while all others are ready. The new
// template may be one that cannot start. For example, leasehold-2 is updated and pending, and the container of leasehold-1 restarts. No
// Pod is ready then, but the two outdated ones must stay, because they will regain the quorum. A single replica has no quorum to keep.
func nextReplacement(set workload, pods []pod, now time.Time) (next replacement, ok bool) {
	complete := len(pods) == set.Spec.Replicas
	outdated := slices.DeleteFunc(slices.Clone(pods), func(p pod) bool { return p.updatedIn(set) || p.DeletionTimestamp != nil })
	templateStarts := complete && !slices.ContainsFunc(pods, func(p pod) bool { return p.DeletionTimestamp != nil || p.updatedIn(set) && !p.started() })

	// The budget would keep these Pods for as long as too few are ready, which can be until they are replaced.
	for _, p := range outdated {
		if !p.ready() && (p.neverServed(now) || p.keepsCrashing(now) && templateStarts || complete && len(pods) == 1) {
			return replacement{pod: p}, true
		}
	}
	for _, p := range outdated {
		if complete && !slices.ContainsFunc(pods, func(other pod) bool { return other.Name != p.Name && !other.ready() }) {
			return replacement{pod: p, evict: true}, true
		}
	}
	return next, false
}

// started reports whether the container has passed its startup probe.
func (p pod) started() bool {
	started := p.container().Started
	return started != nil && *started
}

// neverServed reports whether a Pod that is not ready has never been, and is not about to be. The kubelet sets the start time and the
// first Ready condition in one update (updateStatusInternal in pkg/kubelet/status).
func (p pod) neverServed(now time.Time) bool {
	if start := p.Status.StartTime; start != nil && p.condition(corev1.PodReady).LastTransitionTime.Sub(start.Time) > time.Second {
		return false
	}
	running := p.container().State.Running
	return running == nil || now.Sub(running.StartedAt.Time) > firstReadyWithin
}

// keepsCrashing reports whether the container of a Pod that is not ready has been exiting for long. One that only lacks a quorum runs.
func (p pod) keepsCrashing(now time.Time) bool {
	waiting := p.container().State.Waiting
	return waiting != nil && waiting.Reason == "CrashLoopBackOff" && now.Sub(p.condition(corev1.PodReady).LastTransitionTime.Time) > crashingAfter
}
