package httpapi

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/audit"
)

// paper is a buffer for concurrent use.
type paper struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (p *paper) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.Write(data)
}

func (p *paper) Close() error { return nil }

func (p *paper) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.String()
}

// openAudited opens a door with an audit log; read ends the log and returns its events.
func openAudited(t *testing.T, change ...func(*Config)) (d *door, read func() []audit.Event) {
	var file paper
	log := audit.NewLog(&file, hclog.NewNullLogger())
	ctx, end := context.WithCancel(context.WithoutCancel(t.Context()))
	written := make(chan struct{})
	go func() { defer close(written); log.Run(ctx) }()
	t.Cleanup(func() { end(); <-written })
	d = openDoor(t, append(change, func(c *Config) { c.Audit = log })...)
	return d, func() (events []audit.Event) {
		d.server.Close() // waits until all requests are answered
		end()
		<-written
		decoder := json.NewDecoder(strings.NewReader(file.String()))
		decoder.DisallowUnknownFields()
		for {
			var e audit.Event
			if err := decoder.Decode(&e); err == io.EOF {
				// A client may send its next request before the event of the last answer is recorded.
				slices.SortStableFunc(events, func(a, b audit.Event) int {
					return a.RequestReceivedTimestamp.Compare(b.RequestReceivedTimestamp.Time)
				})
				return events
			} else {
				require.NoError(t, err)
			}
			events = append(events, e)
		}
	}
}

func TestOnlySuccessfulRenewalsCanBeLeftOutOfTheAuditLog(t *testing.T) {
	for _, omit := range []bool{true, false} {
		d, read := openAudited(t, func(c *Config) { c.AuditOmitsRenewals = omit })
		current := d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"a"},"spec":{"holderIdentity":"a","renewTime":"2000-01-01T00:00:00.000000Z"}}`)
		want, sent := []string{current.Header.Get("Audit-Id")}, 0
		send := func(id string, code int, method, query, body string, header ...string) {
			sent++
			body = strings.ReplaceAll(body, "RENEW", fmt.Sprintf(`"renewTime":"2000-01-01T00:00:%02d.000000Z"`, sent))
			require.Equal(t, code, d.do(t, method, leasesPath+"/a"+query, body, append(header, "Audit-ID", id)...).StatusCode, id)
			if !omit || !strings.HasPrefix(id, "renewal") {
				want = append(want, id)
			}
		}
		merge := func(id string, code int, query, body string, header ...string) {
			send(id, code, http.MethodPatch, query, body, append(header, "Content-Type", "application/merge-patch+json")...)
		}
		const update = `{"metadata":{"name":"a","resourceVersion":"1001"},"spec":{"holderIdentity":"a",RENEW}}`
		send("renewal-by-update", http.StatusOK, http.MethodPut, "", update)
		send("conflict", http.StatusConflict, http.MethodPut, "", update)
		send("renewal-by-apply", http.StatusOK, http.MethodPatch, "?fieldManager=other&force=true",
			`{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a"},"spec":{RENEW}}`, "Content-Type", "application/apply-patch+yaml")
		merge("renewal-by-patch", http.StatusOK, "", `{"spec":{RENEW}}`)
		merge("denied", http.StatusForbidden, "", `{"spec":{RENEW}}`, "Authorization", "Bearer "+userToken)
		merge("dry-run", http.StatusOK, "?dryRun=All", `{"spec":{RENEW}}`)
		merge("label", http.StatusOK, "", `{"metadata":{"labels":{"a":"b"}},"spec":{RENEW}}`)
		merge("duration", http.StatusOK, "", `{"spec":{"leaseDurationSeconds":9999,RENEW}}`)
		merge("backdated", http.StatusOK, "", `{"spec":{"renewTime":"1999-01-01T00:00:00.000000Z"}}`)
		merge("takeover", http.StatusOK, "", `{"spec":{"holderIdentity":"b",RENEW}}`)
		merge("release", http.StatusOK, "", `{"spec":{"holderIdentity":"",RENEW}}`)
		merge("without-holder", http.StatusOK, "", `{"spec":{RENEW}}`)
		var got []string
		for _, e := range read() {
			got = append(got, string(e.AuditID))
		}
		assert.Equal(t, want, got)
	}
}

func TestEachRequestLeavesAnEvent(t *testing.T) {
	d, read := openAudited(t)
	d.do(t, http.MethodGet, "/livez", "")
	created := d.do(t, http.MethodPost, leasesPath+"?dryRun=All&token=x", `{"metadata":{"name":"a"},"spec":{}}`, "X-Forwarded-For", "192.0.2.7", "Audit-ID", "my-own/1")
	assert.Equal(t, "my-own/1", created.Header.Get("Audit-Id"))
	listed := d.do(t, http.MethodGet, leasesPath, "", "Audit-ID", strings.Repeat("x", 65))
	assert.Len(t, listed.Header.Get("Audit-Id"), 36, "what is too long is not taken")
	d.do(t, http.MethodDelete, leasesPath+"/gone", "", "Impersonate-User", "bob", "Impersonate-Group", "system:masters")
	d.do(t, http.MethodGet, leasesPath, "", "Authorization", "Bearer "+userToken)
	d.do(t, http.MethodGet, leasesPath, "", "Authorization", "Bearer wrong")
	d.do(t, http.MethodGet, leasesPath+"?watch=true&timeoutSeconds=1", "")
	events := read()
	require.Len(t, events, 7)
	for _, e := range events {
		assert.Equal(t, "Event", e.Kind)
		assert.Equal(t, "audit.k8s.io/v1", e.APIVersion)
		assert.Equal(t, "Metadata", e.Level)
		assert.NotEmpty(t, e.AuditID)
		assert.False(t, e.StageTimestamp.Time.Before(e.RequestReceivedTimestamp.Time))
		assert.Equal(t, "leases", e.ObjectRef.Resource)
		assert.Equal(t, "coordination.k8s.io", e.ObjectRef.APIGroup)
		assert.Equal(t, "v1", e.ObjectRef.APIVersion)
		assert.Equal(t, "test/1", e.UserAgent)
	}

	create, list, remove, denied, unknown, started, complete := &events[0], &events[1], &events[2], &events[3], &events[4], &events[5], &events[6]
	assert.Equal(t, "create", create.Verb)
	assert.Equal(t, leasesPath+"?dryRun=All&REDACTED=REDACTED", create.RequestURI)
	assert.Equal(t, "admin", create.User.Username)
	assert.Contains(t, create.User.Groups, "system:masters")
	assert.Nil(t, create.ImpersonatedUser)
	assert.Equal(t, []string{"192.0.2.7", "127.0.0.1"}, create.SourceIPs)
	assert.EqualValues(t, "my-own/1", create.AuditID)
	assert.EqualValues(t, http.StatusCreated, create.ResponseStatus.Code)
	assert.Regexp(t, `:\d+$`, create.Annotations[audit.RemoteAddress])
	delete(create.Annotations, audit.RemoteAddress)
	assert.Equal(t, map[string]string{audit.Decision: "allow", audit.Reason: ""}, create.Annotations)

	assert.EqualValues(t, listed.Header.Get("Audit-Id"), list.AuditID)
	assert.Equal(t, "list", list.Verb)

	assert.Equal(t, "admin", remove.User.Username)
	assert.Equal(t, "bob", remove.ImpersonatedUser.Username)
	assert.Equal(t, "gone", remove.ObjectRef.Name)
	assert.EqualValues(t, http.StatusNotFound, remove.ResponseStatus.Code)
	assert.EqualValues(t, "NotFound", remove.ResponseStatus.Reason)

	assert.Equal(t, "plain-user", denied.User.Username)
	assert.EqualValues(t, http.StatusForbidden, denied.ResponseStatus.Code)
	assert.Equal(t, "forbid", denied.Annotations[audit.Decision])

	assert.Empty(t, unknown.User.Username)
	assert.EqualValues(t, http.StatusUnauthorized, unknown.ResponseStatus.Code)
	assert.NotContains(t, unknown.Annotations, audit.Decision)

	assert.Equal(t, []string{audit.ResponseStarted, audit.ResponseComplete}, []string{started.Stage, complete.Stage})
	assert.Equal(t, started.AuditID, complete.AuditID)
	assert.Equal(t, "watch", started.Verb)
	assert.False(t, complete.StageTimestamp.Time.Before(started.StageTimestamp.Time))
}

func TestCreatesAreToldByTheirNames(t *testing.T) {
	d, read := openAudited(t)
	d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"a"},"spec":{}}`)
	events := read()
	require.Len(t, events, 1)
	assert.Equal(t, "a", events[0].ObjectRef.Name)
}

// TestObjectsAreToldAsTheyWereSent expects the uid and resourceVersion of the body in the event, as kube-apiserver has them at this
// level, and none if the body is not an object.
func TestObjectsAreToldAsTheyWereSent(t *testing.T) {
	d, read := openAudited(t)
	created := d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"a"},"spec":{}}`)
	var stored metav1.PartialObjectMetadata
	require.NoError(t, json.Unmarshal([]byte(created.body), &stored))
	uid, version := stored.UID, stored.ResourceVersion
	body := `{"metadata":{"name":"a","uid":"` + string(uid) + `","resourceVersion":"` + version + `"},"spec":{"holderIdentity":"%s"}}`
	d.do(t, http.MethodPut, leasesPath+"/a", fmt.Sprintf(body, "x"))
	d.do(t, http.MethodPut, leasesPath+"/a", fmt.Sprintf(body, "y")) // conflicts
	d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"a"},"spec":{}}`)
	d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"BAD","uid":"mine"},"spec":{}}`)
	d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":`)
	d.do(t, http.MethodPatch, leasesPath+"/a", `{"metadata":{"uid":"`+string(uid)+`"}}`, "Content-Type", "application/merge-patch+json")
	d.do(t, http.MethodGet, leasesPath+"/a", "")
	d.do(t, http.MethodDelete, leasesPath+"/a", `{"preconditions":{"uid":"`+string(uid)+`"}}`)
	var got []string
	for _, e := range read() {
		got = append(got, fmt.Sprintf("%s %d %s/%s/%s", e.Verb, e.ResponseStatus.Code, e.ObjectRef.Name, e.ObjectRef.UID, e.ObjectRef.ResourceVersion))
	}
	assert.Equal(t, []string{
		"create 201 a//",
		fmt.Sprintf("update 200 a/%s/%s", uid, version),
		fmt.Sprintf("update 409 a/%s/%s", uid, version),
		"create 409 a//",
		"create 422 BAD/mine/",
		"create 400 //",
		"patch 200 a//",
		"get 200 a//",
		"delete 200 a//",
	}, got)
}

func TestTheRightToImpersonateIsToldWhereItIsConstrained(t *testing.T) {
	d, read := openAudited(t)
	d.do(t, http.MethodGet, leasesPath, "", "Impersonate-User", "bob")
	d.do(t, http.MethodGet, leasesPath, "", "Impersonate-User", "bob", "Impersonate-Group", "system:masters")
	d.do(t, http.MethodGet, leasesPath, "")
	events := read()
	require.Len(t, events, 3)
	require.NotNil(t, events[0].AuthenticationMetadata)
	assert.Equal(t, "impersonate:user-info", events[0].AuthenticationMetadata.ImpersonationConstraint)
	assert.NotNil(t, events[1].ImpersonatedUser)
	assert.Nil(t, events[1].AuthenticationMetadata, "no constrained right lets anybody be one of the masters")
	assert.Nil(t, events[2].AuthenticationMetadata)
}

func TestVersionsOnTheirWayOutAreAnnotated(t *testing.T) {
	d, read := openAudited(t)
	d.do(t, http.MethodGet, strings.Replace(leasesPath, "v1/namespaces/ns/leases", "v1alpha2/namespaces/ns/leasecandidates", 1), "")
	d.do(t, http.MethodGet, leasesPath, "")
	events := read()
	require.Len(t, events, 2)
	assert.Equal(t, "true", events[0].Annotations[audit.Deprecated])
	assert.Regexp(t, `^1\.\d+$`, events[0].Annotations[audit.RemovedRelease])
	assert.NotContains(t, events[1].Annotations, audit.Deprecated)
}

func TestSlowRequestsAreAnnotatedWithTheirLatency(t *testing.T) {
	d, read := openAudited(t)
	d.do(t, http.MethodGet, leasesPath+"?watch=true&timeoutSeconds=1", "")
	events := read()
	require.Len(t, events, 2)
	assert.NotContains(t, events[0].Annotations, audit.Latency, "it has just begun")
	took, err := time.ParseDuration(events[1].Annotations[audit.Latency])
	require.NoError(t, err)
	assert.GreaterOrEqual(t, took, time.Second)
}

// TestAnAnswerThatIsCutOffIsNotToldAsComplete cuts off an answer that began with 200, and has another request panic.
func TestAnAnswerThatIsCutOffIsNotToldAsComplete(t *testing.T) {
	cutOff := func(*http.Request) (func(io.Writer) error, error) {
		return func(w io.Writer) error {
			_, _ = w.Write([]byte("half"))
			return errors.New("the disk is gone")
		}, nil
	}
	d, read := openAudited(t, func(c *Config) {
		c.Extra = map[string]Extra{
			"/cut":  {Method: http.MethodGet, Stream: cutOff},
			"/fail": {Method: http.MethodGet, Answer: func(*http.Request) (any, error) { panic("secret-of-a-panic") }},
		}
	})
	for _, path := range []string{"/cut", "/fail"} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, d.server.URL+path, nil)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+adminToken)
		if response, err := d.client.Do(r); err == nil {
			_, _ = io.Copy(io.Discard, response.Body)
			response.Body.Close()
		}
	}
	events := read()
	require.Len(t, events, 2)
	for _, e := range events {
		assert.Equal(t, audit.Panic, e.Stage)
		assert.EqualValues(t, http.StatusInternalServerError, e.ResponseStatus.Code)
		assert.EqualValues(t, "InternalError", e.ResponseStatus.Reason)
		assert.NotContains(t, e.ResponseStatus.Message, "secret")
	}
}

// TestAFullAuditDiskStopsNobody writes the audit log to a device that is always full.
func TestAFullAuditDiskStopsNobody(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	log := audit.NewLog(full, hclog.NewNullLogger())
	ctx, end := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() { log.Run(ctx) })
	defer running.Wait()
	defer end()
	d := openDoor(t, func(c *Config) { c.Audit, c.Metrics = log, prometheus.NewRegistry(); c.Metrics.MustRegister(log) })
	assert.Equal(t, http.StatusCreated, d.do(t, http.MethodPost, leasesPath, `{"metadata":{"name":"a"},"spec":{}}`).StatusCode)
	require.Eventually(t, func() bool {
		lines := metricsOf(t, d, "leasehold_audit_dropped_total ")
		return len(lines) == 1 && lines[0] != "leasehold_audit_dropped_total 0"
	}, patience, time.Millisecond)
	assert.Equal(t, http.StatusOK, d.do(t, http.MethodGet, leasesPath+"/a", "").StatusCode)
}

// TestSecretsAreNeverTold sends credentials in the right and in wrong places, and searches for them in all answers, logs, metrics and
// events.
func TestSecretsAreNeverTold(t *testing.T) {
	const secret = "c0ffee-token-of-somebody"
	var log paper
	registry := prometheus.NewRegistry()
	d, read := openAudited(t, func(c *Config) {
		c.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Trace})
		c.Metrics = registry
	})
	var answers strings.Builder
	ask := func(method, path, body string, header ...string) {
		got := d.do(t, method, path, body, header...)
		answers.WriteString(got.body)
		for name, values := range got.Header {
			answers.WriteString(name + strings.Join(values, ""))
		}
	}
	encoded := base64.StdEncoding.EncodeToString([]byte("admin:" + secret))
	raw := base64.RawURLEncoding.EncodeToString([]byte(secret))
	for _, header := range [][]string{
		{"Authorization", "Bearer " + secret}, {"Authorization", "Bearer  " + secret}, {"Authorization", secret}, {"Authorization", "Basic " + encoded},
		{"Cookie", "token=" + secret}, {"X-Auth-Token", secret}, {"Proxy-Authorization", "Bearer " + secret},
		{"Sec-Websocket-Protocol", "base64url.bearer.authorization.k8s.io." + raw},
		{"Authorization", "Bearer " + userToken, "X-Api-Key", secret},
	} {
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodDelete, http.MethodPatch, "BREW"} {
			ask(method, leasesPath, "{}", header...)
			ask(method, "/nowhere", "", header...)
		}
	}
	for _, query := range []string{"token=", "access_token=", "watch=true&timeoutSeconds=1&bearer=", "limit=1&x=%2", ""} {
		ask(http.MethodGet, leasesPath+"?"+query+secret, "")
		ask(http.MethodDelete, leasesPath+"/gone?"+query+secret, "", "Authorization", "Bearer "+userToken)
	}
	ask(http.MethodGet, "/metrics", "")
	var events strings.Builder
	for _, e := range read() {
		require.NoError(t, json.NewEncoder(&events).Encode(e))
	}
	for name, told := range map[string]string{"log": log.String(), "answers": answers.String(), "events": events.String()} {
		require.NotEmpty(t, told, name)
		for _, forbidden := range []string{secret, encoded, raw, adminToken, userToken} {
			assert.False(t, strings.Contains(told, forbidden), "%s: %q", name, forbidden)
		}
	}
}

// stuck is a file whose writes block until it is released.
type stuck struct {
	paper
	release chan struct{}
}

func (s *stuck) Write(data []byte) (int, error) {
	<-s.release
	return s.paper.Write(data)
}

func TestRequestsDoNotWaitForTheAuditLog(t *testing.T) {
	file := &stuck{release: make(chan struct{})}
	log := audit.NewLog(file, hclog.NewNullLogger())
	ctx, end := context.WithCancel(context.WithoutCancel(t.Context()))
	written := make(chan struct{})
	go func() { defer close(written); log.Run(ctx) }()
	d := openDoor(t, func(c *Config) { c.Audit = log; c.Metrics = prometheus.NewRegistry(); c.Metrics.MustRegister(log) })
	r := strings.Repeat("x", 7<<10)
	for i := range 3000 { // far more than the log's queue holds
		log.Record(audit.New(must(http.NewRequest("GET", "https://door/?continue="+r, nil)), audit.ResponseComplete, time.Now(), time.Now()))
		if i%1000 == 0 {
			assert.Equal(t, http.StatusOK, d.do(t, http.MethodGet, leasesPath, "").StatusCode)
		}
	}
	told := d.do(t, http.MethodGet, "/metrics", "").body
	assert.Regexp(t, `leasehold_audit_dropped_total [1-9]`, told)
	close(file.release)
	end()
	<-written
	lines := strings.Count(file.String(), "\n")
	assert.Greater(t, lines, 1000)
	assert.Less(t, lines, 3000)
}

func must(r *http.Request, err error) *http.Request {
	if err != nil {
		panic(err)
	}
	return r
}
