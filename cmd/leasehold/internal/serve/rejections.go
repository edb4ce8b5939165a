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

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/memory"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
)

const (
	// rejectionTTL is how long the rejectionTracker remembers a rejected user and Lease after the last rejected request.
	rejectionTTL = time.Minute
	// handshakeRejectionTTL replaces rejectionTTL for TLS failures on the etcd port. It is longer because gRPC clients back off for up to 144 s.
	handshakeRejectionTTL = 3 * time.Minute
	// minRejectionsToReport is the number of rejections after which a user is logged and shown in the status. It filters out one-off commands.
	minRejectionsToReport = 3

	maxRejectedUsers         = 1024
	maxRejectedLeasesPerUser = 16
	maxRememberedCredentials = 16384
)

// rejectionTracker records Lease requests that get 401, 403 or 429, for the log and "leasehold status". It ignores clients that it cannot identify.
type rejectionTracker struct {
	logger     hclog.Logger
	logLimit   *rate.Limiter
	hasEntries atomic.Bool // whether users is non-empty; written under mu, read without it

	mu          sync.Mutex                       // guards the fields below and every rejection in users
	users       map[string]map[string]*rejection // keyed by user, then by Lease; a user without entries is deleted
	lastSweep   time.Time
	credentials map[[sha256.Size]byte]string // maps the digest of credentials that were once valid to their user, to attribute later 401s
}

// rejection counts the rejected requests of one user for one Lease.
type rejection struct {
	admin.Rejection
	showInStatus  bool // set after minRejectionsToReport rejections, or at the first rejected update or throttled watch
	warningLogged bool // the warning about this entry has been logged
	// recovered is set when a request succeeds after a 401. It hides the entry from the status.
	//
	// If another 401 follows, the user evidently has two clients, one of them with invalid credentials. multipleClients is then set, and successful
	// requests no longer hide the entry.
	recovered, multipleClients bool
}

func (r *rejection) ttl() time.Duration {
	if r.EtcdPort && r.Code == http.StatusUnauthorized {
		return handshakeRejectionTTL
	}
	return rejectionTTL
}

func newRejectionTracker(logger hclog.Logger) *rejectionTracker {
	return &rejectionTracker{
		logger: logger, logLimit: rate.NewLimiter(rate.Every(10*time.Second), 10),
		users: make(map[string]map[string]*rejection), credentials: make(map[[sha256.Size]byte]string),
	}
}

// recordResponse records a rejected Lease request, or clears earlier rejections after a successful one. It implements httpapi.Config.Responded.
func (t *rejectionTracker) recordResponse(r httpapi.LeaseResponse) {
	if r.Code/100 == 2 {
		if t.hasEntries.Load() {
			t.recordSuccess(r)
		}
		return
	}
	isListOrWatch := r.Verb == "list" || r.Verb == "watch"
	switch {
	case strings.HasPrefix(r.Verb, "delete"):
		return
	case r.Code == http.StatusUnauthorized:
		r.User = cmp.Or(r.User, t.lastKnownUser(r.Request))
	// Record a 403, but not for a list or watch: a client that may not list or watch falls back to polling, and still works.
	case r.Code == http.StatusForbidden && !isListOrWatch:
	case r.Code == http.StatusTooManyRequests:
	default:
		return
	}
	if r.User != "" && r.User != auth.Anonymous {
		reportNow := r.Verb == "update" || r.Verb == "watch" && r.Code == http.StatusTooManyRequests
		t.add(admin.Rejection{User: r.User, Lease: leaseKey(r.Namespace, r.Name), Verb: r.Verb, Code: r.Code}, reportNow)
	}
}

// etcdClientNotAllowed records the rejection of a certificate whose common name is not in --etcd-client-names. It implements etcd.Config.Unlisted.
func (t *rejectionTracker) etcdClientNotAllowed(name string) {
	t.add(admin.Rejection{User: name, Code: http.StatusForbidden, EtcdPort: true}, false)
}

// etcdHandshakeFailed records a client of the etcd port whose certificate is signed by a CA in cas, but is revoked or has expired.
func (t *rejectionTracker) etcdHandshakeFailed(err error, cas *x509.CertPool) {
	if revoked, ok := errors.AsType[*certfile.RevokedError](err); ok {
		t.add(admin.Rejection{User: revoked.CommonName, Code: http.StatusUnauthorized, EtcdPort: true}, false)
	}
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && cas != nil {
		leaf := failed.UnverifiedCertificates[0]
		if !auth.Expired(leaf, err) {
			return
		}
		// crypto/x509 reports expiry before it checks the signature, so verify again at a time when the certificate was valid.
		beforeExpiry := x509.VerifyOptions{Roots: cas, CurrentTime: leaf.NotAfter, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		beforeExpiry.Intermediates = x509.NewCertPool()
		for _, certificate := range failed.UnverifiedCertificates[1:] {
			beforeExpiry.Intermediates.AddCert(certificate)
		}
		if _, err := leaf.Verify(beforeExpiry); err == nil {
			t.add(admin.Rejection{User: leaf.Subject.CommonName, Code: http.StatusUnauthorized, EtcdPort: true}, false)
		}
	}
}

// add records a rejection. If reportNow is set, it is reported without waiting for minRejectionsToReport.
//
// If the user has too many entries, add evicts those whose requests succeed again. Entries that are not reported yet are evicted only to make room for
// a reportNow rejection. Otherwise a stream of new rejections could evict every entry before it is reported.
func (t *rejectionTracker) add(next admin.Rejection, reportNow bool) {
	next.User, next.Last = truncateName(next.User), time.Now()
	t.mu.Lock()
	t.sweep(next.Last)
	leases := t.users[next.User]
	if leases == nil && len(t.users) < maxRejectedUsers {
		leases = make(map[string]*rejection)
		t.users[next.User] = leases
		t.hasEntries.Store(true)
	}
	entry := leases[next.Lease]
	if entry == nil && len(leases) >= maxRejectedLeasesPerUser {
		maps.DeleteFunc(leases, func(_ string, other *rejection) bool { return other.recovered || reportNow && !other.showInStatus })
	}
	if entry == nil && leases != nil && len(leases) < maxRejectedLeasesPerUser {
		entry = &rejection{}
		leases[next.Lease] = entry
	}
	shouldLog := false
	if entry != nil {
		if entry.Verb == "update" { // remember that an update was rejected, so that a later successful read does not clear the entry
			next.Verb = entry.Verb
		}
		next.Count, entry.multipleClients, entry.recovered = entry.Count+1, entry.multipleClients || entry.recovered, false
		entry.Rejection, entry.showInStatus = next, entry.showInStatus || reportNow || next.Count >= minRejectionsToReport
		shouldLog = entry.showInStatus && !entry.warningLogged && t.logLimit.Allow()
		entry.warningLogged = entry.warningLogged || shouldLog
	}
	t.mu.Unlock()
	switch {
	case shouldLog && next.EtcdPort:
		t.logger.Warn("rejecting a known client on the etcd port", "user", hclog.Quote(next.User), "code", next.Code)
	case shouldLog:
		t.logger.Warn("rejecting a known client", "user", hclog.Quote(next.User), "lease", hclog.Quote(next.Lease), "verb", next.Verb, "code", next.Code)
	}
}

// recordSuccess clears the user's earlier rejections for the same Lease, now that a request has succeeded. It ignores watches: a watch is
// recorded only when it closes, and its user may have lost access since it was opened.
func (t *rejectionTracker) recordSuccess(r httpapi.LeaseResponse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(time.Now())
	leases := t.users[r.User[:min(len(r.User), maxClientNameBytes)]]
	if leases == nil || r.Verb == "watch" {
		return
	}
	requested, isWrite := leaseKey(r.Namespace, r.Name), r.Verb == "create" || r.Verb == "update" || r.Verb == "patch"
	for _, lease := range []string{requested, leaseKey(r.Namespace, "")} { // also check the entry without a name, which a rejected create may have left
		switch entry := leases[lease]; {
		case entry == nil, entry.Verb != r.Verb && !(isWrite && lease == requested):
		case entry.Code == http.StatusUnauthorized:
			entry.recovered = !entry.multipleClients
		default:
			delete(leases, lease)
		}
	}
	if len(leases) == 0 {
		delete(t.users, truncateName(r.User))
	}
	t.hasEntries.Store(len(t.users) > 0)
}

// sweep removes expired entries, at most once a second. The caller must hold t.mu.
func (t *rejectionTracker) sweep(now time.Time) {
	if now.Sub(t.lastSweep) < time.Second {
		return
	}
	maps.DeleteFunc(t.users, func(_ string, leases map[string]*rejection) bool {
		maps.DeleteFunc(leases, func(_ string, entry *rejection) bool { return now.Sub(entry.Last) >= entry.ttl() })
		return len(leases) == 0
	})
	t.lastSweep = now
	t.hasEntries.Store(len(t.users) > 0)
}

// report returns the rejections to show in the node status. One Lease of each user comes first, so that a truncated list still shows most users.
func (t *rejectionTracker) report() []admin.Rejection {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(time.Now())
	var all []admin.Rejection
	for _, leases := range t.users {
		for _, entry := range leases {
			if entry.showInStatus && !entry.recovered {
				all = append(all, entry.Rejection)
			}
		}
	}
	admin.SortRejections(all)
	return slices.Clip(all[:min(len(all), admin.MaxRejections)])
}

// rememberCredentials maps a request's credentials to their user, so that a 401 can be attributed after the credentials become invalid.
func (t *rejectionTracker) rememberCredentials(r *http.Request, user string) {
	digest, present := credentialsDigest(r)
	if !present || user == auth.Anonymous {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.credentials[digest]; !known && len(t.credentials) >= maxRememberedCredentials {
		for other := range t.credentials { // evict an arbitrary entry
			delete(t.credentials, other)
			break
		}
	}
	t.credentials[digest] = truncateName(user)
}

// lastKnownUser returns the user that the request's credentials, or else its connection, last authenticated as. It returns "" if unknown.
func (t *rejectionTracker) lastKnownUser(r *http.Request) string {
	digest, present := credentialsDigest(r)
	if !present {
		return ""
	}
	t.mu.Lock()
	user := t.credentials[digest]
	t.mu.Unlock()
	if user == "" {
		if user = memory.UserOf(r); user != "" { // the token was probably rotated, so use this connection's last authenticated user
			t.rememberCredentials(r, user)
		}
	}
	return user
}

// credentialsDigest returns a digest of a request's client certificate and Authorization header, and whether either is present.
func credentialsDigest(r *http.Request) (digest [sha256.Size]byte, present bool) {
	credentials := []byte(r.Header.Get("Authorization"))
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		credentials = append(append(credentials, 0), r.TLS.PeerCertificates[0].Raw...) // 0 is a safe separator: a header cannot contain it
	}
	return sha256.Sum256(credentials), len(credentials) > 0
}

func leaseKey(namespace, name string) string {
	return truncateName(cmp.Or(namespace, "*")) + "/" + truncateName(cmp.Or(name, "*"))
}

// truncateName copies at most maxClientNameBytes bytes of a client-supplied string, so that the original is not kept in memory.
func truncateName(text string) string {
	return strings.Clone(text[:min(len(text), maxClientNameBytes)])
}
