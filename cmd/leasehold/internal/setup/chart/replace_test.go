package chart

import (
	"fmt"
	"slices"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/assert"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var noon = time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)

// podIn returns a Pod as a kubelet reports it at noon. A capital letter means that it is updated:
//
//	r ready              t terminating, and still ready
//	q has lacked a quorum for long, or its host is down
//	k restarting         c has been crashing for long
//	p pending            x has always crashed
//	s just started       w has been running for long, and has never been ready
func podIn(state rune, name string) pod {
	ago := func(d time.Duration) metav1.Time { return metav1.NewTime(noon.Add(-d)) }
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: ago(time.Hour)}}
	crashing := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	var p pod
	p.Name, p.Labels = name, map[string]string{"controller-revision-hash": fmt.Sprint(unicode.IsUpper(state))}
	ready, container := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse}, running
	switch unicode.ToLower(state) {
	case 'p':
		return p
	case 't':
		p.DeletionTimestamp = new(ago(0))
		fallthrough
	case 'r':
		ready.Status, ready.LastTransitionTime = corev1.ConditionTrue, ago(30*time.Minute)
	case 'q':
		ready.LastTransitionTime = ago(30 * time.Minute)
	case 'k':
		ready.LastTransitionTime, container = ago(time.Minute), crashing
	case 'c':
		ready.LastTransitionTime, container = ago(30*time.Minute), crashing
	case 'x':
		ready.LastTransitionTime, container = ago(time.Hour), crashing
	case 's':
		ready.LastTransitionTime, running.Running.StartedAt = ago(time.Hour), ago(20*time.Second)
	case 'w':
		ready.LastTransitionTime = ago(time.Hour)
	}
	p.Status.StartTime, p.Status.Conditions = new(ago(time.Hour)), []corev1.PodCondition{ready}
	p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "leasehold", State: container, Started: new(container.Running != nil)}}
	return p
}

func TestTheRolloutStopsNoPodThatTheQuorumMayNeed(t *testing.T) {
	for name, test := range map[string]struct {
		pods string // from the first; - is a missing Pod, and those after + are surplus
		want string
	}{
		"upgrade":                               {"rrr", "evict 2"},
		"second step":                           {"rrR", "evict 1"},
		"complete":                              {"RRR", ""},
		"a Pod is terminating":                  {"rrt", ""},
		"a Pod is missing":                      {"rr-", ""},
		"a new Pod waits for DNS caches":        {"rrS", ""},
		"a drained Pod is pending":              {"PrR", ""},
		"surplus Pods are still there":          {"rrr+r", ""},
		"the Pod that is down goes first":       {"qrr", "evict 0"},
		"two of five are down":                  {"qrqrr", ""},
		"an outdated Pod has just started":      {"srr", "evict 0"},
		"and the quorum needs it":               {"srq", ""},
		"stuck":                                 {"rrP", ""},
		"stuck, and a container restarts":       {"qkP", ""},
		"stuck, and a container keeps crashing": {"qcP", ""},
		"stuck, and a host is down":             {"qqX", ""},
		"never ready, and a container restarts": {"qkW", ""},
		"never ready, and a host is down":       {"qqW", ""},
		"fix of a pending Pod":                  {"rrp", "delete 2"},
		"fix of a crashing Pod":                 {"rrx", "delete 2"},
		"fix without a quorum":                  {"qkx", "delete 2"},
		"fix of growth":                         {"rrrxx", "delete 4"},
		"fix of an installation":                {"xxx", "delete 2"},
		"its old Pods repel the new one":        {"wPP", "delete 0"},
		"its old Pods use up the quota":         {"ww-", "delete 1"},
		"two of three are missing":              {"q--", ""},
		"fix after all have begun to crash":     {"ccc", "delete 2"},
		"which waits until the new Pod starts":  {"ccP", ""},
		"or the old one is gone":                {"cct", ""},
		"and then goes on":                      {"ccS", "delete 1"},
		"a single replica":                      {"r", "evict 0"},
		"a single replica that is not ready":    {"q", "delete 0"},
	} {
		var set workload
		var pods []pod
		set.Spec.Replicas, set.Status.UpdateRevision = len(test.pods), "true"
		for i, state := range test.pods {
			if state == '+' {
				set.Spec.Replicas = i
			} else if state != '-' {
				pods = append(pods, podIn(state, fmt.Sprint(i)))
			}
		}
		slices.Reverse(pods)
		got := ""
		if next, ok := nextReplacement(set, pods, noon); ok {
			got = map[bool]string{true: "evict ", false: "delete "}[next.evict] + next.pod.Name
		}
		assert.Equal(t, test.want, got, name)
	}
}
