package chart

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// maxReplicas is the limit in the chart's values.schema.json.
const maxReplicas = 9

// release reads the objects of an installed chart.
type release struct {
	namespace string
	name      string // of the StatefulSet, and the prefix of all other names
	api       *kubeAPI
}

func (r *release) addFlags(command *cobra.Command) {
	command.Flags().StringVarP(&r.namespace, "namespace", "n", "", "namespace of the release")
	command.Flags().StringVar(&r.name, "name", "", "name of the StatefulSet")
	markRequired(command, "namespace", "name")
}

func markRequired(command *cobra.Command, flags ...string) {
	for _, flag := range flags {
		_ = command.MarkFlagRequired(flag) // fails only for an unknown flag
	}
}

func (r *release) podName(ordinal int) string { return r.name + "-" + strconv.Itoa(ordinal) }

// ordinal returns -1 for a name that is no Pod's of the StatefulSet.
func (r *release) ordinal(name string) int {
	for i := range maxReplicas {
		if r.podName(i) == name {
			return i
		}
	}
	return -1
}

// workload is the part of a StatefulSet or a DaemonSet that the commands read.
type workload struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		Replicas       int
		Selector       metav1.LabelSelector
		Template       corev1.PodTemplateSpec
		UpdateStrategy struct{ RollingUpdate *struct{} }
	}
	Status struct {
		ObservedGeneration int64

		// Of a StatefulSet. UpdatedReplicas does not count terminating Pods.
		Replicas, ReadyReplicas, UpdatedReplicas int
		UpdateRevision                           string

		// Of a DaemonSet.
		DesiredNumberScheduled, CurrentNumberScheduled int
	}
}

// observed reports whether the status describes the current spec.
func (w workload) observed() bool { return w.Status.ObservedGeneration >= w.Metadata.Generation }

// rolledOut reports whether a StatefulSet has exactly its replicas, all of them updated and ready.
func (w workload) rolledOut() bool {
	want, have := w.Spec.Replicas, w.Status
	return w.observed() && have.Replicas == want && have.UpdatedReplicas == want && have.ReadyReplicas == want
}

func (r *release) setPath() string {
	return "/apis/apps/v1/namespaces/" + r.namespace + "/statefulsets/" + r.name
}

func (r *release) statefulSet(ctx context.Context) (set workload, err error) {
	err = r.api.do(ctx, http.MethodGet, r.setPath(), &set)
	return set, err
}

func (r *release) podsPath() string { return "/api/v1/namespaces/" + r.namespace + "/pods" }

func (r *release) pods(ctx context.Context, selector string) ([]pod, error) {
	var list struct{ Items []pod }
	err := r.api.do(ctx, http.MethodGet, r.podsPath()+"?labelSelector="+url.QueryEscape(selector), &list)
	return list.Items, err
}

// nodePods returns the Pods of the StatefulSet, the last first.
func (r *release) nodePods(ctx context.Context, set workload) ([]pod, error) {
	pods, err := r.pods(ctx, metav1.FormatLabelSelector(&set.Spec.Selector))
	pods = slices.DeleteFunc(pods, func(p pod) bool { return r.ordinal(p.Name) < 0 })
	slices.SortFunc(pods, func(a, b pod) int { return cmp.Compare(b.Name, a.Name) })
	return pods, err
}

type pod struct{ corev1.Pod }

// condition returns an empty one if the Pod lacks it.
func (p pod) condition(kind corev1.PodConditionType) corev1.PodCondition {
	for _, condition := range p.Status.Conditions {
		if condition.Type == kind {
			return condition
		}
	}
	return corev1.PodCondition{}
}

// container returns the status of Leasehold's container, which is empty until a kubelet has reported it.
func (p pod) container() corev1.ContainerStatus {
	for _, status := range p.Status.ContainerStatuses {
		if status.Name == "leasehold" {
			return status
		}
	}
	return corev1.ContainerStatus{}
}

// ready reports whether a disruption budget counts the Pod as healthy.
func (p pod) ready() bool {
	return p.condition(corev1.PodReady).Status == corev1.ConditionTrue && p.DeletionTimestamp == nil
}

// updatedIn reports whether the Pod has the template of a StatefulSet whose status is observed.
func (p pod) updatedIn(set workload) bool {
	return p.Labels["controller-revision-hash"] == set.Status.UpdateRevision
}

// problem describes a Pod that is not ready.
func (p pod) problem() string {
	container, scheduled := p.container(), p.condition(corev1.PodScheduled)
	exited := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated)
	switch {
	case p.DeletionTimestamp != nil:
		return fmt.Sprintf("%s is terminating on %s", p.Name, p.Spec.NodeName)
	case p.condition(corev1.ContainersReady).Status == corev1.ConditionTrue: // the node controller has cleared only Ready
		return fmt.Sprintf("%s is not ready, and its host %s may be down", p.Name, p.Spec.NodeName)
	case scheduled.Status == corev1.ConditionFalse:
		return fmt.Sprintf("%s cannot be scheduled: %s", p.Name, scheduled.Message)
	case exited != nil && !p.started():
		log := strings.Split(strings.TrimSpace(exited.Message), "\n")
		return fmt.Sprintf("%s has exited (%s): %s", p.Name, exited.Reason, log[len(log)-1])
	case container.State.Waiting != nil:
		return fmt.Sprintf("%s has not started: %s", p.Name, cmp.Or(container.State.Waiting.Message, container.State.Waiting.Reason))
	}
	return p.Name + " is not ready"
}
