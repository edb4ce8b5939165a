package chart

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// usersAnnotation is on the Secret of the revocation list, so that one write changes both. It holds a userRecord in JSON.
const usersAnnotation = "leasehold/users"

// userRecord has the groups that each user's unrevoked certificates may have. They are nil for a user who was removed.
type userRecord map[string][]string

// chartUsers are the users of the release.
type chartUsers struct {
	store    *secretStore
	prefix   string              // of the names of their Secrets
	groups   map[string][]string // by user
	leftOver []string            // removed users whom the record may lack
	reissue  bool                // cert-manager issues the certificates
}

// recordIn updates the record in the Secret of the revocation list. It returns the entries that must be written with it.
func (u chartUsers) recordIn(ctx context.Context, list *corev1.Secret) ([]revocation.Entry, error) {
	record := userRecord{}
	if text, ok := list.Annotations[usersAnnotation]; ok {
		if err := json.Unmarshal([]byte(text), &record); err != nil {
			return nil, fmt.Errorf("annotation %s of secret %q: %w", usersAnnotation, list.Name, err)
		}
	}
	for user := range u.groups {
		_, cert, err := u.certificate(ctx, user)
		if err != nil {
			return nil, err
		}
		if cert != nil { // it may be from before the record
			record[user] = append(record[user], cert.Subject.Organization...)
		}
	}
	next, withdrawn := record.update(u.groups, u.leftOver)
	text, err := json.Marshal(next)
	if err != nil {
		return nil, err
	}
	metav1.SetMetaDataAnnotation(&list.ObjectMeta, usersAnnotation, string(text))

	// Certificates have whole seconds. The limit must follow all that exist, and precede all that are issued after this function returns.
	limit := time.Now().Truncate(time.Second).Add(time.Second)
	var entries []revocation.Entry
	for _, user := range withdrawn {
		entries = append(entries, revocation.Entry{Kind: revocation.User, Name: user, Before: limit})
		controllers.Pause(ctx, time.Until(limit))
	}
	return entries, ctx.Err()
}

// update returns the record for the current users, and the users whose certificates grant more than they may now have.
func (r userRecord) update(current map[string][]string, leftOver []string) (next userRecord, withdrawn []string) {
	next = userRecord{}
	for _, user := range leftOver {
		if _, recorded := r[user]; !recorded {
			next[user], withdrawn = nil, append(withdrawn, user)
		}
	}
	for user, had := range r {
		has, stays := current[user]
		leftGroup := slices.ContainsFunc(had, func(group string) bool { return !slices.Contains(has, group) })
		if leftGroup || !stays && had != nil {
			withdrawn = append(withdrawn, user)
		}
		next[user] = nil
	}
	for user, groups := range current {
		next[user] = append([]string{}, groups...)
	}
	slices.Sort(withdrawn)
	return next, withdrawn
}

// clearRevoked empties the Secrets whose certificates are revoked, unless a new one would be too. cert-manager knows nothing of the list,
// but fills an empty Secret.
func (u chartUsers) clearRevoked(ctx context.Context, list *revocation.List, out io.Writer) error {
	for _, user := range slices.Sorted(maps.Keys(u.groups)) {
		secret, cert, err := u.certificate(ctx, user)
		if err != nil {
			return err
		}
		barred := list.Covers(revocation.Entry{Kind: revocation.User, Name: user, Before: time.Now().Add(time.Hour)})
		if cert == nil || barred || list.CheckClient([]*x509.Certificate{cert}) == nil {
			continue
		}
		for list.Covers(revocation.Entry{Kind: revocation.User, Name: user, Before: time.Now().Truncate(time.Second).Add(1)}) && ctx.Err() == nil {
			controllers.Pause(ctx, time.Second) // the value revoked may have a time from a clock that is ahead
		}
		secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey] = []byte{}, []byte{}
		if err := u.store.update(ctx, secret); err != nil {
			return fmt.Errorf("failed to write secret %s: %w", secret.Name, err)
		}
		fmt.Fprintf(out, "secret/%s emptied, so that cert-manager replaces its revoked certificate\n", secret.Name)
	}
	return nil
}

// certificate returns a user's Secret, and its certificate or nil.
func (u chartUsers) certificate(ctx context.Context, user string) (*corev1.Secret, *x509.Certificate, error) {
	secret, err := u.store.read(ctx, u.prefix+user)
	if err != nil {
		return nil, nil, err
	}
	pair, _ := pairIn(secret) // an invalid pair is about to be replaced
	return secret, pair.Leaf, nil
}
