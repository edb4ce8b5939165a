package site

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/revocation"
)

// dueAt returns the start of the last third of a certificate's validity, which is before any warning about it.
func dueAt(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 3)
}

// RunClients renews the clients' certificates that are due, or with dryRun only lists them.
func (r *Renewal) RunClients(ctx context.Context, out io.Writer, dryRun bool) error {
	by, err := r.Place.Clients()
	if err := errors.Join(err, r.Place.Validate()); err != nil {
		return err
	}
	records, err := r.currentClients(by)
	if err != nil {
		return err
	}
	due := r.withoutRevoked(ctx, slices.DeleteFunc(records, func(record ca.Record) bool { return !r.isDue(record.Chain[0]) }))
	if len(due) == 0 {
		r.tellNext(out)
	}
	for _, record := range due {
		fmt.Fprintf(out, "%s: user %q, valid until %s\n", printable.Line(record.File), record.Name(), record.Chain[0].NotAfter.Format(time.DateOnly))
		if dryRun {
			continue
		}
		if err := r.renewClient(record, by); err != nil {
			return fmt.Errorf("nothing was changed: %s: %w", record.File, err)
		}
	}
	return nil
}

// withoutRevoked omits the certificates that a node has revoked: an outdated copy of the directory would give their users valid ones.
func (r *Renewal) withoutRevoked(ctx context.Context, records []ca.Record) []ca.Record {
	if len(records) == 0 || r.cluster == nil {
		return records
	}
	revoked, err := askRevocations(ctx, &r.Dir)
	if err != nil {
		r.note("warning: failed to ask every node for its revocations, so check that %s is current: %v", r.revokedPath(), err)
	}
	return slices.DeleteFunc(records, func(record ca.Record) bool {
		if record.Revoked(revoked) {
			r.note("warning: skipped %s, which the nodes have revoked; %s is outdated", record.File, r.revokedPath())
		}
		return record.Revoked(revoked)
	})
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
		fmt.Fprintln(out, "no certificate is due")
		return
	}
	fmt.Fprintln(out, "no certificate is due before", r.next.UTC().Format(time.RFC3339))
}

// currentClients returns the records of the users' certificates from a CA that are neither revoked nor replaced.
func (d *Dir) currentClients(by *ca.Authority) ([]ca.Record, error) {
	records, err := d.records()
	if err != nil {
		return nil, err
	}
	_, revoked, err := d.revocations()
	replaced := replacedIn(records)
	return slices.DeleteFunc(records, func(record ca.Record) bool {
		return record.Kind() != revocation.User || replaced[record.Fingerprint()] || record.Revoked(revoked) ||
			record.Chain[0].CheckSignatureFrom(by.Cert) != nil
	}), err
}

// replacedIn returns the fingerprints of the records that have a successor: a later one of that name, in the same file or its substitute.
func replacedIn(records []ca.Record) map[string]bool {
	later, replaced := map[[2]string]bool{}, map[string]bool{}
	for _, record := range slices.Backward(records) {
		own := [2]string{record.Name(), record.File}
		replaced[record.Fingerprint()] = later[own] || later[[2]string{record.Name(), substitute(record)}]
		later[own] = true
	}
	return replaced
}

// substitute returns the file for a re-created certificate whose own is taken, or is outside the working directory.
func substitute(record ca.Record) string {
	return record.Fingerprint()[:8] + "-" + filepath.Base(record.File)
}

// renewClient replaces only the certificate and key in a client's file, or re-creates a file that no longer has them.
func (r *Renewal) renewClient(record ca.Record, by *ca.Authority) error {
	next, now := *record.Chain[0], time.Now()
	if err := r.checkAuthority(by, &next); err != nil {
		return err
	}
	next.NotBefore, next.NotAfter = time.Time{}, now.Add(time.Duration(r.Place.Lifetime(&next, by.Cert.NotAfter, now))*ca.Day)
	cert, key, err := by.Reissue(&next)
	if err != nil {
		return err
	}
	holds := func(cert, key []byte) bool {
		pair, err := tls.X509KeyPair(cert, key)
		return err == nil && pair.Leaf.Equal(record.Chain[0])
	}
	path, pair := record.File, ca.KeyPairAt(strings.TrimSuffix(record.File, ".crt"))
	data, _ := r.Out.Read(path) // a file that cannot be read is re-created
	formerKey, _ := r.Out.Read(pair.Key)
	inPlace := holds(data, formerKey)
	if file, invalid := clientcmd.Load(data); inPlace {
		pair.AddTo(&r.Out, cert, key)
	} else if invalid == nil {
		for _, user := range file.AuthInfos {
			if holds(user.ClientCertificateData, user.ClientKeyData) {
				user.ClientCertificateData, user.ClientKeyData, inPlace = cert, key, true
			}
		}
		data, err = clientcmd.Write(*file)
	}
	if !inPlace {
		path, data, err = r.recreate(record, cert, key, by.PEM)
	}
	if strings.HasSuffix(path, ".crt") && record.Server == "" {
		r.note("copy %s and its key to the client", path)
		return err
	}
	r.Out.Put(path, data, 0o600)
	r.note("copy %s to its client", path)
	return err
}

// checkAuthority returns an error if a CA expires too soon to renew a certificate, and warns if the new one gets less validity.
func (r *Renewal) checkAuthority(by *ca.Authority, former *x509.Certificate) error {
	ends := by.Cert.NotAfter
	problem := fmt.Sprintf("the CA %s expires on %s; replace it with leasehold pki rotate", by.Files.Cert, ends.Format(time.DateOnly))
	if time.Until(ends) < ca.Day || r.isDue(former) && ends.Sub(former.NotAfter) < ca.Day {
		return errors.New(problem)
	}
	if time.Until(ends) < former.NotAfter.Sub(former.NotBefore) {
		r.note("warning: the new certificates have a shorter validity, because %s", problem)
	}
	return nil
}
