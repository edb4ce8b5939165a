package certfile

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/httpapi/pemfile"
)

// files names a certificate, its private key and its authorities, each with the flag that names the file.
type files struct{ cert, key, authorities File }

// chainIn returns the certificates of a file that may hold their private key too, as many tools write it.
func chainIn(file File, data []byte) ([]pemfile.Certificate, error) {
	chain, err := pemfile.Certificates(data, "PRIVATE KEY", "PARAMETERS")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return chain, nil
}

// ReadPair reads a certificate with its chain, and its private key. text is all certificates of the certificate's file, as PEM and
// nothing else.
func ReadPair(certPath, keyPath string) (pair *tls.Certificate, text []byte, err error) {
	certFile, keyFile := File{Path: certPath}, File{Path: keyPath}
	cert, err := smallfile.Read(certPath)
	if err != nil {
		return nil, nil, err
	}
	key, err := smallfile.Read(keyPath)
	if err != nil {
		return nil, nil, err
	}
	if pair, err = parsePair(certFile, keyFile, cert, key); err != nil {
		return nil, nil, err
	}
	all, err := chainIn(certFile, cert)
	return pair, pemfile.Encode(all), err
}

// parsePair parses the contents of the two files. Errors name the file and a remedy.
func parsePair(certFile, keyFile File, cert, key []byte) (*tls.Certificate, error) {
	chain, certFault := chainIn(certFile, cert)
	keys, keyFault := privateKeys(keyFile, key)
	if err := errors.Join(certFault, keyFault); err != nil {
		return nil, err
	}
	for i := range chain {
		for _, key := range keys {
			pair, err := tls.X509KeyPair(pemfile.Encode(chain[i:]), pem.EncodeToMemory(key.Block))
			switch {
			case err == nil && i == 0:
				return &pair, nil
			case err == nil:
				return nil, fmt.Errorf("%s: the key in %s belongs to the certificate in line %d, which must come first: move that certificate to the top of its file", certFile, keyFile, chain[i].Line)
			case !strings.Contains(err.Error(), "does not match"):
				// Any other error of the library is about the form of the key.
				return nil, fmt.Errorf("%s: line %d: not a usable private key for the certificate in %s: %w", keyFile, key.Line, certFile, err)
			}
		}
	}
	return nil, fmt.Errorf("the certificate in %s does not match the key in %s: replace both", certFile, keyFile)
}

// privateKeys returns every private key of a file, which may hold its certificate too.
func privateKeys(file File, data []byte) (keys []pemfile.Block, err error) {
	found, err := pemfile.Blocks(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for _, one := range found {
		if !strings.HasSuffix(one.Type, "PRIVATE KEY") {
			continue
		}
		if strings.HasPrefix(one.Type, "ENCRYPTED") || strings.Contains(one.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, fmt.Errorf("%s: line %d: the private key is encrypted: decrypt it with `openssl pkey`", file, one.Line)
		}
		keys = append(keys, one)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s: contains no private key", file)
	}
	return keys, nil
}

// certificates returns the chain that a pair sends, its own certificate first, nil without a pair.
func certificates(pair *tls.Certificate) []*x509.Certificate {
	if pair == nil {
		return nil
	}
	all := make([]*x509.Certificate, 0, len(pair.Certificate))
	for _, der := range pair.Certificate {
		if certificate, err := x509.ParseCertificate(der); err == nil { // they were parsed before
			all = append(all, certificate)
		}
	}
	return all
}

// checkTime returns an error if a certificate has expired or is not valid yet.
func checkTime(file File, certificate *x509.Certificate, now time.Time) error {
	switch {
	case now.After(certificate.NotAfter):
		return fmt.Errorf("%s: certificate expired at %s: issue a new one", file, certificate.NotAfter.UTC().Format(time.RFC3339))
	case now.Before(certificate.NotBefore):
		return fmt.Errorf("%s: certificate is not valid until %s: check the clock", file, certificate.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

// checkPeer returns an error if nodes with the same authorities would reject this certificate. It does not check the time, nor the
// name if id is "".
func checkPeer(id string, at files, pair *tls.Certificate, authorities *Authorities) error {
	chain := certificates(pair)
	leaf := chain[0]
	if id != "" && leaf.Subject.CommonName != id && !slices.Contains(leaf.DNSNames, id) {
		return fmt.Errorf("%s: is issued for %q, not for this node, %s, so the other nodes would reject it. Issue a certificate with the node ID as a DNS name",
			at.cert, slices.Compact(append([]string{leaf.Subject.CommonName}, leaf.DNSNames...)), id)
	}
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err := leaf.Verify(x509.VerifyOptions{
			Roots: authorities.pool, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage},
		})
		var invalid x509.CertificateInvalidError
		switch {
		case err == nil, errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
			return fmt.Errorf("%s: not valid for both server and client authentication: issue a certificate with the extended key usages serverAuth and clientAuth", at.cert)
		default:
			return fmt.Errorf("%s: not signed by a CA in %s: first add the certificate's CA to that file on all nodes, then use the certificate (%w)",
				at.cert, at.authorities, err)
		}
	}
	return nil
}
