package serve

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/expiry"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/httpapi/auth"
)

const (
	expiryWarningInterval = 24 * time.Hour
	// clientRetention is how long a user is remembered after its last request. It is long enough for a job that runs weekly.
	clientRetention = 8 * 24 * time.Hour

	// maxTrackedUsers limits the number of users. The second half of this capacity is reserved for users whose certificate is expiring or has expired.
	maxTrackedUsers        = 16384
	maxExpiringCertsListed = 100
	maxClientNameBytes     = 256 // longer user names are truncated
)

// expiryAuthenticator is an Authenticator that records when the certificates of its users expire.
type expiryAuthenticator struct {
	*auth.Authenticator
	clients clientCertificates
}

// Authenticate implements httpapi.Authenticator. It records only certificates signed by a trusted CA, because anyone can forge the rest.
func (a *expiryAuthenticator) Authenticate(r *http.Request) (*auth.User, error) {
	user, err := a.Authenticator.Authenticate(r)
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		if leaf := r.TLS.PeerCertificates[0]; authenticatedByCertificate(user) || auth.Expired(leaf, err) {
			a.clients.observeRequest(leaf, r.RemoteAddr, time.Now())
		}
	}
	return user, err
}

func authenticatedByCertificate(user *auth.User) bool {
	if user == nil {
		return false
	}
	ids := user.Extra["authentication.kubernetes.io/credential-id"]
	return user.Forwarded || len(ids) == 1 && strings.HasPrefix(ids[0], "X509SHA256=")
}

// clientCertificates tracks the certificate that each user presented most recently, so a renewed certificate replaces the previous one.
type clientCertificates struct {
	logger hclog.Logger

	mu    sync.Mutex // guards users and what it points to
	users map[string]*clientRecord
}

type clientRecord struct {
	lastUse                       certificateUse
	loggedExpiring, loggedExpired time.Time   // when the warnings "expires soon" and "expired" were last logged
	issuers                       []issuerUse // the CAs that issued the user's certificates
}

// certificateUse describes a request that presented a client certificate. Members send it to each other as JSON.
type certificateUse struct {
	At       time.Time `json:"at"`
	Expires  time.Time `json:"expires"`
	Expiring bool      `json:"expiring"` // whether the certificate was expired or close to expiry at the time of the request
}

// observeRequest records a request's certificate, and warns if it expires soon or has expired. Each warning is logged once per user and day.
func (c *clientCertificates) observeRequest(leaf *x509.Certificate, from string, now time.Time) {
	name := leaf.Subject.CommonName
	name = printable.Line(strings.ToValidUTF8(name[:min(len(name), maxClientNameBytes)], "")) // sanitized, because the name is used as a metric label
	expired := now.After(leaf.NotAfter)
	use := certificateUse{now, leaf.NotAfter, expired || expiry.Soon(leaf, now)}
	if name == "" || !c.record(name, leaf, use) {
		return
	}
	fields := []any{"user", name, "expires", leaf.NotAfter.UTC().Format(time.RFC3339), "from", from}
	if expired {
		c.logger.Warn("rejected a client certificate that has expired: renew it with `leasehold pki renew --clients`", fields...)
		return
	}
	c.logger.Warn("client certificate expires soon: renew it with `leasehold pki renew --clients`", fields...)
}

// record stores use as the user's most recent request, and reports whether a warning about the certificate is due.
func (c *clientCertificates) record(name string, leaf *x509.Certificate, use certificateUse) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	client := c.users[name]
	if client == nil {
		if len(c.users) >= maxTrackedUsers || !use.Expiring && len(c.users) >= maxTrackedUsers/2 {
			return false
		}
		if c.users == nil {
			c.users = make(map[string]*clientRecord)
		}
		client = &clientRecord{}
		c.users[strings.Clone(name)] = client
	}
	client.lastUse = use
	if !use.At.After(use.Expires) {
		client.recordIssuer(leaf, use.At)
	}
	if !use.Expiring {
		return false
	}
	lastLogged := &client.loggedExpiring
	if use.At.After(use.Expires) {
		lastLogged = &client.loggedExpired
	}
	if use.At.Sub(*lastLogged) < expiryWarningInterval {
		return false
	}
	*lastLogged = use.At
	return true
}

// expiring lists the users whose most recently used certificate expires soon, earliest first. An expired certificate is listed only if it was used
// after it expired, because many short-lived ones are simply abandoned. As a side effect, users with no request in clientRetention are forgotten.
func (c *clientCertificates) expiring(now time.Time) []admin.ClientCertificate {
	var all []admin.ClientCertificate
	c.mu.Lock()
	for name, client := range c.users {
		switch last := client.lastUse; {
		case now.Sub(last.At) > clientRetention:
			delete(c.users, name)
		case last.Expiring && (!now.After(last.Expires) || last.At.After(last.Expires)):
			all = append(all, admin.ClientCertificate{User: name, Expires: last.Expires.UTC(), LastUsed: last.At.UTC()})
		}
	}
	c.mu.Unlock()
	slices.SortFunc(all, func(a, b admin.ClientCertificate) int {
		return cmp.Or(a.Expires.Compare(b.Expires), strings.Compare(a.User, b.User))
	})
	return all[:min(len(all), maxExpiringCertsListed)]
}

func (c *clientCertificates) run(ctx context.Context, node *cluster.Node) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.Next(peerQueryInterval):
			c.syncFromPeers(ctx, node.AskMembers)
		}
	}
}

// syncFromPeers asks the other members about each user whose certificate expires soon, because the user may already have presented
// a renewed certificate to one of them. A member that does not respond is left out.
func (c *clientCertificates) syncFromPeers(ctx context.Context, askMembers func(context.Context, string) map[string]cluster.Answer) {
	var names []string
	for _, listed := range c.expiring(time.Now()) {
		names = append(names, listed.User)
	}
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	encodedNames, _ := json.Marshal(names) // strings always encode
	responses := askMembers(ctx, queryClients+string(encodedNames))
	for _, response := range responses {
		var peerUses map[string]certificateUse
		if response.Err == nil && json.Unmarshal(response.Body, &peerUses) == nil {
			c.mergeNewerUses(peerUses)
		}
	}
}

func (c *clientCertificates) mergeNewerUses(uses map[string]certificateUse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, use := range uses {
		if client := c.users[name]; client != nil && use.At.After(client.lastUse.At) {
			client.lastUse = use
		}
	}
}

// encodeLastUses tells another member which certificate each user last presented here. It takes a JSON list of names, and returns a JSON map by name.
func (c *clientCertificates) encodeLastUses(encodedNames string) ([]byte, error) {
	var names []string
	if err := json.Unmarshal([]byte(encodedNames), &names); err != nil {
		return nil, err
	}
	uses := make(map[string]certificateUse)
	c.mu.Lock()
	for _, name := range names {
		if client := c.users[name]; client != nil {
			uses[name] = client.lastUse
		}
	}
	c.mu.Unlock()
	return json.Marshal(uses)
}
