package chart

import (
	"testing"

	"github.com/stretchr/testify/assert"
	corev1 "k8s.io/api/core/v1"
)

func TestTheHookWaitsForProxiesUnlessTheirHostIsDown(t *testing.T) {
	proxy := func(template string, ready, containersReady corev1.ConditionStatus) (p pod) {
		p.Name, p.Annotations = template, map[string]string{templateAnnotation: template}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}, {Type: corev1.ContainersReady, Status: containersReady}}
		return p
	}
	const yes, no = corev1.ConditionTrue, corev1.ConditionFalse
	var set workload
	set.Spec.Template.Annotations = map[string]string{templateAnnotation: "next"}

	assert.NoError(t, unfinishedProxies(set, []pod{proxy("next", yes, yes)}))
	assert.ErrorContains(t, unfinishedProxies(set, []pod{proxy("old", yes, yes), proxy("next", "", "")}), "old has not been replaced")
	assert.ErrorContains(t, unfinishedProxies(set, []pod{proxy("old", yes, yes), proxy("next", no, no)}), "next is not ready")
	assert.NoError(t, unfinishedProxies(set, []pod{proxy("old", no, yes), proxy("next", "", "")}), "the host went down before the change")
	assert.NoError(t, unfinishedProxies(set, []pod{proxy("next", no, yes)}), "the host went down after the change")

	set.Status.DesiredNumberScheduled = 3
	assert.ErrorContains(t, unfinishedProxies(set, nil), "3 proxies have not been created")
}
