package kubeadm

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/kubectl/pkg/util/podutils"
)

const (
	nodePods = "app.kubernetes.io/component=node"
	// allUpdated succeeds if all Pods of the nodes have the StatefulSet's template, and are ready.
	allUpdated = `kubectl get statefulset leasehold -o json | jq -e '.status.observedGeneration == .metadata.generation and
		([.spec.replicas, .status.replicas, .status.updatedReplicas, .status.readyReplicas] | unique | length == 1)'`
)

// changeTemplate changes values.yaml so that the next upgrade replaces the nodes' Pods. It returns their annotation "rollout".
func (c *chartTest) changeTemplate(t *testing.T) string {
	mark := rand.Text()
	c.setValues(t, fmt.Sprintf("podAnnotations: {rollout: %q}", mark))
	return mark
}

// during runs a script that has to succeed, and the steps at the same time.
func (c *chartTest) during(t *testing.T, script string, steps func()) {
	t.Helper()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		_, err := c.logged(t, script)
		assert.NoError(t, err)
	})
	steps()
}

// keepsQuorum checks that no elector loses its Lease during the steps, and that two of three Pods are ready after each change of a Pod.
func (c *chartTest) keepsQuorum(t *testing.T, e *electors, steps func()) {
	t.Helper()
	pods := kubernetes.NewForConfigOrDie(c.client(t)).CoreV1().Pods("leasehold")
	list, err := pods.List(t.Context(), metav1.ListOptions{LabelSelector: nodePods})
	require.NoError(t, err)
	up := map[string]bool{}
	record := func(pod *corev1.Pod, exists bool) {
		delete(up, pod.Name)
		if exists && pod.DeletionTimestamp == nil && podutils.IsPodReady(pod) {
			up[pod.Name] = true
		}
	}
	for i := range list.Items {
		record(&list.Items[i], true)
	}
	ctx, stop := context.WithCancel(t.Context())
	events, err := pods.Watch(ctx, metav1.ListOptions{LabelSelector: nodePods, ResourceVersion: list.ResourceVersion})
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	require.NoError(t, err)
	watching.Go(func() {
		for event := range events.ResultChan() {
			if pod, ok := event.Object.(*corev1.Pod); ok {
				record(pod, event.Type != watch.Deleted)
				assert.GreaterOrEqual(t, len(up), 2, "ready Pods after a change of %s: %v", pod.Name, up)
			}
		}
		assert.Error(t, ctx.Err(), "the watch has ended early")
	})
	e.keepsLeases(t, steps)
}

// drainDuringRollout keeps each drained worker cordoned until its Pod is pending. The last drain begins with the upgrade.
func (c *chartTest) drainDuringRollout(t *testing.T) {
	e := c.startAdminElectors(t)
	for _, pods := range []struct{ replaced, drained int }{{2, 0}, {1, 2}, {-1, 1}} {
		drained := fmt.Sprint("leasehold-", pods.drained)
		worker, mark := c.workerOf(t, drained), c.changeTemplate(t)
		c.keepsQuorum(t, e, func() {
			c.during(t, helmUpgrade, func() {
				if pods.replaced >= 0 {
					c.eventually(t, fmt.Sprintf("kubectl wait pod/leasehold-%d --for jsonpath={.metadata.annotations.rollout}=%s", pods.replaced, mark))
				}
				c.succeeds(t, fmt.Sprintf("kubectl drain host%d --ignore-daemonsets --timeout 5m", worker))
				c.eventually(t, "kubectl wait --for condition=PodScheduled=false pod/"+drained)
				c.succeeds(t, fmt.Sprintf("kubectl uncordon host%d", worker))
			})
			c.eventually(t, allUpdated) // the drain may have had its turn only after the rollout
		})
	}
}

// evictionsDuringUpgrades competes with the rollout for each Pod of ten upgrades. In every other one, the rollout has the first turn.
func (c *chartTest) evictionsDuringUpgrades(t *testing.T) {
	e, client := c.startAdminElectors(t), kubernetes.NewForConfigOrDie(c.client(t))
	refused := 0
	evict := func(pod corev1.Pod) {
		eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: pod.Name}, DeleteOptions: metav1.NewPreconditionDeleteOptions(string(pod.UID))}
		for !t.Failed() {
			// The typed client would wait for as long as Retry-After says.
			err := client.CoreV1().RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("eviction").
				Body(eviction).MaxRetries(0).Do(t.Context()).Error()
			if !apierrors.IsTooManyRequests(err) {
				assert.True(t, err == nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err), "%v", err)
				return
			}
			refused++
		}
	}
	for round := range 10 {
		outdated, err := client.CoreV1().Pods("leasehold").List(t.Context(), metav1.ListOptions{LabelSelector: nodePods})
		require.NoError(t, err)
		c.changeTemplate(t)
		c.keepsQuorum(t, e, func() {
			c.during(t, helmUpgrade, func() {
				if round%2 == 0 {
					c.succeeds(t, "kubectl wait pod/leasehold-2 --for jsonpath={.metadata.deletionTimestamp} --timeout 2m")
				}
				for _, pod := range outdated.Items {
					evict(pod)
				}
			})
			c.succeeds(t, allUpdated)
		})
		require.False(t, t.Failed(), "upgrade %d", round+1)
	}
	t.Logf("RESULT the disruption budget refused %d evictions", refused)
	assert.Positive(t, refused)
}

// stuckRollout has a new Pod that fits no host, and then one that exits because of its settings. The first is corrected by an upgrade,
// and the second by a rollback.
func (c *chartTest) stuckRollout(t *testing.T) {
	const (
		others     = "kubectl get pods leasehold-0 leasehold-1 -o jsonpath={.items[*].metadata.uid}"
		unreadable = `--set-json 'config.token-auth-file="/a/tokens",extraVolumes=[{"name": "a", "emptyDir": {}}],` +
			`extraVolumeMounts=[{"name": "a", "mountPath": "/a"}]'`
	)
	e := c.startAdminElectors(t)
	for _, stuck := range []struct{ flags, problem, correction string }{
		{"--set resources.requests.memory=512Gi", "leasehold-2 cannot be scheduled", helmUpgrade},
		{unreadable, "/a/tokens", "helm rollback leasehold"},
	} {
		before := c.succeeds(t, others)
		c.keepsQuorum(t, e, func() {
			assert.Contains(t, c.fails(t, helmUpgrade+"--timeout 45s "+stuck.flags), stuck.problem)
		})

		// Without a quorum, no Pod is ready. Neither the rollout nor a drain may take that for a reason to replace one.
		worker := c.workerOf(t, "leasehold-1")
		c.on(t, worker, "pkill -STOP -f '^/leasehold serve'")
		c.succeeds(t, "kubectl wait pods leasehold-0 leasehold-1 --for condition=Ready=false --timeout 1m")
		assert.Contains(t, c.fails(t, fmt.Sprintf("kubectl drain host%d --ignore-daemonsets --timeout 4s --pod-selector %s", worker, nodePods)), "disruption budget")
		c.succeeds(t, fmt.Sprintf("kubectl uncordon host%d", worker))
		c.on(t, worker, "pkill -KILL -f '^/leasehold serve'")
		c.succeeds(t, "kubectl wait pods leasehold-0 leasehold-1 --for condition=Ready --timeout 3m")

		c.keepsQuorum(t, e, func() {
			c.succeeds(t, stuck.correction)
			c.succeeds(t, allUpdated)
		})
		assert.Equal(t, before, c.succeeds(t, others))
	}
}

// everyWay checks that each command returns only when all Pods are updated. The part Rendered does that for kubectl apply.
func (c *chartTest) everyWay(t *testing.T) {
	const uids = "kubectl get pods -o jsonpath={.items[*].metadata.uid} -l " + nodePods
	e := c.startAdminElectors(t)
	c.changeTemplate(t)
	for _, command := range []string{helmUpgrade + "--no-hooks --wait", "helm rollback leasehold", readChartSection(t, "Restart the nodes")[0]} {
		before := strings.Fields(c.succeeds(t, uids))
		c.keepsQuorum(t, e, func() {
			c.succeeds(t, command)
			c.succeeds(t, allUpdated)
		})
		assert.False(t, slices.ContainsFunc(strings.Fields(c.succeeds(t, uids)), func(uid string) bool { return slices.Contains(before, uid) }), command)
	}

	// Without its image, the new rollout does not start, so no node stops.
	before := c.succeeds(t, uids)
	assert.Contains(t, c.fails(t, helmUpgrade+"--no-hooks --wait --timeout 20s --set image.tag=missing,image.pullPolicy=Never"), "leasehold-rollout")
	assert.Equal(t, before, c.succeeds(t, uids))
	c.succeeds(t, "helm rollback leasehold --no-hooks --wait\n"+allUpdated)
}

// notReadyWorker follows the guide's upgrade to another image, which also replaces the proxies. The part Restore has such a worker too.
func (c *chartTest) notReadyWorker(t *testing.T) {
	e := c.startAdminElectors(t)
	c.withNotReadyWorker(t, func() {
		c.keepsQuorum(t, e, func() {
			c.setValues(t, "image: {tag: "+otherTag+"}")
			assert.Contains(t, c.follow(t, "Upgrade"), "healthy: all 3 nodes are ready")
			c.succeeds(t, allUpdated)
			c.succeeds(t, `kubectl get pods -l app.kubernetes.io/component=proxy-leasehold -o json | jq -e '.items |
				map(select(.metadata.deletionTimestamp == null and .spec.nodeName != "not-ready") | .spec.containers[0].image) |
				length == 4 and all(endswith(":`+otherTag+`"))'`)
		})
	})
}
