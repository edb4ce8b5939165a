package serve

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi/auth"
)

const oneDay = 24 * time.Hour

// clientLeaf returns an unsigned certificate with that lifetime, of which so much is left.
func clientLeaf(user string, lifetime, left time.Duration) *x509.Certificate {
	end := time.Now().Add(left)
	return &x509.Certificate{Subject: pkix.Name{CommonName: user}, NotBefore: end.Add(-lifetime), NotAfter: end}
}

func loggedClients() (*clientCertificates, *strings.Builder) {
	log := new(strings.Builder)
	return &clientCertificates{logger: hclog.New(&hclog.LoggerOptions{Output: log, JSONFormat: true})}, log
}

func TestClientCertificateExpiresSoonInItsLastThirtyDaysOrQuarter(t *testing.T) {
	for _, c := range []struct {
		lifetime, left time.Duration
		warns          bool
	}{
		{365 * oneDay, 31 * oneDay, false}, {365 * oneDay, 29 * oneDay, true}, {365 * oneDay, -oneDay, true},
		{20 * oneDay, 6 * oneDay, false}, {20 * oneDay, 4 * oneDay, true}, {oneDay, time.Hour, false}, {oneDay, -time.Hour, true},
	} {
		clients, log := loggedClients()
		clients.observeRequest(clientLeaf("job\u009b", c.lifetime, c.left), "", time.Now())
		assert.Equal(t, c.warns, len(clients.expiring(time.Now())) == 1, c)
		assert.Equal(t, c.warns, log.Len() > 0, c)
		assert.NotContains(t, log.String(), "\u009b")
	}
}

func TestExpiringClientIsLoggedDailyAndListedUntilRenewed(t *testing.T) {
	clients, log := loggedClients()
	old, renewed := clientLeaf("job", 365*oneDay, 2*oneDay), clientLeaf("job", 365*oneDay, 365*oneDay)
	now := time.Now()
	for hour := range 48 {
		clients.observeRequest(renewed, "", now.Add(time.Duration(hour)*time.Hour)) // another host of the same user
		clients.observeRequest(old, "", now.Add(time.Duration(hour)*time.Hour))
	}
	assert.Equal(t, 2, strings.Count(log.String(), "expires soon"))
	assert.Len(t, clients.expiring(now.Add(47*time.Hour)), 1)
	expired := now.Add(2*oneDay + time.Second)
	assert.Empty(t, clients.expiring(expired), "nobody has tried it since")
	clients.observeRequest(old, "", expired)
	clients.observeRequest(old, "", expired)
	assert.Equal(t, 1, strings.Count(log.String(), "has expired"))
	assert.Len(t, clients.expiring(expired.Add(7*oneDay)), 1)
	clients.observeRequest(renewed, "", expired)
	assert.Empty(t, clients.expiring(expired))
}

func TestRenewalAtAnotherMemberClearsAnExpiringClient(t *testing.T) {
	clients, _ := loggedClients()
	who, err := loadAccessControl(Config{}, hclog.NewNullLogger())
	require.NoError(t, err)
	member := &statusReporter{access: who}
	members := func(ctx context.Context, question string) map[string]cluster.Answer {
		body, err := member.handlePeerQuery(ctx, question)
		return map[string]cluster.Answer{"n2": {Body: body, Err: err}, "older": {Err: cluster.ErrNotTold}}
	}
	now, renewed := time.Now(), clientLeaf("job", 365*oneDay, 365*oneDay)
	who.authenticator.clients.observeRequest(renewed, "", now.Add(-time.Minute))
	clients.observeRequest(clientLeaf("job", 365*oneDay, 2*oneDay), "", now)
	clients.syncFromPeers(t.Context(), members)
	assert.Len(t, clients.expiring(now), 1, "the old certificate was used last")
	who.authenticator.clients.observeRequest(renewed, "", now.Add(time.Second))
	clients.syncFromPeers(t.Context(), members)
	assert.Empty(t, clients.expiring(now))
}

func TestRecordOfClientsIsBounded(t *testing.T) {
	clients, now := &clientCertificates{logger: hclog.NewNullLogger()}, time.Now()
	for _, left := range []time.Duration{300 * oneDay, 20 * oneDay} {
		for i := range maxTrackedUsers {
			clients.observeRequest(clientLeaf(fmt.Sprint(left, i), 365*oneDay, left), "", now)
		}
	}
	assert.Len(t, clients.users, maxTrackedUsers)
	assert.Len(t, clients.expiring(now), maxExpiringCertsListed)
	assert.Empty(t, clients.expiring(now.Add(clientRetention+time.Second)))
	assert.Empty(t, clients.users)
}

func TestOnlyCertificatesOfATrustedCAAreReportedAsExpiring(t *testing.T) {
	sign := func(template, parent *x509.Certificate, key ed25519.PrivateKey) *x509.Certificate {
		der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), key)
		require.NoError(t, err)
		signed, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return signed
	}
	_, caKey, _ := ed25519.GenerateKey(nil)
	_, otherKey, _ := ed25519.GenerateKey(nil)
	ca := clientLeaf("ca", 3650*oneDay, 365*oneDay)
	ca.IsCA, ca.BasicConstraintsValid = true, true
	pool := x509.NewCertPool()
	pool.AddCert(sign(ca, ca, caKey))
	who, err := loadAccessControl(Config{}, hclog.NewNullLogger())
	require.NoError(t, err)
	who.authenticator.Authorities = func() *x509.CertPool { return pool }
	tokens, _, err := auth.ReadTokens([]byte("secret,alice,1\n"))
	require.NoError(t, err)
	who.authenticator.SetTokens(tokens)

	for _, c := range []struct {
		leaf  *x509.Certificate
		key   ed25519.PrivateKey
		token string
		valid bool
	}{
		{clientLeaf("soon", 365*oneDay, oneDay), caKey, "", true},
		{clientLeaf("expired", 365*oneDay, -oneDay), caKey, "", false},
		{clientLeaf("not yet valid", oneDay, 2*oneDay), caKey, "", false},
		{clientLeaf("foreign", 365*oneDay, oneDay), otherKey, "", false},
		{clientLeaf("foreign, with a token", 365*oneDay, oneDay), otherKey, "secret", true},
		{clientLeaf("foreign and expired", 365*oneDay, -oneDay), otherKey, "", false},
		{clientLeaf("foreign and never valid", -time.Hour, -oneDay), otherKey, "", false},
	} {
		r := httptest.NewRequest("GET", "/apis", nil)
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{sign(c.leaf, ca, c.key)}}
		r.Header.Set("Authorization", "Bearer "+c.token)
		_, err := who.authenticator.Authenticate(r)
		assert.Equal(t, c.valid, err == nil, c.leaf.Subject)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(who)
	families, err := registry.Gather()
	require.NoError(t, err)
	days := map[string]float64{}
	for _, family := range families {
		if family.GetName() == "leasehold_client_certificate_days_left" {
			for _, metric := range family.GetMetric() {
				days[metric.GetLabel()[0].GetValue()] = metric.GetGauge().GetValue()
			}
		}
	}
	assert.InDeltaMapValues(t, map[string]float64{"soon": 1, "expired": -1}, days, 0.1)
}
