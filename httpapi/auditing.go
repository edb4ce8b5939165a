package httpapi

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/google/uuid"
	authenticationv1 "k8s.io/api/authentication/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/audit"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Audit annotations for a 401 response to a request with a client certificate. The subject is unverified: anyone can forge it.
const (
	rejectedSubjectAnnotation     = "leasehold/rejected-certificate-subject"
	rejectedFingerprintAnnotation = "leasehold/rejected-certificate-fingerprint"
)

func (q *request) auditID() string {
	if q.auditInfo.id == "" {
		q.auditInfo.id = audit.ID(q.http.Header)
	}
	if q.auditInfo.id == "" {
		q.auditInfo.id = newAuditID()
	}
	return q.auditInfo.id
}

// audit records the event for one stage of a request. It skips health checks, and successful Lease renewals if Config.AuditOmitsRenewals is set.
func (s *server) audit(q *request, stage string, code int) {
	if s.config.Audit == nil || q.isHealthCheck || q.auditInfo.renewal && code == http.StatusOK && !q.auditInfo.panicked {
		return
	}
	if q.auditInfo.panicked {
		stage = audit.Panic
	}
	e := audit.New(q.http, stage, q.arrived, time.Now())
	e.AuditID, e.Verb = types.UID(q.auditID()), q.verb
	if q.authenticated != nil {
		e.User = userInfo(q.authenticated)
	} else if q.authzResult >= authzForbidden {
		e.User = authenticationv1.UserInfo{Username: auth.Anonymous, Groups: []string{auth.Unauthenticated}}
	}
	if q.user != q.authenticated && q.user != nil {
		impersonated := userInfo(q.user)
		e.ImpersonatedUser = &impersonated
		if q.user.Constraint != "" {
			e.AuthenticationMetadata = &audit.AuthenticationMetadata{ImpersonationConstraint: q.user.Constraint}
		}
	}
	if q.key.Resource != "" {
		e.ObjectRef = &audit.ObjectReference{
			Resource: q.key.Resource, Namespace: q.key.Namespace, Name: q.key.Name, APIGroup: q.group, APIVersion: q.version, Subresource: q.subresource,
		}
		e.ObjectRef.Sent(cmp.Or(q.auditInfo.responseName, q.auditInfo.name), q.auditInfo.uid, q.auditInfo.resourceVersion)
	}
	e.ResponseStatus = s.auditStatus(q, code)
	e.Annotations = s.auditAnnotations(q, stage, e.StageTimestamp.Sub(q.arrived))
	if leaf := q.certificate(); leaf != nil && code == http.StatusUnauthorized {
		e.Annotations[rejectedSubjectAnnotation], e.Annotations[rejectedFingerprintAnnotation] = describeCertificate(leaf)
	}
	s.config.Audit.Record(e)
}

// isRenewal reports whether a write only renews a Lease: the Lease has a holder, and next differs from stored only in renewTime and managedFields.
func isRenewal(kind *decide.Kind, stored *fsm.Object, next object.Object) bool {
	written, isLease := next.(*coordinationv1.Lease)
	if !isLease || ptr.Deref(written.Spec.HolderIdentity, "") == "" {
		return false
	}
	decoded, _ := kind.Open(stored) // decoding cannot fail, because the write has already decoded this object
	current, isLease := decoded.(*coordinationv1.Lease)
	if !isLease || !current.Spec.RenewTime.Before(written.Spec.RenewTime) {
		return false
	}
	current.Spec.RenewTime, current.ManagedFields = written.Spec.RenewTime, written.ManagedFields
	return lease.Equal(written, current)
}

// auditStatus returns the responseStatus of a request's audit event. code is 0 if no response was sent.
func (s *server) auditStatus(q *request, code int) *metav1.Status {
	errorStatus := q.auditInfo.errorStatus
	switch {
	case q.auditInfo.panicked:
		return &metav1.Status{
			Code: http.StatusInternalServerError, Status: metav1.StatusFailure, Reason: metav1.StatusReasonInternalError, Message: errPanicked.Error(),
		}
	case code == 0:
		return &metav1.Status{Code: http.StatusOK, Status: metav1.StatusSuccess, Message: "Connection closed early"}
	case errorStatus != nil && int32(code) == errorStatus.Code:
		return audit.Told(errorStatus)
	}
	return &metav1.Status{Code: int32(code)}
}

// auditAnnotations returns the annotations that kube-apiserver would add to the audit event for this stage.
func (s *server) auditAnnotations(q *request, stage string, latency time.Duration) map[string]string {
	annotations := map[string]string{audit.RemoteAddress: q.http.RemoteAddr}
	switch {
	case q.authzResult == authzForbidden:
		annotations[audit.Decision], annotations[audit.Reason] = "forbid", ""
	case q.authzResult == authzAllowed:
		annotations[audit.Decision], annotations[audit.Reason] = "allow", s.allowReason(q)
	}
	if stage == audit.ResponseStarted {
		return annotations
	}
	if q.reachedHandler && q.kind != nil && q.kind.Removed != "" {
		annotations[audit.Deprecated], annotations[audit.RemovedRelease] = "true", q.kind.Removed
	}
	if latency > audit.SlowAfter {
		annotations[audit.Latency] = latency.String()
	}
	return annotations
}

// allowReason returns the authorizer's explanation of why the request was allowed.
func (s *server) allowReason(q *request) string {
	if q.user == nil {
		return ""
	}
	action := q.action()
	_, reason := s.config.Rights.Review(q.user, &action)
	return reason
}

func userInfo(user *auth.User) authenticationv1.UserInfo {
	info := authenticationv1.UserInfo{Username: user.Name, UID: user.UID, Groups: user.Groups}
	for key, values := range user.Extra {
		if info.Extra == nil {
			info.Extra = map[string]authenticationv1.ExtraValue{}
		}
		info.Extra[key] = values
	}
	return info
}

// newAuditID returns a random UUID. It must be unique, not unpredictable, so it needs no random bytes from the kernel.
func newAuditID() string {
	var id uuid.UUID
	binary.LittleEndian.PutUint64(id[:8], rand.Uint64())
	binary.LittleEndian.PutUint64(id[8:], rand.Uint64())
	id[6] = id[6]&0x0f | 0x40 // version 4
	id[8] = id[8]&0x3f | 0x80 // variant of RFC 9562
	return id.String()
}
