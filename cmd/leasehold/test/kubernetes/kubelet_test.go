package kubernetes

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/component-helpers/apimachinery/lease"
	"k8s.io/utils/clock"
)

const kubeletInterval = 10 * time.Second

// An informer follows the kubelets, as the node lifecycle controller does.
func (c *cluster) thousandKubeletsRenew(t *testing.T) {
	const kubelets, renewals = 1000, 2
	heartbeats := startInformer(t, c.kube.CoordinationV1().Leases(corev1.NamespaceNodeLease))
	var renewed atomic.Int64
	counts := map[string]int{}
	_, err := heartbeats.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, object any) {
		name := object.(*coordinationv1.Lease).Name
		if counts[name]++; counts[name] == renewals {
			renewed.Add(1)
		}
	}})
	require.NoError(t, err)

	stop := startKubelets(t, c.kube.config, kubelets, kubeletInterval)
	require.EventuallyWithT(t, func(c *assert.CollectT) { assert.EqualValues(c, kubelets, renewed.Load()) }, patience, poll)
	stop()
	heartbeats.awaitCurrent(t)
	direct := c.leasehold.client(t, 3).CoordinationV1().Leases(corev1.NamespaceNodeLease)
	assert.Len(t, names(list(t, direct, metav1.ListOptions{})), kubelets)
}

// startKubelets runs kubelet's own lease controller for so many nodes, each with its user. It spreads their starts over one interval.
func startKubelets(t *testing.T, admin *rest.Config, kubelets int, interval time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	began := time.Now()
	for i := range kubelets {
		name := workerName(i)
		config := rest.CopyConfig(admin)
		config.Timeout = kubeletInterval
		config.ContentType = runtime.ContentTypeProtobuf
		config.Impersonate = rest.ImpersonationConfig{UserName: "system:node:" + name, Groups: []string{"system:nodes"}}
		setOwner := func(l *coordinationv1.Lease) error {
			l.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: name, UID: types.UID(name)}}
			return nil
		}
		controller := lease.NewController(clock.RealClock{}, kubernetes.NewForConfigOrDie(config), name, 40, nil, interval, name, corev1.NamespaceNodeLease, setOwner)
		time.Sleep(time.Until(began.Add(interval * time.Duration(i) / time.Duration(kubelets))))
		running.Go(func() { controller.Run(ctx) })
	}
	return stop
}

func workerName(i int) string { return fmt.Sprint("worker-", i) }
