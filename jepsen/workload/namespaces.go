package workload

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const core = "/api/v1/namespaces"

func (l *Workload) namespaces() []string {
	var all []string
	for _, p := range l.parts {
		for n := range namespacesPerPart {
			all = append(all, p.namespace(n))
		}
	}
	return all
}

// createNamespaces creates the missing namespaces. A server that needs no namespaces answers that they exist, and one without the
// namespace API answers 404 each time. Nothing is recorded, because namespaces are not Leases.
func (l *Workload) createNamespaces(ctx context.Context) error {
	for _, namespace := range l.namespaces() {
		x := l.retry(ctx, message{method: "GET", path: core + "/" + namespace})
		if x.err != nil {
			return fmt.Errorf("failed to get namespace %s: %w", namespace, x.err)
		}
		if x.code != http.StatusNotFound {
			continue
		}
		body := encode(map[string]any{"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]string{"name": namespace}})
		switch x := l.retry(ctx, message{method: "POST", path: core, media: "application/json", body: body}); {
		case x.err != nil:
			return fmt.Errorf("failed to create namespace %s: %w", namespace, x.err)
		case x.code == http.StatusForbidden || x.code == http.StatusUnauthorized:
			return fmt.Errorf("failed to create namespace %s: status %d: the token must be valid and have permission to create namespaces", namespace, x.code)
		case x.code/100 == 2:
			l.made = append(l.made, namespace)
		}
	}
	return nil
}

// Cleanup removes the workload's objects, and the namespaces that it created, from a cluster that stays in use. It records nothing, so
// call it after Run.
func (l *Workload) Cleanup(ctx context.Context) error {
	for _, namespace := range l.namespaces() {
		if err := l.clean(ctx, namespace); err != nil {
			return fmt.Errorf("failed to clean up namespace %s: %w", namespace, err)
		}
	}
	return nil
}

func (l *Workload) clean(ctx context.Context, namespace string) error {
	var list metav1.PartialObjectMetadataList
	x := l.retry(ctx, message{method: "GET", path: path(namespace + "/")})
	if err := cmp.Or(x.err, json.Unmarshal(x.body, &list)); err != nil {
		return err
	}
	var steps []message
	for _, o := range list.Items {
		if len(o.Finalizers) > 0 {
			steps = append(steps, message{method: "PATCH", path: path(namespace + "/" + o.Name), media: mergePatch, body: []byte(`{"metadata":{"finalizers":null}}`)})
		}
	}
	steps = append(steps, message{method: "DELETE", path: path(namespace + "/")})
	if slices.Contains(l.made, namespace) {
		steps = append(steps, message{method: "DELETE", path: core + "/" + namespace})
	}
	for _, m := range steps {
		if x := l.retry(ctx, m); x.err != nil {
			return x.err
		}
	}
	return nil
}

// retry asks one node after another until one answers with neither 429 nor 5xx, for up to half a minute. Use it only for requests that may
// be executed twice.
func (l *Workload) retry(ctx context.Context, m message) exchange {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for n := 0; ; n++ {
		e := l.shared.Endpoints[n%len(l.shared.Endpoints)]
		attempt, done := context.WithTimeout(ctx, requestTimeout)
		x := readAll(send(attempt, e, m))
		done()
		if x.code == http.StatusTooManyRequests || x.code/100 == 5 {
			x.err = fmt.Errorf("%s responded with status %d", e.Node, x.code)
		}
		if x.err == nil || !wait.For(ctx, time.Second/4) {
			return x
		}
	}
}
