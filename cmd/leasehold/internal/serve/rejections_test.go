package serve

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
)

func respond(table *rejectionTracker, user, verb, name string, code int) {
	table.recordResponse(httpapi.LeaseResponse{Request: new(http.Request), User: user, Verb: verb, Namespace: "ns", Name: name, Code: code})
}

func TestWhichRejectionsAreReported(t *testing.T) {
	// A step is a verb, a code and perhaps another Lease or user, or a pause.
	for script, reported := range map[string]bool{
		"update 403":                true,
		"update 401":                true,
		"update 429":                true,
		"watch 429":                 true,
		"get 403, get 403":          false,
		"get 403, get 403, get 403": true,
		"patch 403, 59s, patch 403, 59s, patch 403":                     true,
		"get 403, get 403, 60s, get 403":                                false,
		"get 403, get 403, get 403 other":                               false,
		"watch 403, watch 403, watch 403":                               false,
		"list 403, list 403, list 403":                                  false,
		"delete 403, delete 403, delete 403":                            false,
		"update 409, update 404, update 503":                            false,
		"update 403, 59s":                                               true,
		"update 403, 60s":                                               false,
		"update 403, get 200":                                           true,
		"update 403, update 409":                                        true,
		"update 403, update 200 other":                                  true,
		"update 403, update 200 lease bob":                              true,
		"update 403, patch 200":                                         false,
		"update 403, get 403, get 200":                                  true,
		"update 401, update 200":                                        false,
		"get 401, update 200, get 401, update 200, get 401, update 200": true,
		"watch 429, update 200, watch 200":                              true,
		"update 403 lease system:anonymous":                             false,
		"create 403, create 403, create 403, get 404":                   true,
		"create 403, create 403, create 403, create 201":                false,
	} {
		synctest.Test(t, func(t *testing.T) {
			table := newRejectionTracker(hclog.NewNullLogger())
			for step := range strings.SplitSeq(script, ", ") {
				if pause, err := time.ParseDuration(step); err == nil {
					time.Sleep(pause)
					continue
				}
				verb, code, name, user := "", 0, "lease", "alice"
				_, _ = fmt.Sscan(step, &verb, &code, &name, &user) // the last two are optional
				if verb == "watch" || verb == "list" || verb == "create" && code == 403 {
					name = ""
				}
				respond(table, user, verb, name, code)
			}
			assert.Equal(t, reported, len(table.report()) > 0, script)

			time.Sleep(rejectionTTL)
			respond(table, "carol", "update", "lease", 200)
			assert.False(t, table.hasEntries.Load(), "renewals take no lock once the entries have expired: %s", script)
		})
	}
}

func TestRejectionsAreBoundedAndOneUserCannotHideAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		table := newRejectionTracker(hclog.New(&hclog.LoggerOptions{Output: &log}))
		long := "a\n" + strings.Repeat("a", 1000)
		for range minRejectionsToReport {
			for i := range 5000 {
				respond(table, long, "patch", fmt.Sprint(i, long), 403)
			}
		}
		for i := range 100 {
			respond(table, "bob", "get", fmt.Sprint(i), 403)
		}
		respond(table, "bob", "update", "held", 403)
		all := table.report()
		require.Len(t, all, maxRejectedLeasesPerUser+1)
		assert.Len(t, all[0].User, maxClientNameBytes)
		assert.Len(t, all[0].Lease, len("ns/")+maxClientNameBytes)
		assert.Equal(t, admin.Rejection{User: "bob", Lease: "ns/held", Verb: "update", Code: 403, Count: 1, Last: time.Now()}, all[1])

		for i := range 2 * maxRememberedCredentials {
			respond(table, fmt.Sprint("user", i), "update", "lease", 403)
			table.rememberCredentials(&http.Request{Header: http.Header{"Authorization": {fmt.Sprint("Bearer ", i)}}}, "user")
		}
		assert.Len(t, table.users, maxRejectedUsers)
		assert.Len(t, table.credentials, maxRememberedCredentials)
		assert.Len(t, table.report(), admin.MaxRejections)
		assert.Equal(t, table.logLimit.Burst(), strings.Count(log.String(), "\n"))
	})
}

func TestHostsThatHaveNewCredentialsDoNotHideThoseThatDoNot(t *testing.T) {
	table := newRejectionTracker(hclog.NewNullLogger())
	for _, code := range []int{401, 200} {
		for i := range maxRejectedLeasesPerUser {
			respond(table, "hosts", "update", fmt.Sprint("renewed", i), code)
		}
	}
	require.Empty(t, table.report())
	for range minRejectionsToReport {
		respond(table, "hosts", "get", "standby", 401)
	}
	respond(table, "hosts", "update", "forgotten", 401)
	assert.Len(t, table.report(), 2)
}

func TestAFailedEtcdHandshakeStaysReportedAtTheLongestBackoffOfGRPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newRejectionTracker(hclog.NewNullLogger())
		longest := time.Duration(float64(backoff.DefaultConfig.MaxDelay) * (1 + backoff.DefaultConfig.Jitter))
		for range minRejectionsToReport {
			table.etcdHandshakeFailed(&certfile.RevokedError{CommonName: "apiserver"}, nil)
			time.Sleep(longest)
		}
		assert.Len(t, table.report(), 1)
		time.Sleep(handshakeRejectionTTL - longest)
		assert.Empty(t, table.report())
	})
}

func TestAnExpiredEtcdClientOfAnIntermediateCAIsReported(t *testing.T) {
	var chain []*x509.Certificate // the leaf first
	var signer ed25519.PrivateKey
	for _, name := range []string{"root", "intermediate", "apiserver"} {
		public, private, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, IsCA: name != "apiserver", BasicConstraintsValid: true,
			NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(time.Hour),
		}
		if !template.IsCA {
			template.NotAfter = time.Now().Add(-time.Hour)
		}
		parent := template
		if len(chain) == 0 {
			signer = private
		} else {
			parent = chain[0]
		}
		der, err := x509.CreateCertificate(rand.Reader, template, parent, public, signer)
		require.NoError(t, err)
		certificate, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		chain, signer = append([]*x509.Certificate{certificate}, chain...), private
	}
	roots := x509.NewCertPool()
	roots.AddCert(chain[2])
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots})

	table := newRejectionTracker(hclog.NewNullLogger())
	for range minRejectionsToReport {
		table.etcdHandshakeFailed(&tls.CertificateVerificationError{UnverifiedCertificates: chain[:2], Err: err}, roots)
	}
	require.Len(t, table.report(), 1)
	assert.Equal(t, "apiserver", table.report()[0].User)
}

func TestASuccessfulRenewalIsObservedWithoutAnAllocation(t *testing.T) {
	table, renewal := newRejectionTracker(hclog.NewNullLogger()), httpapi.LeaseResponse{User: "alice", Verb: "update", Namespace: "ns", Name: "a", Code: 200}
	assert.Zero(t, testing.AllocsPerRun(10, func() { table.recordResponse(renewal) }))
	respond(table, "bob", "update", "b", 403)
	assert.Zero(t, testing.AllocsPerRun(10, func() { table.recordResponse(renewal) }))
}

// Each request has a new connection.
func TestTheStatusHasRejectedClientsOnlyIfTheyAreKnown(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	read := func(name string) []byte {
		data, err := os.ReadFile(j.path(name))
		require.NoError(t, err)
		return data
	}
	j.newAuthority("old-ca")
	j.newAuthority("other-ca")
	j.ClientCAFile = j.write("client-cas", append(read("ca.crt"), read("old-ca.crt")...))
	j.TokenAuthFile, j.AnonymousAuth = j.write("tokens", []byte("0123456789abcdef,removed-token,1\n")), true
	j.RevocationFile = j.write("revoked", []byte(revocation.Header+"user revoked\nuser revoked-apiserver\n"))
	j.start()
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	const lease = "/apis/coordination.k8s.io/v1/namespaces/default/leases/a"
	send := func(client *tls.Config, token, method, path string) int {
		request, err := http.NewRequest(method, "https://"+j.address("listen")+path, nil)
		require.NoError(t, err)
		if token != "" {
			request.Header.Set("Authorization", "Bearer "+token)
		}
		response, err := (&http.Transport{TLSClientConfig: client, DisableKeepAlives: true}).RoundTrip(request)
		require.NoError(t, err)
		response.Body.Close()
		return response.StatusCode
	}
	expired := func(authority, name string) *tls.Config {
		_, err := program.Run(t, "pki", "user", "--dir", j.path(""), "--user", name)
		require.NoError(t, err)
		files := j.path("users/" + name)
		devtest.AgeCertificate(t, files, j.path(authority), 0)
		pair, err := tls.LoadX509KeyPair(files+".crt", files+".key")
		require.NoError(t, err)
		client := j.client("", "")
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		return client
	}
	nobody, removed := j.client("", ""), j.client("old-ca", "removed-ca")
	require.Equal(t, 200, send(removed, "", "GET", "/apis"))
	require.Equal(t, 200, send(nobody, "0123456789abcdef", "GET", "/apis"))
	j.write("client-cas", read("ca.crt"))
	j.write("tokens", []byte("# none\n"))
	require.Eventually(t, func() bool {
		return send(removed, "", "GET", "/apis") == 401 && send(nobody, "0123456789abcdef", "GET", "/apis") == 401
	}, time.Minute, 100*time.Millisecond)

	assert.Equal(t, 401, send(nobody, "0123456789abcdef", "PUT", lease))
	assert.Equal(t, 401, send(nobody, "unknown", "PUT", lease))
	assert.Equal(t, 403, send(nobody, "", "PUT", lease))
	for _, client := range []*tls.Config{removed, j.client("ca", "revoked"), expired("ca", "expired"), j.client("other-ca", "stranger"), expired("other-ca", "expired-stranger")} {
		assert.Equal(t, 401, send(client, "", "PUT", lease))
	}
	assert.Equal(t, 403, send(j.client("ca", "forbidden"), "", "PUT", lease))
	assert.Equal(t, 403, send(j.client("ca", "dry-run"), "", "PUT", lease+"?dryRun=All"))
	assert.Equal(t, 403, send(j.client("ca", "no-lease"), "", "PUT", "/api/v1/namespaces/default"))
	lapsed := []*tls.Config{expired("etcd-ca", "expired-apiserver"), expired("other-ca", "expired-etcd-stranger")}
	for range minRejectionsToReport {
		for _, client := range lapsed {
			assert.Equal(t, codes.Unavailable, j.callEtcd(client))
		}
		assert.Equal(t, codes.PermissionDenied, j.callEtcd(j.client("etcd-ca", "unlisted")))
		assert.Equal(t, codes.Unavailable, j.callEtcd(j.client("etcd-ca", "revoked-apiserver")))
		assert.Equal(t, codes.Unavailable, j.callEtcd(j.client("other-ca", "stranger")))
	}

	operator := j.client("ca", "admin", auth.Masters)
	assert.EventuallyWithT(t, func(c *assert.CollectT) {
		var status admin.NodeStatus
		_, body := j.get(operator, admin.StatusPath, "")
		require.NoError(c, json.Unmarshal([]byte(body), &status))
		var got []string
		for _, r := range status.Rejections {
			got = append(got, fmt.Sprint(r.User, " ", r.Code, " ", r.Lease, " ", r.EtcdPort))
		}
		assert.Equal(c, []string{
			"expired 401 default/a false", "expired-apiserver 401  true", "forbidden 403 default/a false", "removed-ca 401 default/a false", "removed-token 401 default/a false",
			"revoked 401 default/a false", "revoked-apiserver 401  true", "unlisted 403  true",
		}, got)
	}, 30*time.Second, 100*time.Millisecond)
}
