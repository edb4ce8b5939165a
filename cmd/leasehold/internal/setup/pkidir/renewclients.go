package pkidir

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// dueAt returns the start of the last third of a certificate's validity, which is before any warning about it.
func dueAt(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 3)
}

// RunClients renews the clients' certificates that are due and updates the nodes in their files, or with dryRun only lists the former.
func (r *Renewal) RunClients(ctx context.Context, out io.Writer, dryRun bool) error {
	c, err := r.clientRenewal(ctx)
	if err := errors.Join(err, r.Place.Validate()); err != nil {
		return err
	}
	due := map[string]bool{}
	for _, record := range c.current() {
		if !r.isDue(record.Chain[0]) {
			continue
		}
		allowed := c.mayIssue(record)
		if !allowed && c.unconfirmed == nil {
			continue
		}
		if !allowed && !dryRun {
			return fmt.Errorf("nothing was changed, because %w\n"+
				"if the nodes' certificates have expired, run `leasehold pki renew` and deliver them first\n"+
				"to renew a client without the nodes, run `leasehold kubeconfig --force` or `leasehold pki user --force`, and specify its --lock or --group", c.unconfirmed)
		}
		due[record.Fingerprint()] = true
		fmt.Fprintf(out, "%s: user %q, valid until %s\n", printable.Line(record.File), record.Name(), record.Chain[0].NotAfter.Format(time.DateOnly))
	}
	if len(due) == 0 {
		r.tellNext(out)
	}
	if dryRun {
		return nil
	}
	c.replaces = func(record ca.Record) bool { return due[record.Fingerprint()] }
	c.recreates = c.replaces
	return c.run()
}

// clientRenewal returns an update that renews every certificate that it finds.
func (d *Dir) clientRenewal(ctx context.Context) (*clientUpdate, error) {
	by, err := d.Place.Clients()
	if err != nil {
		return nil, err
	}
	c, err := d.clientUpdate(ctx, by, ca.Encode(by.All[:1]))
	c.extends, c.replaces = true, func(ca.Record) bool { return true }
	return c, err
}

// isDue reports whether a certificate is due, and otherwise remembers when it will be.
func (r *Renewal) isDue(cert *x509.Certificate) bool {
	at := dueAt(cert)
	if time.Now().Before(at) && (r.next.IsZero() || at.Before(r.next)) {
		r.next = at
	}
	return !time.Now().Before(at)
}

func (r *Renewal) tellNext(out io.Writer) {
	if r.next.IsZero() {
		fmt.Fprintln(out, "no certificate is due for renewal")
		return
	}
	fmt.Fprintln(out, "no certificate is due for renewal before", r.next.UTC().Format(time.RFC3339))
}

// checkAuthority returns an error if a CA expires too soon to renew a certificate, and warns if the new one gets less validity.
func (d *Dir) checkAuthority(by *ca.Authority, former *x509.Certificate) error {
	ends := by.Cert.NotAfter
	problem := fmt.Sprintf("the CA %s expires on %s; replace it with `leasehold pki rotate`", by.Files.Cert, ends.Format(time.DateOnly))
	if time.Until(ends) < ca.Day || time.Now().After(dueAt(former)) && ends.Sub(former.NotAfter) < ca.Day {
		return errors.New(problem)
	}
	if time.Until(ends) < former.NotAfter.Sub(former.NotBefore) {
		d.note("warning: the new certificates have a shorter validity, because %s", problem)
	}
	return nil
}
