package chart

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// statefulSetsVariable names the program that make rollout-test builds.
const statefulSetsVariable = "LEASEHOLD_CHART_STATEFULSETS"

// With its own rolling update, the controller of 1.37 would delete all outdated Pods that are not ready.
func TestAStuckRolloutKeepsTheOtherPods(t *testing.T) {
	if os.Getenv(statefulSetsVariable) == "" {
		t.Skip("make rollout-test runs this test")
	}
	for version, controller := range map[string]string{
		"1.34": controllerManager + "statefulset",
		"1.37": `"$` + statefulSetsVariable + `" "$KUBECONFIG"`,
	} {
		t.Run(version, func(t *testing.T) {
			const (
				upgrade = "helm upgrade leasehold docs/deploy/chart "
				others  = "kubectl get pods leasehold-0 leasehold-1 -o jsonpath={.items[*].metadata.uid}"
			)
			c := newControlPlane(t, controller)
			c.shell(t, "helm install leasehold docs/deploy/chart")
			before := c.shell(t, others)

			c.shell(t, upgrade+"--no-hooks --set resources.requests.memory=512Gi")
			c.awaitRollout(t, "leasehold-2 cannot be scheduled")
			assert.Contains(t, c.shell(t, "! "+upgrade+"--no-hooks --wait --timeout 5s --set resources.requests.memory=512Gi"), "leasehold-rollout not ready")

			c.stopContainer("leasehold-1")
			c.awaitRollout(t, "leasehold-1 is not ready; leasehold-0 is not ready")
			c.shell(t, `until [ -z "$(kubectl get statefulset leasehold -o jsonpath={.status.readyReplicas})" ]; do sleep 0.5; done`)
			c.startContainer(t, "leasehold-1")
			c.shell(t, "kubectl wait pods leasehold-0 leasehold-1 --for condition=Ready --timeout 2m")
			assert.Equal(t, before, c.shell(t, others))

			c.shell(t, upgrade+"--set resources.requests.memory=1Gi")
			assert.Equal(t, "1Gi 1Gi 1Gi", c.shell(t, "kubectl get pods -l app.kubernetes.io/component=node -o jsonpath={..containers[0].resources.requests.memory}"))
		})
	}
}

// awaitRollout waits until a Pod of the rollout has printed a text.
func (c *controlPlane) awaitRollout(t *testing.T, text string) {
	c.await(t, text, func() bool {
		for name, p := range c.pods {
			if strings.Contains(name, "-rollout-") && strings.Contains(p.log.String(), text) {
				return true
			}
		}
		return false
	})
}
