package audit

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// Stages of a request that have an event. Only a watch has the first.
const (
	ResponseStarted  = "ResponseStarted"
	ResponseComplete = "ResponseComplete"
	Panic            = "Panic" // in place of ResponseComplete: the response was cut off, or reports a fault of this program
)

// Annotations, named as in Kubernetes.
const (
	Decision       = "authorization.k8s.io/decision" // of every authorization decision: allow or forbid
	Reason         = "authorization.k8s.io/reason"
	Deprecated     = "k8s.io/deprecated"              // true, for a deprecated version of the API
	RemovedRelease = "k8s.io/removed-release"         // the first release of Kubernetes without the version, such as 1.42
	Latency        = "apiserver.latency.k8s.io/total" // of a request that took longer than SlowAfter, as Go writes durations
)

// RemoteAddress is the annotation with the IP address and port from which a request's connection came. leasehold proxy logs it too.
const RemoteAddress = "leasehold/remote-address"

// SlowAfter is the latency above which an event contains it.
const SlowAfter = 500 * time.Millisecond

// Event is the part of an Event of audit.k8s.io/v1 that level Metadata has.
type Event struct {
	metav1.TypeMeta          `json:",inline"`
	Level                    string                     `json:"level"`
	AuditID                  types.UID                  `json:"auditID"`
	Stage                    string                     `json:"stage"`
	RequestURI               string                     `json:"requestURI"`
	Verb                     string                     `json:"verb"`
	User                     authenticationv1.UserInfo  `json:"user"` // who sent the request
	ImpersonatedUser         *authenticationv1.UserInfo `json:"impersonatedUser,omitempty"`
	AuthenticationMetadata   *AuthenticationMetadata    `json:"authenticationMetadata,omitempty"`
	SourceIPs                []string                   `json:"sourceIPs,omitempty"`
	UserAgent                string                     `json:"userAgent,omitempty"`
	ObjectRef                *ObjectReference           `json:"objectRef,omitempty"`
	ResponseStatus           *metav1.Status             `json:"responseStatus,omitempty"`
	RequestReceivedTimestamp metav1.MicroTime           `json:"requestReceivedTimestamp"`
	StageTimestamp           metav1.MicroTime           `json:"stageTimestamp"`
	Annotations              map[string]string          `json:"annotations,omitempty"`
}

// AuthenticationMetadata has the verb of KEP-5284 that gave the right to impersonate.
type AuthenticationMetadata struct {
	ImpersonationConstraint string `json:"impersonationConstraint,omitempty"`
}

// ObjectReference identifies the object of a request. UID and ResourceVersion are those in the body of the request, as in
// kube-apiserver. Those of the stored object are in no event at this level.
type ObjectReference struct {
	Resource        string    `json:"resource,omitempty"`
	Namespace       string    `json:"namespace,omitempty"`
	Name            string    `json:"name,omitempty"`
	UID             types.UID `json:"uid,omitempty"`
	APIGroup        string    `json:"apiGroup,omitempty"`
	APIVersion      string    `json:"apiVersion,omitempty"`
	ResourceVersion string    `json:"resourceVersion,omitempty"`
	Subresource     string    `json:"subresource,omitempty"`
}

// Bounds of the text from a client in an event, in bytes.
const (
	maxURI     = 8 << 10
	maxAgent   = 1 << 10 // kube-apiserver's
	maxWord    = 1 << 10 // of a field in the body of the request, before it is validated
	maxMessage = 4 << 10 // of an error, which may repeat the invalid text
	maxCauses  = 16
	cut        = "...TRUNCATED"
)

// Sent adds the name, uid and resourceVersion in the body of a request. A name in the path has precedence.
func (r *ObjectReference) Sent(name, uid, resourceVersion string) {
	if r.Name == "" {
		r.Name = shorten(name, maxWord)
	}
	r.UID = types.UID(shorten(uid, maxWord))
	r.ResourceVersion = shorten(resourceVersion, maxWord)
}

// Told returns the Status of a response, cut to the bounds.
func Told(status *metav1.Status) *metav1.Status {
	told := &metav1.Status{Code: status.Code, Status: status.Status, Reason: status.Reason, Message: shorten(status.Message, maxMessage)}
	if status.Details == nil {
		return told
	}
	details := *status.Details
	details.Name = shorten(details.Name, maxWord)
	causes := details.Causes[:min(len(details.Causes), maxCauses)]
	details.Causes = nil
	for _, cause := range causes {
		cause.Field, cause.Message = shorten(cause.Field, maxWord), shorten(cause.Message, maxWord)
		details.Causes = append(details.Causes, cause)
	}
	told.Details = &details
	return told
}

// New returns an event with the data of the request itself. The client can forge all addresses but the last, so they prove nothing.
func New(r *http.Request, stage string, arrived, now time.Time) *Event {
	e := &Event{
		TypeMeta: metav1.TypeMeta{Kind: "Event", APIVersion: "audit.k8s.io/v1"},
		Level:    "Metadata", Stage: stage,
		RequestURI:               shorten(uri(r.URL), maxURI),
		UserAgent:                shorten(r.UserAgent(), maxAgent),
		RequestReceivedTimestamp: metav1.NewMicroTime(arrived),
		StageTimestamp:           metav1.NewMicroTime(now),
	}
	sources := utilnet.SourceIPs(r)
	if remote, err := netip.ParseAddrPort(r.RemoteAddr); err == nil && remote.Addr().Zone() != "" { // SourceIPs omits it
		sources = append(sources, remote.Addr().AsSlice())
	}
	if len(sources) > maxSources {
		sources = append(sources[:maxSources-1], sources[len(sources)-1])
	}
	for _, ip := range sources {
		e.SourceIPs = append(e.SourceIPs, ip.String())
	}
	return e
}

// maxSources bounds the addresses in an event. No request passes so many proxies.
const maxSources = 32

func shorten(text string, bytes int) string {
	if len(text) > bytes {
		return strings.ToValidUTF8(text[:bytes], "") + cut
	}
	return text
}

// parameters are the query parameters whose values are logged. The value of any other may be a misplaced secret.
var parameters = []string{
	"allowWatchBookmarks", "continue", "dryRun", "exclude", "fieldManager", "fieldSelector", "fieldValidation", "force", "gracePeriodSeconds",
	"ignoreStoreReadErrorWithClusterBreakingPotential", "includeObject", "labelSelector", "limit", "orphanDependents", "pretty",
	"propagationPolicy", "resourceVersion", "resourceVersionMatch", "sendInitialEvents", "shardSelector", "timeout", "timeoutSeconds", "to",
	"verbose", "watch",
}

// uri returns the target of the request, with all but the known parameters redacted.
func uri(u *url.URL) string {
	if u.RawQuery == "" {
		return u.RequestURI()
	}
	var told strings.Builder
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		if told.Len() > 0 {
			told.WriteByte('&')
		}
		name, _, valued := strings.Cut(pair, "=")
		switch {
		case slices.Contains(parameters, name) && !strings.Contains(pair, ";"): // some servers take ; for &
			told.WriteString(pair)
		case valued:
			told.WriteString("REDACTED=REDACTED")
		default:
			told.WriteString("REDACTED")
		}
		if told.Len() > maxURI {
			break
		}
	}
	shown := *u
	shown.RawQuery = told.String()
	return shown.RequestURI()
}

// maxID is far above a UUID's length.
const maxID = 64

// ID returns the ID that a client gave its request, "" if it gave none or one that cannot stand in a log.
func ID(header http.Header) string {
	id := header.Get("Audit-Id") // Get allocates for a name that is not canonical
	if len(id) > maxID || strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return ""
	}
	return id
}
