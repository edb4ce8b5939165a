package chart

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	corev1 "k8s.io/api/core/v1"
)

func TestTheHookWaitsForProxiesUnlessTheirHostIsDown(t *testing.T) {
	proxy := func(template, host string, ready, containersReady corev1.ConditionStatus) (p pod) {
		p.Name, p.Spec.NodeName, p.Annotations = template+"-"+host, host, map[string]string{templateAnnotation: template}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}, {Type: corev1.ContainersReady, Status: containersReady}}
		return p
	}
	const yes, no = corev1.ConditionTrue, corev1.ConditionFalse
	done, old, starting := proxy("next", "a", yes, yes), proxy("old", "b", yes, yes), proxy("next", "b", no, no)
	unpulled, unscheduled := proxy("next", "b", no, no), proxy("next", "", "", "")
	unpulled.Status.Conditions = append(unpulled.Status.Conditions, corev1.PodCondition{Type: corev1.PodReadyToStartContainers, Status: yes})
	unscheduled.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Values: []string{"b"}}}}},
	}}}
	var set workload
	set.Spec.Template.Annotations = map[string]string{templateAnnotation: "next"}
	for name, test := range map[string]struct {
		pods    []pod
		waited  time.Duration
		err     string
		failing int
	}{
		"done":                               {pods: []pod{done}},
		"just created":                       {pods: []pod{done, old, proxy("next", "b", "", "")}, err: "on b has not been replaced"},
		"starting":                           {pods: []pod{done, old, starting}, err: "next-b is not ready"},
		"none starts":                        {pods: []pod{old, starting}, waited: time.Hour, err: "next-b is not ready"},
		"one has no room":                    {pods: []pod{done, old, unscheduled}, waited: time.Hour, err: "next- is not ready"},
		"one lacks the image":                {pods: []pod{done, old, unpulled}, waited: time.Hour, err: "next-b is not ready"},
		"a full host is down":                {pods: []pod{done, proxy("old", "b", no, yes), unscheduled}, waited: time.Hour, failing: 1},
		"a host went down before the change": {pods: []pod{done, proxy("old", "b", no, yes), proxy("next", "b", "", "")}},
		"a host went down after the change":  {pods: []pod{done, proxy("next", "b", no, yes)}},
		"a host has no network":              {pods: []pod{done, old, starting}, waited: time.Hour, failing: 1},
		"and the others have yet to follow":  {pods: []pod{done, old, starting, proxy("old", "c", yes, yes)}, waited: time.Hour, err: "on c has not"},
	} {
		failing, err := unfinishedProxies(set, test.pods, noon, noon.Add(test.waited))
		assert.Len(t, failing, test.failing, name)
		if test.err == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, test.err, name)
		}
	}

	set.Status.DesiredNumberScheduled = 3
	_, err := unfinishedProxies(set, nil, noon, noon)
	assert.ErrorContains(t, err, "3 proxies have not been created")
}
