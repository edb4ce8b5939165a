package serve

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/serve/internal/memory"
	"github.com/leasehold/leasehold/cmd/leasehold/trust"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
)

const (
	// rejectionKept is how long an entry lasts after its last rejection.
	rejectionKept = time.Minute
	// handshakeRejectionKept replaces it for a failed handshake on the etcd port: gRPC waits up to 144 s to reconnect (backoff.DefaultConfig).
	handshakeRejectionKept = 3 * time.Minute
	// rejectionsToReport is how many rejections tell a program that retries from a person's single command.
	rejectionsToReport = 3

	maxRejectedUsers  = 1024
	maxRejectedLeases = 16 // for each user
	maxCredentials    = 16384
)

// rejections knows which known clients get 401, 403 or 429 for Leases.
type rejections struct {
	logger   hclog.Logger
	logLimit *rate.Limiter
	active   atomic.Bool // users has entries; written under mu

	mu          sync.Mutex                       // guards what follows, and the entries
	users       map[string]map[string]*rejection // by user and Lease; no inner map is empty
	swept       time.Time
	credentials map[[sha256.Size]byte]string // the users of credentials that were valid
}

type rejection struct {
	admin.Rejection
	reported, logged bool
	// After a success, a 401 is hidden until the next one. That comes from another client of the same user, so no later success hides it.
	hidden, shared bool
}

func (r *rejection) kept() time.Duration {
	if r.EtcdPort && r.Code == http.StatusUnauthorized {
		return handshakeRejectionKept
	}
	return rejectionKept
}

func newRejections(logger hclog.Logger) *rejections {
	return &rejections{
		logger: logger, logLimit: rate.NewLimiter(rate.Every(10*time.Second), 10),
		users: make(map[string]map[string]*rejection), credentials: make(map[[sha256.Size]byte]string),
	}
}

// responded implements httpapi.Config.Responded.
func (t *rejections) responded(r httpapi.LeaseResponse) {
	if r.Code/100 == 2 {
		if t.active.Load() {
			t.served(r)
		}
		return
	}
	reads := r.Verb == "list" || r.Verb == "watch"
	switch {
	case strings.HasPrefix(r.Verb, "delete"):
		return
	case r.Code == http.StatusUnauthorized:
		r.User = cmp.Or(r.User, t.formerUser(r.Request))
	case r.Code == http.StatusForbidden && !reads: // a standby may try a watch that it does not need
	case r.Code == http.StatusTooManyRequests:
	default:
		return
	}
	if r.User != "" && r.User != auth.Anonymous {
		urgent := r.Verb == "update" || r.Verb == "watch" && r.Code == http.StatusTooManyRequests
		t.add(admin.Rejection{User: r.User, Lease: leaseOf(r.Namespace, r.Name), Verb: r.Verb, Code: r.Code}, urgent)
	}
}

// unlisted implements etcd.Config.Unlisted.
func (t *rejections) unlisted(name string) {
	t.add(admin.Rejection{User: name, Code: http.StatusForbidden, EtcdPort: true}, false)
}

// etcdHandshakeFailed records a client of the etcd port whose certificate one of cas has signed, but that is revoked or has expired.
func (t *rejections) etcdHandshakeFailed(err error, cas *x509.CertPool) {
	if revoked, ok := errors.AsType[*trust.RevokedError](err); ok {
		t.add(admin.Rejection{User: revoked.CommonName, Code: http.StatusUnauthorized, EtcdPort: true}, false)
	}
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && cas != nil {
		leaf := failed.UnverifiedCertificates[0]
		if !auth.Expired(leaf, err) {
			return
		}
		// crypto/x509 reports the expiry before it checks the signature.
		before := x509.VerifyOptions{Roots: cas, CurrentTime: leaf.NotAfter, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		before.Intermediates = x509.NewCertPool()
		for _, certificate := range failed.UnverifiedCertificates[1:] {
			before.Intermediates.AddCert(certificate)
		}
		if _, err := leaf.Verify(before); err == nil {
			t.add(admin.Rejection{User: leaf.Subject.CommonName, Code: http.StatusUnauthorized, EtcdPort: true}, false)
		}
	}
}

// add records a rejection. At a limit the entries that still count stay, or many Leases would displace each other before any is reported.
func (t *rejections) add(next admin.Rejection, urgent bool) {
	next.User, next.Last = clip(next.User), time.Now()
	t.mu.Lock()
	t.sweep(next.Last)
	leases := t.users[next.User]
	if leases == nil && len(t.users) < maxRejectedUsers {
		leases = make(map[string]*rejection)
		t.users[next.User] = leases
		t.active.Store(true)
	}
	entry := leases[next.Lease]
	if entry == nil && len(leases) >= maxRejectedLeases {
		maps.DeleteFunc(leases, func(_ string, other *rejection) bool { return other.hidden || urgent && !other.reported })
	}
	if entry == nil && leases != nil && len(leases) < maxRejectedLeases {
		entry = &rejection{}
		leases[next.Lease] = entry
	}
	log := false
	if entry != nil {
		if entry.Verb == "update" { // so that a read does not disprove it
			next.Verb = entry.Verb
		}
		next.Count, entry.shared, entry.hidden = entry.Count+1, entry.shared || entry.hidden, false
		entry.Rejection, entry.reported = next, entry.reported || urgent || next.Count >= rejectionsToReport
		log = entry.reported && !entry.logged && t.logLimit.Allow()
		entry.logged = entry.logged || log
	}
	t.mu.Unlock()
	switch {
	case log && next.EtcdPort:
		t.logger.Warn("rejecting a known client on the etcd port", "user", hclog.Quote(next.User), "code", next.Code)
	case log:
		t.logger.Warn("rejecting a known client", "user", hclog.Quote(next.User), "lease", hclog.Quote(next.Lease), "verb", next.Verb, "code", next.Code)
	}
}

// served removes the entries that a successful request disproves. A watch disproves none, because it is reported when it ends.
func (t *rejections) served(r httpapi.LeaseResponse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(time.Now())
	leases := t.users[r.User[:min(len(r.User), maxClientName)]]
	if leases == nil || r.Verb == "watch" {
		return
	}
	own, writes := leaseOf(r.Namespace, r.Name), r.Verb == "create" || r.Verb == "update" || r.Verb == "patch"
	for _, lease := range []string{own, leaseOf(r.Namespace, "")} { // a rejected create may have no name
		switch entry := leases[lease]; {
		case entry == nil, entry.Verb != r.Verb && !(writes && lease == own):
		case entry.Code == http.StatusUnauthorized:
			entry.hidden = !entry.shared
		default:
			delete(leases, lease)
		}
	}
	if len(leases) == 0 {
		delete(t.users, clip(r.User))
	}
	t.active.Store(len(t.users) > 0)
}

// sweep removes expired entries, at most once a second. The caller holds t.mu.
func (t *rejections) sweep(now time.Time) {
	if now.Sub(t.swept) < time.Second {
		return
	}
	maps.DeleteFunc(t.users, func(_ string, leases map[string]*rejection) bool {
		maps.DeleteFunc(leases, func(_ string, entry *rejection) bool { return now.Sub(entry.Last) >= entry.kept() })
		return len(leases) == 0
	})
	t.swept = now
	t.active.Store(len(t.users) > 0)
}

// report returns the entries for the status. Every user's first Lease comes before any user's second.
func (t *rejections) report() []admin.Rejection {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(time.Now())
	var all []admin.Rejection
	for _, leases := range t.users {
		for _, entry := range leases {
			if entry.reported && !entry.hidden {
				all = append(all, entry.Rejection)
			}
		}
	}
	admin.SortRejections(all)
	return slices.Clip(all[:min(len(all), admin.MaxRejections)])
}

// remember records the user of a request's credentials, so that the client is still known after they have become invalid.
func (t *rejections) remember(r *http.Request, user string) {
	digest, given := credentialsOf(r)
	if !given || user == auth.Anonymous {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.credentials[digest]; !known && len(t.credentials) >= maxCredentials {
		for other := range t.credentials { // a random one
			delete(t.credentials, other)
			break
		}
	}
	t.credentials[digest] = clip(user)
}

// formerUser returns the user that a request's credentials or its connection had while they were valid, or "".
func (t *rejections) formerUser(r *http.Request) string {
	digest, given := credentialsOf(r)
	if !given {
		return ""
	}
	t.mu.Lock()
	user := t.credentials[digest]
	t.mu.Unlock()
	if user == "" {
		if user = memory.UserOf(r); user != "" { // its token has changed since the connection's first request
			t.remember(r, user)
		}
	}
	return user
}

// credentialsOf returns a digest of a request's certificate and token, and whether it has either.
func credentialsOf(r *http.Request) (digest [sha256.Size]byte, given bool) {
	sent := []byte(r.Header.Get("Authorization"))
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		sent = append(append(sent, 0), r.TLS.PeerCertificates[0].Raw...) // a header has no zero byte
	}
	return sha256.Sum256(sent), len(sent) > 0
}

func leaseOf(namespace, name string) string {
	return clip(cmp.Or(namespace, "*")) + "/" + clip(cmp.Or(name, "*"))
}

// clip returns a bounded copy of a client's text.
func clip(text string) string { return strings.Clone(text[:min(len(text), maxClientName)]) }
