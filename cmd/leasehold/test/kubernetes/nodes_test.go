package kubernetes

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// silentNode has no kubelet. That it becomes NotReady shows that the controller manager judges the nodes.
const silentNode = "silent"

// workers are Nodes that only renew their Leases, so one that has become NotReady stays so.
type workers struct {
	client  kubernetes.Interface
	manager *process // nil without its program
}

func startWorkers(t *testing.T, config *rest.Config, manager string, count int, grace time.Duration) *workers {
	w := &workers{client: kubernetes.NewForConfigOrDie(config)}
	names := []string{silentNode}
	for i := range count {
		names = append(names, workerName(i))
	}
	for _, name := range names {
		ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue}
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{ready}}}
		_, err := w.client.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	startKubelets(t, config, count, time.Second)
	if programs[manager] == "" {
		t.Log("no kube-controller-manager is at hand, so nothing judges the nodes")
		return w
	}
	w.manager = start(t, manager, "--master="+config.Host, "--secure-port=0", "--controllers=nodelifecycle", "-v=2", fmt.Sprint("--node-monitor-grace-period=", grace))
	w.manager.awaitOutput(t, "Initializing eviction metric for zone")
	return w
}

// check requires that the controller manager has kept its leadership, without which it ends, and has found only the silent node dead.
func (w *workers) check(t *testing.T) {
	if w.manager == nil {
		return
	}
	var notReady []string
	w.manager.await(t, func() error {
		listed, err := w.client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
		require.NoError(t, err)
		for _, node := range listed.Items {
			if node.Status.Conditions[0].Status != corev1.ConditionTrue {
				notReady = append(notReady, node.Name)
			}
		}
		if notReady == nil {
			return fmt.Errorf("the node %s is still Ready", silentNode)
		}
		return nil
	})
	assert.Equal(t, []string{silentNode}, notReady, "the nodes that are NotReady")
	select {
	case <-w.manager.ended:
		t.Error("the controller manager has ended")
	default:
	}
}
