package operate

import (
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// reviewCautions returns one caution for all nodes that could not ask their Kubernetes cluster about rights.
func reviewCautions(nodes []admin.Node) []caution {
	var ids, details []string
	for _, n := range nodes {
		if n.ReviewFailure != "" {
			ids = append(ids, n.ID)
			details = append(details, fmt.Sprintf("within the last minute, %s failed to send a SubjectAccessReview to the Kubernetes cluster in --authorization-kubeconfig: %s", n.ID, n.ReviewFailure))
		}
	}
	if len(ids) == 0 {
		return nil
	}
	details = append(details, "requests that need a SubjectAccessReview fail with 503. Check that --authorization-kubeconfig points to a load balancer for all kube-apiservers, that its credentials are valid, and that its user has the role system:auth-delegator")
	return []caution{{"authorization reviews fail on " + strings.Join(ids, ", "), strings.Join(details, "\n\n")}}
}
