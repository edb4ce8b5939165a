package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// staleAfter is the age at which an answer may be from before an election.
const staleAfter = time.Second

// AskNodes asks all nodes at once and returns their answers in the order of the contexts. If it has waited for a silent node, it asks the
// others again: they may have replaced it as their leader.
func AskNodes(ctx context.Context, contexts []kubeconfig.Context) []Node {
	nodes := make([]Node, len(contexts))
	began := time.Now()
	askAll(ctx, contexts, nodes)
	if time.Since(began) > staleAfter && ctx.Err() == nil && slices.ContainsFunc(nodes, func(n Node) bool { return n.Error != "" }) {
		askAll(ctx, contexts, nodes)
	}
	identify(nodes, contexts)
	return nodes
}

// askAll fills in the nodes that have not failed yet.
func askAll(ctx context.Context, contexts []kubeconfig.Context, nodes []Node) {
	var asking sync.WaitGroup
	for i, at := range contexts {
		if nodes[i].Error != "" {
			continue
		}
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
				nodes[i].ClientCertificateExpires, nodes[i].ClientUser = certificate.NotAfter, printable.Raw(certificate.Subject.CommonName)
				nodes[i].ClientNotBefore = certificate.NotBefore
			}
		})
	}
	asking.Wait()
}

func askNode(ctx context.Context, at kubeconfig.Context) (NodeStatus, error) {
	at.Resolve(ctx)
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	answer, err := askAt(ctx, at, http.MethodGet, StatusPath, nil)
	if wrapped := new(url.Error); errors.As(err, &wrapped) {
		err = wrapped.Err // the URL is printed beside it
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return NodeStatus{}, fmt.Errorf("no response within %s: the host may be down or unreachable, or the process may be hung", Timeout)
	}
	if err != nil {
		return NodeStatus{}, err
	}
	switch answer.code {
	case http.StatusOK:
	case http.StatusUnauthorized, http.StatusForbidden:
		return NodeStatus{}, fmt.Errorf("%w: %s", ErrRefused, answer.message())
	case http.StatusNotFound:
		return NodeStatus{}, fmt.Errorf("%w: check that the kubeconfig is for a Leasehold cluster", ErrForeign)
	case http.StatusServiceUnavailable:
		return NodeStatus{}, fmt.Errorf("%w: %s", errWaits, answer.message())
	default:
		return NodeStatus{}, fmt.Errorf("responded with %d: %s", answer.code, answer.message())
	}
	var status NodeStatus
	if err := json.Unmarshal(answer.body, &status); err != nil {
		return NodeStatus{}, fmt.Errorf("%w: %w", ErrForeign, err)
	}
	return status, nil
}
