package httpapi

import (
	"cmp"
	"net/http"

	coordinationv1 "k8s.io/api/coordination/v1"
)

// LeaseResponse describes the response to a request for Leases. Its strings are as the client has sent them.
type LeaseResponse struct {
	Request *http.Request
	// User is the user whose permissions count. With 401 it is the common name of a certificate that a trusted CA has signed, but that is
	// revoked or has expired. Otherwise it is empty for a request without valid credentials.
	User string
	// Verb is the verb of authorization, such as get or update.
	Verb string
	// Namespace is empty for all namespaces. Name is empty for a collection, and for a create whose body was not read.
	Namespace, Name string
	Code            int
}

// reportLease calls Config.Responded.
func (s *server) reportLease(q *request, code int) {
	if s.config.Responded == nil || q.key.Resource != "leases" || q.group != coordinationv1.GroupName || !q.known || len(q.query["dryRun"]) > 0 {
		return
	}
	user := q.lapsed
	if q.user != nil {
		user = q.user.Name
	}
	s.config.Responded(LeaseResponse{q.http, user, q.verb, q.key.Namespace, cmp.Or(q.key.Name, q.trail.name), code})
}
