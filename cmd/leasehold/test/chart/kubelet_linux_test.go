package chart

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
)

const (
	worker       = "worker"
	workerMemory = 100 << 30
)

var (
	podResource    = corev1.SchemeGroupVersion.WithResource("pods")
	secretResource = corev1.SchemeGroupVersion.WithResource("secrets")
)

// kubelet stands in for the scheduler and the kubelet of a real kube-apiserver. It copies the objects that Pods read into its cluster.
type kubelet struct {
	*cluster
	client      dynamic.Interface
	pods        map[string]*pod // by name; a node's next Pod reuses the entry
	terminating map[string]bool // by the UID of the Pod
	stopped     map[string]bool // by the name of a Pod whose container the test has stopped
	steps       map[string]int  // by the UID of a Job's Pod, how many of its containers have started
}

func newKubelet(c *cluster, client dynamic.Interface) *kubelet {
	return &kubelet{c, client, map[string]*pod{}, map[string]bool{}, map[string]bool{}, map[string]int{}}
}

// sync takes each Pod one step further.
func (k *kubelet) sync(t *testing.T) {
	pods := ofKind[corev1.Pod](t, k.list(t, podResource), "Pod") // first, so that no Pod gets Secrets that were deleted before it was created
	secrets := map[string]corev1.Secret{}
	for _, secret := range ofKind[corev1.Secret](t, k.list(t, secretResource), "Secret") {
		secrets[secret.Namespace+"/"+secret.Name] = secret
	}
	changed := !reflect.DeepEqual(secrets, k.api.secrets)
	k.api.secrets = secrets
	k.objects = append(k.list(t, corev1.SchemeGroupVersion.WithResource("configmaps")), k.list(t, corev1.SchemeGroupVersion.WithResource("services"))...)
	for _, set := range ofKind[appsv1.StatefulSet](t, k.list(t, appsv1.SchemeGroupVersion.WithResource("statefulsets")), "StatefulSet") {
		k.set = set
	}

	for _, object := range pods {
		p := k.pods[object.Name]
		started := p != nil && p.uid == string(object.UID)
		switch {
		case object.DeletionTimestamp != nil && started && !closed(p.ended):
			k.terminate(p)
		case object.DeletionTimestamp != nil:
			options := metav1.DeleteOptions{GracePeriodSeconds: new(int64), Preconditions: &metav1.Preconditions{UID: &object.UID}}
			written(t, k.client.Resource(podResource).Namespace(namespace).Delete(t.Context(), object.Name, options))
		case object.Spec.NodeName == "" && object.Spec.Containers[0].Resources.Requests.Memory().Value() > workerMemory:
			k.patchStatus(t, object, `{"conditions": [{"type": "PodScheduled", "status": "False", "message": "Insufficient memory"}]}`)
		case object.Spec.NodeName == "":
			k.bind(t, object)
		case object.Status.Phase == corev1.PodSucceeded, object.Status.Phase == corev1.PodFailed:
		case !started && !k.mountable(object.Spec):
		case object.Spec.RestartPolicy == corev1.RestartPolicyNever:
			k.report(t, object, k.advanceJob(t, object), false)
		case !started:
			k.startPod(t, object, object.Spec)
		case k.stopped[p.name]:
			k.report(t, object, corev1.PodRunning, false)
		default:
			require.False(t, closed(p.ended), "%s has exited", p.name)
			if changed && k.mountable(object.Spec) {
				p.mount(t)
			}
			k.report(t, object, corev1.PodRunning, k.ready(p))
		}
	}
}

// stopContainer kills the process of a Pod, which stays.
func (k *kubelet) stopContainer(name string) {
	k.stopped[name] = true
	k.pods[name].kill()
}

func (k *kubelet) startContainer(t *testing.T, name string) {
	delete(k.stopped, name)
	k.pods[name].start(t, k.pods[name].spec)
}

func (k *kubelet) list(t *testing.T, resource schema.GroupVersionResource) objects {
	list, err := k.client.Resource(resource).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	return list.Items
}

// terminate signals a Pod once, since a second signal would end its graceful shutdown.
func (k *kubelet) terminate(p *pod) {
	if !k.terminating[p.uid] {
		k.terminating[p.uid] = true
		_ = p.process.Signal(syscall.SIGTERM) // it may have ended
	}
}

func (k *kubelet) bind(t *testing.T, object corev1.Pod) {
	binding := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Binding", "metadata": map[string]any{"name": object.Name}, "target": map[string]any{"name": worker},
	}}
	_, err := k.client.Resource(podResource).Namespace(namespace).Create(t.Context(), binding, metav1.CreateOptions{}, "binding")
	written(t, err)
}

// mountable reports whether all Secrets of a Pod exist. Until then, a Pod does not start, or keeps its files.
func (k *kubelet) mountable(spec corev1.PodSpec) bool {
	return !slices.ContainsFunc(spec.Volumes, func(volume corev1.Volume) bool {
		return volume.Projected != nil && slices.ContainsFunc(volume.Projected.Sources, func(source corev1.VolumeProjection) bool {
			return source.Secret != nil && source.Secret.Optional == nil && k.api.secretIn(namespace, source.Secret.Name) == nil
		})
	})
}

// advanceJob starts the next container of a Job's Pod when the previous one has succeeded, and returns the Pod's phase.
func (k *kubelet) advanceJob(t *testing.T, object corev1.Pod) corev1.PodPhase {
	containers := slices.Concat(object.Spec.InitContainers, object.Spec.Containers)
	switch p, step := k.pods[object.Name], k.steps[string(object.UID)]; {
	case step > 0 && !closed(p.ended):
	case step > 0 && p.exit != nil:
		return corev1.PodFailed
	case step == len(containers):
		return corev1.PodSucceeded
	default:
		k.steps[string(object.UID)]++
		spec := object.Spec
		spec.Containers = containers[step : step+1]
		k.startPod(t, object, spec)
	}
	return corev1.PodRunning
}

func (k *kubelet) startPod(t *testing.T, object corev1.Pod, spec corev1.PodSpec) {
	if k.pods[object.Name] == nil {
		number, err := strconv.Atoi(object.Labels[appsv1.PodIndexLabel])
		if err != nil { // not a node
			number = 10 + len(k.pods)
		}
		k.pods[object.Name] = k.newPod(t, object.Name, podAddress(number))
	}
	p := k.pods[object.Name]
	p.uid, p.annotations = string(object.UID), object.Annotations
	p.start(t, spec)
}

// ready probes a Pod once.
func (k *kubelet) ready(p *pod) bool {
	container := p.spec.Containers[0]
	get := cmp.Or(container.ReadinessProbe, container.StartupProbe).HTTPGet
	i := slices.IndexFunc(container.Ports, func(port corev1.ContainerPort) bool { return port.Name == get.Port.String() })
	transport := &http.Transport{DialContext: k.hub.dial, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	client := http.Client{Timeout: 10 * time.Second, Transport: transport}
	response, err := client.Get(fmt.Sprintf("%s://%s:%d%s", get.Scheme, p.address, container.Ports[i].ContainerPort, get.Path))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (k *kubelet) report(t *testing.T, object corev1.Pod, phase corev1.PodPhase, ready bool) {
	status := map[bool]corev1.ConditionStatus{false: corev1.ConditionFalse, true: corev1.ConditionTrue}[ready]
	reported := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == status }
	if object.Status.Phase == phase && slices.ContainsFunc(object.Status.Conditions, reported) {
		return
	}
	now := time.Now()
	start := cmp.Or(object.Status.StartTime, &metav1.Time{Time: now}).Format(time.RFC3339)
	k.patchStatus(t, object, fmt.Sprintf(`{"phase": %q, "startTime": %[2]q,
		"conditions": [{"type": "Ready", "status": %[3]q, "lastTransitionTime": %[4]q}, {"type": "ContainersReady", "status": %[3]q}],
		"containerStatuses": [{"name": %[5]q, "started": true, "state": {"running": {"startedAt": %[2]q}}}]}`,
		phase, start, status, now.Format(time.RFC3339), object.Spec.Containers[0].Name))
}

func (k *kubelet) patchStatus(t *testing.T, object corev1.Pod, status string) {
	patch := []byte(`{"status": ` + status + `}`)
	_, err := k.client.Resource(podResource).Namespace(namespace).Patch(t.Context(), object.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	written(t, err)
}

// written accepts that a Pod has changed since it was listed.
func written(t *testing.T, err error) {
	if !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		require.NoError(t, err)
	}
}
