package serve

import (
	"bytes"
	"crypto/x509"
	"net/http"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

const (
	maxIssuers      = 4 // CAs tracked per user
	maxUsersListed  = 1000
	maxSubjectBytes = 2048 // if a certificate's subject is longer, its groups are not stored
)

// issuerUse records when one user presented certificates issued by one CA.
type issuerUse struct {
	rawIssuer []byte
	issuer    string
	user      admin.User
}

// recordIssuer records that the user presented an unexpired certificate from leaf's CA. Above maxIssuers, the least recently used CA is dropped.
func (c *clientRecord) recordIssuer(leaf *x509.Certificate, now time.Time) {
	i := slices.IndexFunc(c.issuers, func(u issuerUse) bool { return bytes.Equal(u.rawIssuer, leaf.RawIssuer) })
	if i < 0 {
		slices.SortFunc(c.issuers, func(a, b issuerUse) int { return b.user.LastUsed.Compare(a.user.LastUsed) })
		i = min(len(c.issuers), maxIssuers-1)
		c.issuers = append(c.issuers[:i], issuerUse{bytes.Clone(leaf.RawIssuer), leaf.Issuer.String(), admin.User{FirstUsed: now}})
	}
	user := &c.issuers[i].user
	user.Name, user.Groups = subjectOf(leaf)
	user.LastUsed = now
}

func subjectOf(leaf *x509.Certificate) (name string, groups []string) {
	if len(leaf.RawSubject) > maxSubjectBytes {
		return truncateName(leaf.Subject.CommonName), nil
	}
	return leaf.Subject.CommonName, leaf.Subject.Organization
}

// usersOf lists the recent users of certificates from the CA whose subject is issuer. connected holds the client certificates of open connections.
func (c *clientCertificates) usersOf(issuer string, connected []*x509.Certificate, now time.Time) admin.UserList {
	users := make(map[string]admin.User)
	c.mu.Lock()
	list := admin.UserList{Time: now, Users: []admin.User{}, Incomplete: len(c.users) >= maxTrackedUsers/2}
	for _, client := range c.users {
		for _, u := range client.issuers {
			if u.issuer == issuer && now.Sub(u.user.LastUsed) <= clientRetention {
				users[u.user.Name] = u.user
			}
		}
	}
	c.mu.Unlock()
	for _, leaf := range connected {
		if leaf.Issuer.String() == issuer {
			name, groups := subjectOf(leaf)
			users[name] = admin.User{Name: name, Groups: groups, FirstUsed: users[name].FirstUsed, LastUsed: users[name].LastUsed, Connected: true}
		}
	}
	for _, user := range users {
		list.Users = append(list.Users, user)
	}
	lastSeen := func(u admin.User) time.Time {
		if u.Connected {
			return now.Add(time.Hour)
		}
		return u.LastUsed
	}
	slices.SortFunc(list.Users, func(a, b admin.User) int { return lastSeen(b).Compare(lastSeen(a)) })
	if len(list.Users) > maxUsersListed {
		list.Users, list.Incomplete = list.Users[:maxUsersListed], true
	}
	return list
}

func (s *statusReporter) handleUsers(r *http.Request) (any, error) {
	issuer := r.URL.Query().Get("issuer")
	if issuer == "" {
		return nil, apierrors.NewBadRequest("specify the subject of a CA, as in ?issuer=CN=leasehold-ca")
	}
	list := s.access.authenticator.clients.usersOf(issuer, s.clients.Certificates(), time.Now())
	for _, entry := range s.certificates.RevocationFile().List.Entries() {
		list.Revoked = append(list.Revoked, entry.String())
	}
	return list, nil
}
