package chart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/controllers"
)

// templateAnnotation is the checksum of the proxies' Pod template.
const templateAnnotation = "checksum/template"

const (
	// reportAfter keeps the steps of a normal rollout out of the log, which Helm prints as one line.
	reportAfter = 10 * time.Second
	// proxyStartsWithin is more than a host that works needs to start a proxy, once the nodes are ready.
	proxyStartsWithin = time.Minute
)

var errJobFailed = errors.New("the change has not taken effect")

// waiter is the hook that runs after an installation, an upgrade or a rollback. Unlike Helm's --wait, it ignores the proxies of hosts that
// are down.
type waiter struct {
	release
	jobs           []string
	nodes, proxies bool
	out            progress
	nodesReadyAt   time.Time // when the hook began to wait for the proxies; zero before that
}

func waitCommand() *cobra.Command {
	var w waiter
	command := &cobra.Command{
		Use:   "wait",
		Short: "Wait until a change of the release has taken effect",
		Long: `Wait until the release's Jobs have succeeded, and its Pods are updated and
ready. The command prints what it is waiting for, and fails if a Job does.`,
		Example: `  # Wait for the nodes and the proxies
  leasehold chart wait -n locks --name leasehold --nodes --proxies`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if w.api, err = inCluster(); err != nil {
				return err
			}
			w.out.to = cmd.OutOrStdout()
			return w.run(cmd.Context())
		},
	}
	w.addFlags(command)
	command.Flags().StringArrayVar(&w.jobs, "job", nil, "name of a Job that must succeed")
	command.Flags().BoolVar(&w.nodes, "nodes", false, "wait for the StatefulSet's Pods")
	command.Flags().BoolVar(&w.proxies, "proxies", false, "wait for the proxies, except on hosts that are down")
	return command
}

func (w *waiter) run(ctx context.Context) error {
	reason, since := "", time.Now()
	for ; ctx.Err() == nil; controllers.Pause(ctx, time.Second) {
		err := w.pending(ctx)
		switch {
		case err == nil:
			w.out.print("the change has taken effect")
			return nil
		case errors.Is(err, errJobFailed):
			return err
		case err.Error() != reason:
			reason, since = err.Error(), time.Now()
		case time.Since(since) >= reportAfter:
			w.out.print("waiting: " + reason)
		}
	}
	return ctx.Err()
}

// pending returns the first thing that is not done.
func (w *waiter) pending(ctx context.Context) error {
	for _, name := range w.jobs {
		if err := w.pendingJob(ctx, name); err != nil {
			return err
		}
	}
	if w.nodes {
		if err := w.pendingNodes(ctx); err != nil {
			return err
		}
	}
	if w.proxies {
		return w.pendingProxies(ctx)
	}
	return nil
}

func (w *waiter) pendingJob(ctx context.Context, name string) error {
	var found job
	switch err := w.api.do(ctx, http.MethodGet, w.jobPath(name), &found); {
	case apierrors.IsNotFound(err):
		return fmt.Errorf("%w, because the Job %s was deleted", errJobFailed, name)
	case err != nil:
		return err
	case found.end().Type == "Complete":
		return nil
	case found.end().Type == "Failed":
		return fmt.Errorf("%w, because the Job %s has failed; see `kubectl -n %s logs job/%[2]s --all-containers`", errJobFailed, name, w.namespace)
	}
	return fmt.Errorf("the Job %s has not succeeded yet", name)
}

func (w *waiter) pendingNodes(ctx context.Context) error {
	set, err := w.statefulSet(ctx)
	if err != nil || set.rolledOut() {
		return err
	}
	if !set.observed() {
		return errUnobserved
	}
	pods, err := w.nodePods(ctx, set)
	if err != nil {
		return err
	}
	return unfinished(set, pods)
}

func (w *waiter) pendingProxies(ctx context.Context) error {
	var set workload
	if err := w.api.do(ctx, http.MethodGet, "/apis/apps/v1/namespaces/"+w.namespace+"/daemonsets/"+w.name+"-proxy", &set); err != nil {
		return err
	}
	if !set.observed() {
		return errUnobserved
	}
	pods, err := w.pods(ctx, metav1.FormatLabelSelector(&set.Spec.Selector))
	if err != nil {
		return err
	}
	w.nodesReadyAt = cmp.Or(w.nodesReadyAt, time.Now())
	failing, err := unfinishedProxies(set, pods, w.nodesReadyAt, time.Now())
	if err != nil {
		return err
	}
	for _, p := range failing {
		w.out.print(fmt.Sprintf("warning: check the host %s, because its proxy %s", p.host(), p.problem()))
	}
	return nil
}

// unfinishedProxies returns no error if each host that works has a proxy that is updated and ready. The Pods show which hosts do not
// work, so that the hook needs no permission outside its namespace. failing has the proxies that do not start, although others have.
func unfinishedProxies(set workload, pods []pod, nodesReadyAt, now time.Time) (failing []pod, err error) {
	if missing := set.Status.DesiredNumberScheduled - set.Status.CurrentNumberScheduled; missing > 0 {
		return nil, fmt.Errorf("%d proxies have not been created; see `kubectl describe daemonset %s`", missing, set.Metadata.Name)
	}
	updated := func(p pod) bool {
		return p.Annotations[templateAnnotation] == set.Spec.Template.Annotations[templateAnnotation]
	}
	templateWorks := slices.ContainsFunc(pods, func(p pod) bool { return updated(p) && p.ready() })
	outdated := map[string]bool{} // the hosts on which such a proxy is ready
	for _, p := range pods {
		if !updated(p) && p.ready() {
			outdated[p.host()] = true
		}
	}
	for _, p := range pods {
		overdue := min(now.Sub(p.CreationTimestamp.Time), now.Sub(nodesReadyAt)) > proxyStartsWithin
		// A kubelet that reports NotReady creates no sandbox, but keeps its running Pods ready.
		refused := p.Spec.NodeName != "" && p.condition(corev1.PodReadyToStartContainers).Status != corev1.ConditionTrue
		switch {
		case !updated(p) || p.ready() || p.DeletionTimestamp != nil:
		case overdue && templateWorks && (refused || !outdated[p.host()]):
			failing = append(failing, p)
			delete(outdated, p.host())
		// The node controller clears only Ready on a host that is down, and a Pod that was created there since has no other condition.
		case p.Spec.NodeName == "" || p.condition(corev1.ContainersReady).Status == corev1.ConditionFalse:
			return nil, fmt.Errorf("the proxy %s", p.problem())
		}
	}
	if len(outdated) > 0 {
		return nil, fmt.Errorf("the proxy on %s has not been replaced yet", slices.Min(slices.Collect(maps.Keys(outdated))))
	}
	return failing, nil
}

// host returns the host of a DaemonSet's Pod. Until the Pod is scheduled, only the affinity that its controller has added names it.
func (p pod) host() string {
	if p.Spec.NodeName != "" || p.Spec.Affinity == nil || p.Spec.Affinity.NodeAffinity == nil {
		return p.Spec.NodeName
	}
	required := cmp.Or(p.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution, new(corev1.NodeSelector))
	for _, term := range required.NodeSelectorTerms {
		if len(term.MatchFields) > 0 {
			return strings.Join(term.MatchFields[0].Values, "")
		}
	}
	return ""
}
