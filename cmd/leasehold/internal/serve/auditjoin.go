package serve

import (
	"net/http"
	"net/url"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/audit"
)

// auditJoins returns cluster.Config's AuditJoin, nil without an audit log. An event has the same path as the member's removal.
func auditJoins(events *audit.Log) func(cluster.JoinAttempt) {
	if events == nil {
		return nil
	}
	return func(join cluster.JoinAttempt) {
		now := time.Now()
		request := &http.Request{URL: &url.URL{Path: admin.MembersPath + "/" + join.ID}, RemoteAddr: join.From.String()}
		event := audit.New(request, audit.ResponseComplete, now, now)
		event.AuditID, event.Verb = uuid.NewUUID(), "join"
		event.User = authenticationv1.UserInfo{Username: join.ID, Extra: map[string]authenticationv1.ExtraValue{
			"authentication.kubernetes.io/credential-id": {"X509SHA256=" + revocation.Fingerprint(join.Certificate)},
		}}
		event.ResponseStatus = &metav1.Status{Code: http.StatusOK}
		if join.Rejected != nil {
			event.ResponseStatus = audit.Told(&metav1.Status{
				Code: http.StatusUnauthorized, Status: metav1.StatusFailure, Reason: metav1.StatusReasonUnauthorized, Message: join.Rejected.Error(),
			})
		}
		events.Record(event)
	}
}
