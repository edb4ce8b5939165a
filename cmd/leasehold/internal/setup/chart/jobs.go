package chart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// restoreKey is in the nodes' ConfigMap while restore.enabled is set.
const restoreKey = "restoring"

var errNotRestored = errors.New("the nodes would start without the backup")

// job is the part of a Job that the hooks read.
type job struct {
	Metadata metav1.ObjectMeta
	Status   struct{ Conditions []metav1.Condition }
}

// end returns the condition Complete or Failed, or an empty one.
func (j job) end() metav1.Condition {
	for _, condition := range j.Status.Conditions {
		if condition.Status == metav1.ConditionTrue && (condition.Type == "Complete" || condition.Type == "Failed") {
			return condition
		}
	}
	return metav1.Condition{}
}

func (r *release) jobPath(name string) string {
	return "/apis/batch/v1/namespaces/" + r.namespace + "/jobs/" + name
}

// awaitRestore fails if a restore was requested and has not succeeded, unless the nodes run already.
func (c *check) awaitRestore(ctx context.Context, limit time.Time) error {
	if set, err := c.statefulSet(ctx); set.Spec.Replicas > 0 || err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	for name := c.name + "-restore"; ; controllers.Pause(ctx, time.Second) {
		var found job
		var state string
		switch err := c.api.do(ctx, http.MethodGet, c.jobPath(name), &found); {
		case apierrors.IsNotFound(err) && durable.Exists(filepath.Join(c.runningDir, restoreKey)):
			state = "does not exist"
		case apierrors.IsNotFound(err), found.end().Type == "Complete":
			return nil
		case err != nil:
			return err
		case found.end().Type == "Failed":
			state = "has failed (see its log)"
		case time.Now().After(limit):
			state = "has not finished"
		default:
			continue
		}
		return fmt.Errorf("%w, because the Job %s %s\nto restore again, check the Helm values restore.file and restore.volume, then run `helm upgrade` with restore.enabled=true",
			errNotRestored, name, state)
	}
}

// deleteJob deletes the Job of an earlier change, so that this one creates it again. A Job cannot be changed, and runs only once. It
// spares one that was created together with the hook, as by a single `kubectl apply`.
func (c *check) deleteJob(ctx context.Context, name string, limit time.Time) error {
	var found job
	err := c.api.do(ctx, http.MethodGet, c.jobPath(name), &found)
	end := found.end()
	spare := c.created.Sub(found.Metadata.CreationTimestamp.Time) < 10*time.Second && (end.Type == "" || end.LastTransitionTime.After(c.created))
	if name == c.name+"-restore" && c.replicas > 0 { // not part of this change; it is deleted to release its volume
		spare = end.Type == ""
	}
	if err == nil && spare {
		return nil
	}
	if err == nil {
		err = c.api.do(ctx, http.MethodDelete, c.jobPath(name), metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationForeground)})
	}
	for err == nil && time.Now().Before(limit) {
		controllers.Pause(ctx, 200*time.Millisecond)
		err = c.api.do(ctx, http.MethodGet, c.jobPath(name), &found)
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("the previous Job %s is still terminating", name))
}
