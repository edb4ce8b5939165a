package chart

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/controllers"
)

// restoreKey is in the nodes' ConfigMap while restore.enabled is set.
const restoreKey = "restoring"

func (c *check) jobPath(name string) string {
	return "/apis/batch/v1/namespaces/" + c.namespace + "/jobs/" + name
}

// awaitRestore fails if a restore was requested and has not succeeded, because the nodes would then form an empty cluster.
func (c *check) awaitRestore(ctx context.Context, limit time.Time) error {
	if err := c.api.do(ctx, http.MethodGet, c.setPath(), new(struct{})); !errors.Is(err, errNotFound) {
		return err // nil if the nodes have started already
	}
	name := c.name + "-restore"
	for {
		var job struct {
			Status struct{ Conditions []metav1.Condition }
		}
		err := c.api.do(ctx, http.MethodGet, c.jobPath(name), &job)
		_, unmarked := os.Stat(filepath.Join(c.runningDir, restoreKey))
		state := "has not finished"
		switch {
		case errors.Is(err, errNotFound) && unmarked != nil:
			return nil
		case errors.Is(err, errNotFound):
			state, limit = "does not exist", time.Time{}
		case err != nil:
			return err
		}
		for _, condition := range job.Status.Conditions {
			if met := string(condition.Status) == string(corev1.ConditionTrue); met && condition.Type == "Complete" {
				return nil
			} else if met && condition.Type == "Failed" {
				state, limit = "has failed; read its log", time.Time{}
			}
		}
		if time.Now().After(limit) {
			return fmt.Errorf("the nodes would start without the backup, because the Job %s %s\n"+
				"to restore again, upgrade with restore.enabled=true, and correct restore.file or restore.volume", name, state)
		}
		controllers.Pause(ctx, time.Second)
	}
}

// deleteJob deletes a Job and its Pods, so that the change creates it again. A Job cannot be changed, and runs only once.
func (c *check) deleteJob(ctx context.Context, name string, limit time.Time) error {
	options := metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationForeground)}
	for err := c.api.do(ctx, http.MethodDelete, c.jobPath(name), options); !errors.Is(err, errNotFound); {
		if err != nil {
			return err
		}
		if time.Now().After(limit) {
			return fmt.Errorf("the previous Job %s is still terminating", name)
		}
		controllers.Pause(ctx, time.Second)
		err = c.api.do(ctx, http.MethodGet, c.jobPath(name), new(struct{}))
	}
	return nil
}
