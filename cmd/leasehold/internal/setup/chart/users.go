package chart

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// usersAnnotation holds a groupsByUser in JSON. On the nodes' ConfigMap, it has the current users. On the Secret of the revocation list, it
// records the users of the Job's last run, so that one write changes both the list and that record.
const usersAnnotation = "leasehold/users"

type groupsByUser map[string][]string

func usersIn(object metav1.ObjectMeta) (users groupsByUser, err error) {
	if err := json.Unmarshal([]byte(object.Annotations[usersAnnotation]), &users); err != nil {
		return nil, fmt.Errorf("annotation %s of %q: %w", usersAnnotation, object.Name, err)
	}
	return users, nil
}

// chartUsers are the users of the release.
type chartUsers struct {
	store    *secretStore
	name     string // of the nodes' ConfigMap, and the prefix of the Secrets' names
	current  groupsByUser
	leftOver []string // removed users whom the record may lack
}

// load reads the current users. Arguments could be outdated, because the Job of a failed upgrade can still run after that of a later one.
func (u *chartUsers) load(ctx context.Context) (err error) {
	var nodes corev1.ConfigMap
	if err := u.store.api.do(ctx, http.MethodGet, u.store.path("configmaps/"+u.name), &nodes); err != nil {
		return err
	}
	u.current, err = usersIn(nodes.ObjectMeta)
	return err
}

// recordIn updates the record in the Secret of a revocation list. It returns the entries that must be written with it.
func (u *chartUsers) recordIn(ctx context.Context, secret *corev1.Secret, list *revocation.List) (entries []revocation.Entry, err error) {
	had := groupsByUser{}
	if metav1.HasAnnotation(secret.ObjectMeta, usersAnnotation) {
		if had, err = usersIn(secret.ObjectMeta); err != nil {
			return nil, err
		}
	}
	// A certificate may have been issued without the record.
	for _, user := range slices.AppendSeq(slices.Clone(u.leftOver), maps.Keys(u.current)) {
		_, cert, err := u.certificate(ctx, user)
		if err != nil {
			return nil, err
		}
		if cert != nil && !list.Covers(revocation.Entry{Kind: revocation.User, Name: user, Before: cert.NotBefore.Add(1)}) {
			had[user] = append(had[user], cert.Subject.Organization...)
		}
	}
	record, err := json.Marshal(u.current)
	if err != nil {
		return nil, err
	}
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, usersAnnotation, string(record))

	// Certificates have whole seconds. The limit must follow all that exist, and precede all that are issued after this function returns.
	limit := time.Now().Truncate(time.Second).Add(time.Second)
	for _, user := range withdrawn(had, u.current) {
		entries = append(entries, revocation.Entry{Kind: revocation.User, Name: user, Before: limit})
		controllers.Pause(ctx, time.Until(limit))
	}
	return entries, ctx.Err()
}

// withdrawn returns the users who were removed, or have left a group.
func withdrawn(had, current groupsByUser) (users []string) {
	for _, user := range slices.Sorted(maps.Keys(had)) {
		groups, stays := current[user]
		if !stays || slices.ContainsFunc(had[user], func(group string) bool { return !slices.Contains(groups, group) }) {
			users = append(users, user)
		}
	}
	return users
}

// clearRevoked empties the Secrets whose certificates are revoked, unless a new one would be too. cert-manager knows nothing of the list,
// but fills an empty Secret.
func (u *chartUsers) clearRevoked(ctx context.Context, list *revocation.List, out io.Writer) error {
	for _, user := range slices.Sorted(maps.Keys(u.current)) {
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
func (u *chartUsers) certificate(ctx context.Context, user string) (*corev1.Secret, *x509.Certificate, error) {
	secret, err := u.store.read(ctx, u.name+"-user-"+user)
	if err != nil {
		return nil, nil, err
	}
	pair, _ := pairIn(secret) // an invalid pair is about to be replaced
	return secret, pair.Leaf, nil
}
