package httpapi

import (
	"cmp"
	"net/http"

	coordinationv1 "k8s.io/api/coordination/v1"
)

// LeaseResponse describes the response to a request for Leases. Its strings come from the client and are not sanitized.
type LeaseResponse struct {
	Request *http.Request
	// User is the user name after impersonation. For a 401 caused by a revoked or expired certificate from a trusted CA, it is the
	// certificate's common name. For any other request without valid credentials it is empty.
	User string
	// Verb is the RBAC verb, such as get or update.
	Verb string
	// Namespace is empty for a request across all namespaces. Name is empty for a request for a collection, and for a create whose body was not read.
	Namespace, Name string
	Code            int
}

func (s *server) reportLeaseResponse(q *request, code int) {
	if s.config.Responded == nil || q.key.Resource != "leases" || q.group != coordinationv1.GroupName || !q.supported || len(q.query["dryRun"]) > 0 {
		return
	}
	user := q.rejectedCertName
	if q.user != nil {
		user = q.user.Name
	}
	s.config.Responded(LeaseResponse{q.http, user, q.verb, q.key.Namespace, cmp.Or(q.key.Name, q.auditInfo.name), code})
}
