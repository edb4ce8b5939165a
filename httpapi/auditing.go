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
	"github.com/leasehold/leasehold/httpapi/lease"
	"github.com/leasehold/leasehold/httpapi/object"
)

// Annotations of a 401 for a request with a client certificate. Anybody can make a certificate with any subject.
const (
	rejectedSubject     = "leasehold/rejected-certificate-subject"
	rejectedFingerprint = "leasehold/rejected-certificate-fingerprint"
)

// auditID returns the client's own ID, or a new one.
func (q *request) auditID() string {
	if q.trail.id == "" {
		q.trail.id = audit.ID(q.http.Header)
	}
	if q.trail.id == "" {
		q.trail.id = newAuditID()
	}
	return q.trail.id
}

// audit records a stage of a request. Health checks are left out: they are frequent, and need no rights.
func (s *server) audit(q *request, stage string, code int) {
	if s.config.Audit == nil || q.health || q.trail.renewal && code == http.StatusOK && !q.trail.panicked {
		return
	}
	if q.trail.panicked {
		stage = audit.Panic
	}
	e := audit.New(q.http, stage, q.arrived, time.Now())
	e.AuditID, e.Verb = types.UID(q.auditID()), q.verb
	if q.proven != nil {
		e.User = userInfo(q.proven)
	} else if q.reached >= knownSender {
		e.User = authenticationv1.UserInfo{Username: auth.Anonymous, Groups: []string{auth.Unauthenticated}}
	}
	if q.user != q.proven && q.user != nil {
		taken := userInfo(q.user)
		e.ImpersonatedUser = &taken
		if q.user.Constraint != "" {
			e.AuthenticationMetadata = &audit.AuthenticationMetadata{ImpersonationConstraint: q.user.Constraint}
		}
	}
	if q.key.Resource != "" {
		e.ObjectRef = &audit.ObjectReference{
			Resource: q.key.Resource, Namespace: q.key.Namespace, Name: q.key.Name, APIGroup: q.group, APIVersion: q.version, Subresource: q.subresource,
		}
		e.ObjectRef.Sent(cmp.Or(q.trail.answered, q.trail.name), q.trail.uid, q.trail.version)
	}
	e.ResponseStatus = s.told(q, code)
	e.Annotations = s.annotations(q, stage, e.StageTimestamp.Sub(q.arrived))
	if leaf := q.certificate(); leaf != nil && code == http.StatusUnauthorized {
		e.Annotations[rejectedSubject], e.Annotations[rejectedFingerprint] = describeCertificate(leaf)
	}
	s.config.Audit.Record(e)
}

// isRenewal reports whether next differs from a Lease that has a holder only in its renewTime and managedFields.
func isRenewal(kind *decide.Kind, present *fsm.Object, next object.Object) bool {
	written, isLease := next.(*coordinationv1.Lease)
	if !isLease || ptr.Deref(written.Spec.HolderIdentity, "") == "" {
		return false
	}
	opened, _ := kind.Open(present) // the write has decoded it before
	current, isLease := opened.(*coordinationv1.Lease)
	if !isLease || !current.Spec.RenewTime.Before(written.Spec.RenewTime) {
		return false
	}
	current.Spec.RenewTime, current.ManagedFields = written.Spec.RenewTime, written.ManagedFields
	return lease.Equal(written, current)
}

// told returns the outcome of a request for its event; code is 0 if nothing was answered.
func (s *server) told(q *request, code int) *metav1.Status {
	refusal := q.trail.refusal
	switch {
	case q.trail.panicked:
		return &metav1.Status{
			Code: http.StatusInternalServerError, Status: metav1.StatusFailure, Reason: metav1.StatusReasonInternalError, Message: errPanicked.Error(),
		}
	case code == 0:
		return &metav1.Status{Code: http.StatusOK, Status: metav1.StatusSuccess, Message: "Connection closed early"}
	case refusal != nil && int32(code) == refusal.Code:
		return audit.Told(refusal)
	}
	return &metav1.Status{Code: int32(code)}
}

// annotations returns the annotations that kube-apiserver would add in the same place.
func (s *server) annotations(q *request, stage string, took time.Duration) map[string]string {
	notes := map[string]string{audit.RemoteAddress: q.http.RemoteAddr}
	switch {
	case q.reached == knownSender:
		notes[audit.Decision], notes[audit.Reason] = "forbid", ""
	case q.reached == allowed:
		notes[audit.Decision], notes[audit.Reason] = "allow", s.reason(q)
	}
	if stage == audit.ResponseStarted {
		return notes
	}
	if q.routed && q.kind != nil && q.kind.Removed != "" {
		notes[audit.Deprecated], notes[audit.RemovedRelease] = "true", q.kind.Removed
	}
	if took > audit.SlowAfter {
		notes[audit.Latency] = took.String()
	}
	return notes
}

// reason returns the right by which the request was allowed.
func (s *server) reason(q *request) string {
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
