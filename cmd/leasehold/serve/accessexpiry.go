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
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/expiry"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/httpapi/auth"
)

const (
	clientWarnEvery = 24 * time.Hour
	// clientKept is how long a user is remembered after its last request. It covers a weekly job.
	clientKept = 8 * 24 * time.Hour

	maxClients       = 16384 // half of them are reserved for users with expiring certificates
	maxClientsListed = 100
	maxClientName    = 256 // bytes
)

// expiryAuthenticator is an Authenticator that records when the certificates of its users expire.
type expiryAuthenticator struct {
	*auth.Authenticator
	clients clientCertificates
}

// Authenticate implements httpapi.Authenticator. It records only certificates that a trusted CA has signed, since anybody can send others.
func (a *expiryAuthenticator) Authenticate(r *http.Request) (*auth.User, error) {
	user, err := a.Authenticator.Authenticate(r)
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		if leaf := r.TLS.PeerCertificates[0]; provenByCertificate(user) || auth.Expired(leaf, err) {
			a.clients.use(leaf, r.RemoteAddr, time.Now())
		}
	}
	return user, err
}

func provenByCertificate(user *auth.User) bool {
	if user == nil {
		return false
	}
	ids := user.Extra["authentication.kubernetes.io/credential-id"]
	return user.Forwarded || len(ids) == 1 && strings.HasPrefix(ids[0], "X509SHA256=")
}

// clientCertificates knows which certificate each user has used last, so a renewed certificate replaces the previous one.
type clientCertificates struct {
	logger hclog.Logger

	mu    sync.Mutex // guards users and what it points to
	users map[string]*client
}

type client struct {
	last                          certificateUse
	loggedExpiring, loggedExpired time.Time
	issuers                       []issuerUse
}

// certificateUse is a request with a certificate. Members exchange it.
type certificateUse struct {
	At       time.Time `json:"at"`
	Expires  time.Time `json:"expires"`
	Expiring bool      `json:"expiring"` // at the time of the request
}

// use records a request. For each user it logs an expiring certificate, and an expired one, once per clientWarnEvery.
func (c *clientCertificates) use(leaf *x509.Certificate, from string, now time.Time) {
	name := leaf.Subject.CommonName
	name = printable.Line(strings.ToValidUTF8(name[:min(len(name), maxClientName)], "")) // it becomes a metric's label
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

// record stores a use, and reports whether to log it.
func (c *clientCertificates) record(name string, leaf *x509.Certificate, use certificateUse) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.users[name]
	if known == nil {
		if len(c.users) >= maxClients || !use.Expiring && len(c.users) >= maxClients/2 {
			return false
		}
		if c.users == nil {
			c.users = make(map[string]*client)
		}
		known = &client{}
		c.users[strings.Clone(name)] = known
	}
	known.last = use
	if !use.At.After(use.Expires) {
		known.noteIssuer(leaf, use.At)
	}
	if !use.Expiring {
		return false
	}
	logged := &known.loggedExpiring
	if use.At.After(use.Expires) {
		logged = &known.loggedExpired
	}
	if use.At.Sub(*logged) < clientWarnEvery {
		return false
	}
	*logged = use.At
	return true
}

// expiring returns the users whose last certificate was expiring, the earliest expiry first, and forgets idle users. An expired
// certificate counts only if its client has tried it since: short-lived ones are often left to expire.
func (c *clientCertificates) expiring(now time.Time) []admin.ClientCertificate {
	var all []admin.ClientCertificate
	c.mu.Lock()
	for name, known := range c.users {
		switch last := known.last; {
		case now.Sub(last.At) > clientKept:
			delete(c.users, name)
		case last.Expiring && (!now.After(last.Expires) || last.At.After(last.Expires)):
			all = append(all, admin.ClientCertificate{User: name, Expires: last.Expires.UTC(), LastUsed: last.At.UTC()})
		}
	}
	c.mu.Unlock()
	slices.SortFunc(all, func(a, b admin.ClientCertificate) int {
		return cmp.Or(a.Expires.Compare(b.Expires), strings.Compare(a.User, b.User))
	})
	return all[:min(len(all), maxClientsListed)]
}

// run asks the other members about the users of expiring until ctx ends, because a renewed certificate may never reach this node.
func (c *clientCertificates) run(ctx context.Context, node *cluster.Node) {
	ticker := time.NewTicker(agreementEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			c.ask(ctx, node.AskMembers)
		}
	}
}

// ask adopts the later uses that other members know. Members of older versions respond with an error.
func (c *clientCertificates) ask(ctx context.Context, members func(context.Context, string) map[string]cluster.Answer) {
	var names []string
	for _, listed := range c.expiring(time.Now()) {
		names = append(names, listed.User)
	}
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, agreementTimeout)
	defer cancel()
	question, _ := json.Marshal(names) // strings always encode
	answers := members(ctx, askClients+string(question))
	for _, answer := range answers {
		var theirs map[string]certificateUse
		if answer.Err == nil && json.Unmarshal(answer.Body, &theirs) == nil {
			c.adopt(theirs)
		}
	}
}

func (c *clientCertificates) adopt(uses map[string]certificateUse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, use := range uses {
		if known := c.users[name]; known != nil && use.At.After(known.last.At) {
			known.last = use
		}
	}
}

// answer returns the last use of each user in a JSON list of names.
func (c *clientCertificates) answer(list string) ([]byte, error) {
	var names []string
	if err := json.Unmarshal([]byte(list), &names); err != nil {
		return nil, err
	}
	uses := make(map[string]certificateUse)
	c.mu.Lock()
	for _, name := range names {
		if known := c.users[name]; known != nil {
			uses[name] = known.last
		}
	}
	c.mu.Unlock()
	return json.Marshal(uses)
}
