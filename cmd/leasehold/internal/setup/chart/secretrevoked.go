package chart

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
)

// readRevoked loads the list in a Secret, and warns of users who can get no valid certificate.
func (p *secretPlan) readRevoked(ctx context.Context, name string, clients family, out io.Writer) error {
	if name == "" {
		return nil
	}
	secret, err := p.store.read(ctx, name)
	if err != nil {
		return err
	}
	if !stored(secret) {
		return fmt.Errorf("secret %q does not exist", name)
	}
	if p.revoked, err = revocation.Parse(secret.Data[revocation.SecretKey]); err != nil {
		return fmt.Errorf("%s in secret %q: %w", revocation.SecretKey, name, err)
	}
	for _, one := range clients.leaves {
		if _, valid := p.issueTime(one); !valid {
			fmt.Fprintf(out, "warning: secret %s is unusable: its user is revoked in secret %s. A new certificate for that user would be rejected too\n", one.secret, name)
		}
	}
	return nil
}

// issueTime returns the time to pass to Issue, which backdates by an hour, so that the list does not revoke the new certificate. valid is
// false if the list revokes the user for more than the next hour.
func (p *secretPlan) issueTime(one leaf) (at time.Time, valid bool) {
	for _, entry := range p.revoked.Entries() {
		if one.ofNode || entry.Kind != revocation.User || entry.Name != one.template.Subject.CommonName {
			continue
		}
		if entry.Before.IsZero() || entry.Before.After(p.now.Add(time.Hour)) {
			return p.now, false
		}
		if at = entry.Before.Add(time.Hour + time.Second - 1).Truncate(time.Second); at.After(p.now) { // certificates have whole seconds
			return at, true
		}
	}
	return p.now, true
}

// revokes reports whether a certificate is revoked, and a new one would not be.
func (p *secretPlan) revokes(one leaf, cert *x509.Certificate) bool {
	if one.ofNode {
		return p.revoked.Covers(revocation.Entry{Name: revocation.Fingerprint(cert)})
	}
	_, valid := p.issueTime(one)
	return valid && p.revoked.CheckClient([]*x509.Certificate{cert}) != nil
}
