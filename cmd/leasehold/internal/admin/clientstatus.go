package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// AskNodes asks all nodes at once and returns their answers in the order of the contexts.
func AskNodes(ctx context.Context, contexts []kubeconfig.Context) []Node {
	nodes := make([]Node, len(contexts))
	var asking sync.WaitGroup
	for i, at := range contexts {
		asking.Go(func() {
			status, err := askNode(ctx, at)
			if err != nil {
				status = NodeStatus{Status: cluster.Status{ID: at.Name}}
				nodes[i].Error = err.Error()
				nodes[i].Waits = errors.Is(err, errWaits)
			}
			for _, reason := range []error{ErrRefused, ErrUntrusted, ErrForeign} {
				if errors.Is(err, reason) {
					nodes[i].Barred = reason
				}
			}
			status.URL = cmp.Or(status.URL, at.URL)
			nodes[i].NodeStatus = status
			if certificate := at.Certificate(); certificate != nil {
				nodes[i].ClientCertificateExpires = certificate.NotAfter
			}
		})
	}
	asking.Wait()
	identify(nodes, contexts)
	return nodes
}

func askNode(ctx context.Context, at kubeconfig.Context) (NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	answer, err := askAt(ctx, at, http.MethodGet, StatusPath, nil)
	if wrapped := new(url.Error); errors.As(err, &wrapped) {
		err = wrapped.Err // the URL is printed beside it
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return NodeStatus{}, fmt.Errorf("no answer within %s: its process or the network may hang", Timeout)
	}
	if err != nil {
		return NodeStatus{}, err
	}
	switch answer.code {
	case http.StatusOK:
	case http.StatusUnauthorized, http.StatusForbidden:
		return NodeStatus{}, fmt.Errorf("%w: %s", ErrRefused, answer.message())
	case http.StatusNotFound:
		return NodeStatus{}, fmt.Errorf("%w: does the kubeconfig name another cluster?", ErrForeign)
	case http.StatusServiceUnavailable:
		return NodeStatus{}, fmt.Errorf("%w: %s", errWaits, answer.message())
	default:
		return NodeStatus{}, fmt.Errorf("answers %d: %s", answer.code, answer.message())
	}
	var status NodeStatus
	if err := json.Unmarshal(answer.body, &status); err != nil {
		return NodeStatus{}, fmt.Errorf("%w: %w", ErrForeign, err)
	}
	return status, nil
}
