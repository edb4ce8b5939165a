package chart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// specAnnotation is the checksum of the StatefulSet's spec as the chart has rendered it.
const specAnnotation = "checksum/spec"

// rollout replaces the outdated Pods of a StatefulSet with the update strategy OnDelete. Kubernetes' own rollout would ignore the
// disruption budget, and so could stop a Pod at the same time as a drain.
//
// It keeps no state, and several may run at once. Helm and Argo CD do not wait for such a StatefulSet, but do for the readiness of this
// command's Deployment.
type rollout struct {
	release
	checksum string
	out      progress
	done     atomic.Bool // written by run, and read by the readiness probe
}

func rolloutCommand() *cobra.Command {
	var r rollout
	command := &cobra.Command{
		Use:   "rollout",
		Short: "Replace the outdated Pods of the nodes, one at a time",
		Long: `Replace the outdated Pods of the nodes through the eviction API, so that a
rollout and a drain never stop two Pods at once. The command runs until it is
terminated. /readyz on port 7494 succeeds while all Pods are updated and ready.`,
		Example: `  # Keep the Pods of a release up to date
  leasehold chart rollout -n locks --name leasehold --checksum 9d3719f1`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if r.api, err = inCluster(); err != nil {
				return err
			}
			listener, err := net.Listen("tcp", ":7494")
			if err != nil {
				return err
			}
			server := &http.Server{Handler: &r, ReadHeaderTimeout: 10 * time.Second}
			stopped := make(chan error)
			go func() { stopped <- server.Serve(listener) }()

			r.out.to = cmd.OutOrStdout()
			r.run(cmd.Context())
			err = server.Close()
			<-stopped
			return err
		},
	}
	r.addFlags(command)
	command.Flags().StringVar(&r.checksum, "checksum", "", "value that the StatefulSet's annotation "+specAnnotation+" must have; with another value, the command only waits")
	markRequired(command, "checksum")
	return command
}

// ServeHTTP responds to the readiness probe.
func (r *rollout) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if !r.done.Load() {
		http.Error(w, "the nodes' Pods are not all updated and ready", http.StatusServiceUnavailable)
	}
}

func (r *rollout) run(ctx context.Context) {
	for ; ctx.Err() == nil; controllers.Pause(ctx, time.Second) {
		err := r.step(ctx)
		r.done.Store(err == nil)
		if err == nil {
			r.out.print("all Pods are updated and ready")
		} else if ctx.Err() == nil {
			r.out.print("waiting: " + err.Error())
		}
	}
}

// step replaces at most one Pod. It returns why the rollout is not complete.
func (r *rollout) step(ctx context.Context) error {
	set, err := r.statefulSet(ctx)
	switch {
	case err != nil:
		return err
	case set.Metadata.Annotations[specAnnotation] != r.checksum:
		// Either Helm has yet to update the StatefulSet, or the Pod of a later revision takes over. If that one cannot start, for example
		// because the image is missing, no node is stopped.
		return errors.New("the StatefulSet belongs to another revision of the release")
	case set.rolledOut():
		return nil
	case !set.observed():
		return errUnobserved
	}
	r.done.Store(false)
	pods, err := r.nodePods(ctx, set)
	if err != nil {
		return err
	}
	next, ok := nextReplacement(set, pods, time.Now())
	if !ok {
		return unfinished(set, pods)
	}
	if err := r.replace(ctx, next); err != nil {
		return fmt.Errorf("cannot replace %s yet: %w", next.pod.Name, err)
	}
	return fmt.Errorf("replacing %s", next.pod.Name)
}

// replace makes one attempt, because a repeated request would rest on an outdated decision.
func (r *rollout) replace(ctx context.Context, next replacement) error {
	path := r.podsPath() + "/" + next.pod.Name
	options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &next.pod.UID}}
	if !next.evict {
		options.Preconditions.ResourceVersion = &next.pod.ResourceVersion // it may have become ready
		return r.api.doOnce(ctx, http.MethodDelete, path, options)
	}
	return r.api.doOnce(ctx, http.MethodPost, path+"/eviction", map[string]any{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": map[string]string{"name": next.pod.Name}, "deleteOptions": options,
	})
}

var errUnobserved = errors.New("the change has not reached Kubernetes' controllers yet")

// unfinished describes a StatefulSet that is not rolled out.
func unfinished(set workload, pods []pod) error {
	var problems []string
	if len(pods) != set.Spec.Replicas {
		problems = append(problems, fmt.Sprintf("%d Pods exist", len(pods)))
	}
	updated := 0
	for _, p := range pods {
		if p.updatedIn(set) {
			updated++
		}
		if !p.ready() {
			problems = append(problems, p.problem())
		}
	}
	return fmt.Errorf("%d of %d Pods are updated, and %s", updated, set.Spec.Replicas, cmp.Or(strings.Join(problems, "; "), "all are ready"))
}

// progress prints a line unless it repeats the previous one.
type progress struct {
	to   io.Writer
	last string
}

func (p *progress) print(line string) {
	if line != p.last {
		p.last = line
		fmt.Fprintln(p.to, printable.Line(line))
	}
}
