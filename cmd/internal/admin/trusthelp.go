package admin

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// ErrUntrusted means that a node answered with a certificate that the kubeconfig does not trust.
var ErrUntrusted = errors.New("the node's certificate is not trusted")

// explainTrust returns what is wrong with the certificate that a node showed, and the command that makes a right one. Other errors are
// returned as they are.
func explainTrust(err error) error {
	refused := new(tls.CertificateVerificationError)
	if !errors.As(err, &refused) || len(refused.UnverifiedCertificates) == 0 {
		return err
	}
	leaf := refused.UnverifiedCertificates[0]
	var (
		names     x509.HostnameError
		authority x509.UnknownAuthorityError
		invalid   x509.CertificateInvalidError
	)
	switch {
	case errors.As(refused.Err, &names):
		return fmt.Errorf("%w: it is valid for %s, not for %s. Use a valid name in the kubeconfig, or add the missing name to the certificate with `%s`",
			ErrUntrusted, printable.Line(strings.Join(certfile.Names(leaf), ", ")), printable.Line(names.Host), issueCommand(leaf, names.Host))
	case errors.As(refused.Err, &authority):
		return fmt.Errorf("%w: it is signed by %q, a CA that is not in the kubeconfig. Check that this is the right cluster. If so, run `leasehold kubeconfig --force` on the host with the CA's key",
			ErrUntrusted, leaf.Issuer.CommonName)
	case errors.As(refused.Err, &invalid) && invalid.Reason == x509.Expired && time.Now().After(leaf.NotAfter):
		return fmt.Errorf("%w: it expired at %s. Run `leasehold pki renew` and `leasehold config deliver`. To renew only this certificate, run `%s` and install the new certificate on the node",
			ErrUntrusted, leaf.NotAfter.UTC().Format(time.RFC3339), issueCommand(leaf))
	case errors.As(refused.Err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("%w: it is not valid until %s. Check the clocks of the node and of this host", ErrUntrusted, leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	return fmt.Errorf("%w: %w", ErrUntrusted, refused.Err)
}

// issueCommand returns the command that reissues a node's certificate, with the names that it has and more. The common name is the
// node's ID, as leasehold pki writes it.
func issueCommand(leaf *x509.Certificate, more ...string) string {
	command := "leasehold pki node --force --id " + printable.ShellWord(cmp.Or(leaf.Subject.CommonName, "ID"))
	for _, name := range slices.Concat(certfile.Names(leaf), more) {
		if !slices.Contains([]string{"localhost", "127.0.0.1", "::1", "no name at all"}, name) { // those are always among them
			command += " --name " + printable.ShellWord(name)
		}
	}
	return command
}
