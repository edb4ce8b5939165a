package audit

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
)

func request(t testing.TB, target string, header ...string) *http.Request {
	r, err := http.NewRequest(http.MethodGet, target, nil)
	require.NoError(t, err)
	r.RemoteAddr = "198.51.100.4:4711"
	for i := 0; i < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	return r
}

// TestAnEventIsOneOfKubernetes decodes an event with all fields set into the type that Kubernetes' own tools use.
func TestAnEventIsOneOfKubernetes(t *testing.T) {
	arrived := time.Date(2026, 3, 4, 5, 6, 7, 891_234_567, time.UTC)
	e := New(request(t, "https://door/apis/coordination.k8s.io/v1/namespaces/ns/leases/a?fieldManager=me", "User-Agent", "kubectl/v1"), ResponseComplete, arrived, arrived.Add(time.Second))
	e.AuditID, e.Verb = "id-1", "update"
	e.User = authenticationv1.UserInfo{Username: "u", UID: "1", Groups: []string{"g"}, Extra: map[string]authenticationv1.ExtraValue{"k": {"v"}}}
	e.ImpersonatedUser = &authenticationv1.UserInfo{Username: "v"}
	e.AuthenticationMetadata = &AuthenticationMetadata{ImpersonationConstraint: "impersonate:user-info"}
	e.ObjectRef = &ObjectReference{Resource: "leases", Namespace: "ns", Name: "a", APIGroup: "coordination.k8s.io", APIVersion: "v1", Subresource: "s"}
	e.ObjectRef.Sent("ignored", "uid-1", "1234")
	e.ResponseStatus = &metav1.Status{Code: 200}
	e.Annotations = map[string]string{Decision: "allow"}
	text, err := json.Marshal(e)
	require.NoError(t, err)

	decoder := json.NewDecoder(strings.NewReader(string(text)))
	decoder.DisallowUnknownFields()
	var got auditv1.Event
	require.NoError(t, decoder.Decode(&got))
	assert.Equal(t, auditv1.Event{
		TypeMeta: metav1.TypeMeta{Kind: "Event", APIVersion: auditv1.SchemeGroupVersion.String()},
		Level:    auditv1.LevelMetadata, AuditID: "id-1", Stage: auditv1.StageResponseComplete,
		RequestURI: "/apis/coordination.k8s.io/v1/namespaces/ns/leases/a?fieldManager=me", Verb: "update",
		User: e.User, ImpersonatedUser: e.ImpersonatedUser,
		AuthenticationMetadata: &auditv1.AuthenticationMetadata{ImpersonationConstraint: "impersonate:user-info"},
		SourceIPs:              []string{"198.51.100.4"}, UserAgent: "kubectl/v1",
		ObjectRef: &auditv1.ObjectReference{
			Resource: "leases", Namespace: "ns", Name: "a", UID: "uid-1", APIGroup: "coordination.k8s.io", APIVersion: "v1", ResourceVersion: "1234", Subresource: "s",
		},
		ResponseStatus:           &metav1.Status{Code: 200},
		RequestReceivedTimestamp: got.RequestReceivedTimestamp, StageTimestamp: got.StageTimestamp,
		Annotations: map[string]string{Decision: "allow"},
	}, got)
	assert.Contains(t, string(text), `"requestReceivedTimestamp":"2026-03-04T05:06:07.891234Z"`)
	assert.Contains(t, string(text), `"stageTimestamp":"2026-03-04T05:06:08.891234Z"`)
	assert.EqualValues(t, []auditv1.Stage{auditv1.StageResponseStarted, auditv1.StageResponseComplete, auditv1.StagePanic}, []auditv1.Stage{ResponseStarted, ResponseComplete, Panic})

	again, err := json.Marshal(&got)
	require.NoError(t, err)
	assert.JSONEq(t, string(text), string(again), "nothing is added, nothing is missing")
}

// TestOnlyParametersOfKubernetesAreTold puts secrets into every part of a query.
func TestOnlyParametersOfKubernetesAreTold(t *testing.T) {
	const hidden = "REDACTED=REDACTED"
	for query, want := range map[string]string{
		"":                              "",
		"?limit=5&continue=x&pretty":    "?limit=5&continue=x&pretty",
		"?limit=5&token=secret":         "?limit=5&" + hidden,
		"?secret":                       "?REDACTED",
		"?limit=5;token=secret":         "?" + hidden,
		"?%74oken=secret&%6cimit=1":     "?" + hidden + "&" + hidden,
		"?LIMIT=secret&=secret&&dryRun": "?" + hidden + "&" + hidden + "&REDACTED&dryRun",
	} {
		told := New(request(t, "https://someone:secret@door/apis"+query), ResponseComplete, time.Now(), time.Now()).RequestURI
		assert.Equal(t, "/apis"+want, told)
	}
}

func TestNoHeaderIsToldButTheAgentAndAddresses(t *testing.T) {
	r := request(t, "https://door/", "Authorization", "Bearer secret", "Cookie", "secret", "Impersonate-User", "secret", "X-Token", "secret",
		"X-Forwarded-For", "192.0.2.1, secret, 192.0.2.2", "X-Real-Ip", "secret", "User-Agent", "agent")
	text, err := json.Marshal(New(r, ResponseComplete, time.Now(), time.Now()))
	require.NoError(t, err)
	assert.NotContains(t, string(text), "secret")
	assert.Contains(t, string(text), `"sourceIPs":["192.0.2.1","192.0.2.2","198.51.100.4"],"userAgent":"agent"`)
}

// TestAnEventIsSmallWhateverAClientSends makes every text from a client very long.
func TestTheLastSourceIsTheConnectionsAddress(t *testing.T) {
	for remote, want := range map[string]string{"198.51.100.4:4711": "198.51.100.4", "[fe80::1%eth0]:4711": "fe80::1"} {
		for _, forged := range []int{1, maxSources - 1, maxSources, 100} {
			for _, realIP := range []string{"", want, "192.0.2.2"} {
				r := request(t, "https://door/", "X-Forwarded-For", want+strings.Repeat(",192.0.2.1", forged), "X-Real-Ip", realIP)
				r.RemoteAddr = remote
				sources := New(r, ResponseComplete, time.Now(), time.Now()).SourceIPs
				assert.Equal(t, want, sources[len(sources)-1])
				assert.LessOrEqual(t, len(sources), maxSources)
			}
		}
	}
}

func TestAnEventIsSmallWhateverAClientSends(t *testing.T) {
	huge := strings.Repeat("x\u00e9", 1<<19)
	r := request(t, "https://door/apis?continue="+strings.Repeat("x", 1<<20), "User-Agent", huge, "X-Forwarded-For", strings.Repeat("192.0.2.1,", 1<<16))
	e := New(r, ResponseComplete, time.Now(), time.Now())
	e.ObjectRef = &ObjectReference{Resource: "leases"}
	e.ObjectRef.Sent(huge, huge, huge)
	causes := make([]metav1.StatusCause, 1000)
	for i := range causes {
		causes[i] = metav1.StatusCause{Field: huge, Message: huge}
	}
	status := &metav1.Status{Message: huge, Code: 422, Details: &metav1.StatusDetails{Name: huge, Causes: causes}}
	e.ResponseStatus = Told(status)
	text, err := json.Marshal(e)
	require.NoError(t, err)
	assert.Less(t, len(text), 64<<10)
	assert.Contains(t, string(text), cut)
	assert.Len(t, status.Details.Causes, 1000, "what the client is told is left alone")
	assert.Equal(t, huge, status.Details.Causes[0].Message)
}

func TestWhatAClientIsToldIsToldWhole(t *testing.T) {
	status := &metav1.Status{
		Status: metav1.StatusFailure, Message: "m", Reason: metav1.StatusReasonInvalid, Code: 422,
		Details: &metav1.StatusDetails{Name: "a", Kind: "Lease", Causes: []metav1.StatusCause{{Type: "FieldValueInvalid", Message: "m", Field: "f"}}},
	}
	assert.Equal(t, status, Told(status))
}

func TestAClientsOwnIDIsTakenIfItCanStandInALog(t *testing.T) {
	for given, want := range map[string]string{
		"": "", "abc-1": "abc-1", strings.Repeat("x", maxID): strings.Repeat("x", maxID), strings.Repeat("x", maxID+1): "",
		"a b": "", "a\tb": "", "\u00e9": "", "a\x7f": "",
	} {
		assert.Equal(t, want, ID(http.Header{"Audit-Id": {given}}), "%q", given)
	}
}
