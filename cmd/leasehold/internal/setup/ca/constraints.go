package ca

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
)

// An authority, or one above it, may be limited to some names and usages. Signing ignores such limits and only clients apply them, so
// this file asks crypto/x509 what a client would say.

var ErrNameNotAllowed = errors.New("is not permitted to sign the name")

// verify checks a certificate up to the highest authority in the file, for each of its usages.
func (a *Authority) verify(leaf *x509.Certificate, now time.Time) error {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now}
	for _, c := range a.All {
		signed := func(by *x509.Certificate) bool {
			return string(by.RawSubjectPublicKeyInfo) != string(c.RawSubjectPublicKeyInfo) && c.CheckSignatureFrom(by) == nil
		}
		if slices.ContainsFunc(a.All, signed) {
			options.Intermediates.AddCert(c)
		} else {
			options.Roots.AddCert(c)
		}
	}
	usages := leaf.ExtKeyUsage
	if len(usages) == 0 {
		usages = []x509.ExtKeyUsage{x509.ExtKeyUsageAny}
	}
	for _, usage := range usages { // Verify is content with any one of a list
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := leaf.Verify(options); err != nil {
			return err
		}
	}
	return nil
}

// try verifies a certificate that is signed only for this purpose, and never leaves the process. An authority that is not valid yet
// is tried at its beginning.
func (a *Authority) try(template x509.Certificate, now time.Time) error {
	if now.Before(a.Cert.NotBefore) {
		now = a.Cert.NotBefore
	}
	template.Subject.CommonName, template.NotAfter = "trial", now.Add(time.Minute)
	der, err := Sign(template, make(ed25519.PublicKey, ed25519.PublicKeySize), a.Cert, a.key, now)
	if err != nil {
		return err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return err
	}
	return a.verify(leaf, now)
}

func (a *Authority) TryName(name string, now time.Time) error {
	if ip := net.ParseIP(name); ip != nil {
		return a.try(x509.Certificate{IPAddresses: []net.IP{ip}}, now)
	}
	return a.try(x509.Certificate{DNSNames: []string{name}}, now)
}

// explain returns the error for a certificate that verify rejected, with the usage or the name that is the cause.
func (a *Authority) explain(template x509.Certificate, rejected error, now time.Time) error {
	if a.try(x509.Certificate{}, now) == nil {
		for _, usage := range template.ExtKeyUsage {
			if a.try(x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{usage}}, now) != nil {
				return fmt.Errorf("%s is not permitted to sign for %s: the extended key usage of this CA or of a parent CA does not allow it", a.Files.Cert, usageNames[usage])
			}
		}
		for _, name := range certfile.AltNames(&template) {
			if err := a.TryName(name, now); err != nil {
				return fmt.Errorf("%s %w %q: %w", a.Files.Cert, ErrNameNotAllowed, name, err)
			}
		}
	}
	return fmt.Errorf("clients would reject certificates signed by %s: %w", a.Files.Cert, rejected)
}

var usageNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "servers (serverAuth)", x509.ExtKeyUsageClientAuth: "clients (clientAuth)"}

// LeaveOutLoopback removes the names that every server gets if this authority may not sign them, and returns them. A name that the user
// has given stays, so Issue refuses it.
func (a *Authority) LeaveOutLoopback(server *x509.Certificate, given []string, now time.Time) (leftOut []string) {
	if !slices.Equal(server.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}) {
		return nil
	}
	usual := ServerTemplate("")
	for _, name := range certfile.AltNames(&usual) {
		asked := slices.ContainsFunc(given, func(one string) bool { return one == name || net.ParseIP(one).String() == name })
		if !asked && a.TryName(name, now) != nil {
			leftOut = append(leftOut, name)
		}
	}
	server.DNSNames = slices.DeleteFunc(slices.Clone(server.DNSNames), func(name string) bool { return slices.Contains(leftOut, name) })
	server.IPAddresses = slices.DeleteFunc(slices.Clone(server.IPAddresses), func(ip net.IP) bool { return slices.Contains(leftOut, ip.String()) })
	return leftOut
}

func (a *Authority) TellLeftOut(out io.Writer, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(out, "omitted names from the certificate, because the CA %s is not permitted to sign them: %s\n", a.Files.Cert, strings.Join(names, ", "))
	}
}
