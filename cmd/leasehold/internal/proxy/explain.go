package proxy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

// silence is the reason for the condition dead after a timeout.
const silence = "timed out waiting for a response"

// explain returns the condition of a node after a failed request or connection, and the cause in an operator's words.
func explain(err error) (condition, string) {
	var (
		untrustedCertificate *tls.CertificateVerificationError
		otherName            x509.HostnameError
		otherAuthority       x509.UnknownAuthorityError
		unusable             x509.CertificateInvalidError
		noTLS                tls.RecordHeaderError
		noName               *net.DNSError
	)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return dead, silence
	case errors.As(err, &otherName):
		return untrusted, fmt.Sprintf("its certificate is valid for %s, not for %s", namesOf(otherName.Certificate), otherName.Host)
	case errors.As(err, &otherAuthority):
		return untrusted, "its certificate is not signed by a CA in --ca-file or --kubeconfig"
	case errors.As(err, &unusable) && unusable.Reason == x509.Expired:
		return untrusted, fmt.Sprintf("its certificate has expired or is not yet valid (valid from %s to %s)",
			unusable.Cert.NotBefore.UTC().Format(time.RFC3339), unusable.Cert.NotAfter.UTC().Format(time.RFC3339))
	case errors.As(err, &untrustedCertificate):
		return untrusted, err.Error()
	case errors.As(err, &noTLS), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return dead, "the port does not use TLS"
	case errors.As(err, &noName):
		return dead, fmt.Sprintf("failed to resolve its host name: %s", noName.Err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return closed, "connection refused: nothing is listening on the port"
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, io.EOF):
		return closed, "connection closed by the backend"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return dead, "no route to host"
	}
	return dead, err.Error()
}

func namesOf(cert *x509.Certificate) string {
	names := append([]string{}, cert.DNSNames...)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return "no host names"
	}
	return strings.Join(names, ", ")
}

// news decides when the condition of a node is logged: at first, at each change, and while the node is not ready also after one
// minute, two, four and so on, up to once an hour.
type news struct {
	told      bool
	condition condition
	again     time.Time
	pause     time.Duration
}

const (
	firstReminder = time.Minute
	lastReminder  = time.Hour
)

func (n *news) due(found condition, now time.Time) bool {
	switch {
	case !n.told || found != n.condition:
		n.pause = firstReminder
	case found == ready || now.Before(n.again):
		return false
	default:
		n.pause = min(2*n.pause, lastReminder)
	}
	n.told, n.condition, n.again = true, found, now.Add(n.pause)
	return true
}
