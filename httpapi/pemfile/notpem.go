package pemfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"regexp"
)

// notPEM says what a file without a PEM block holds instead, and which command converts it.
func notPEM(path string, data []byte, unreadable error) error {
	if !regexp.MustCompile(`^[\w./-]+$`).MatchString(path) { // a shell would interpret it
		path = "FILE"
	}
	convert := func(what, command string) error {
		return fmt.Errorf("contains %s, not PEM: convert it with `openssl %s -in %s -out %s.pem`", what, command, path, path)
	}
	var outer asn1.RawValue
	if _, err := asn1.Unmarshal(data, &outer); err == nil && outer.Tag == asn1.TagSequence && len(outer.Bytes) > 0 {
		switch inner := outer.Bytes; {
		case isCertificate(outer.FullBytes):
			return convert("a certificate in DER", "x509 -inform der")
		case isKey(outer.FullBytes):
			return convert("a private key in DER", "pkey -inform der")
		case bytes.HasPrefix(inner, []byte{asn1.TagInteger, 1, 3}):
			return convert("a PKCS#12 store", "pkcs12 -nodes")
		case inner[0] == asn1.TagOID:
			return convert("certificates as PKCS#7", "pkcs7 -inform der -print_certs")
		}
	}
	switch {
	case len(bytes.TrimSpace(data)) == 0:
		return errors.New("is empty: expected a PEM certificate or key")
	case bytes.HasPrefix(bytes.TrimSpace(data), []byte("LS0tLS1CRUdJTi")): // -----BEGIN
		return errors.New("contains base64-encoded PEM, as in a Secret manifest: decode it with `base64 -d`")
	case unreadable != nil:
		return fmt.Errorf("is not a PEM file: %w", unreadable)
	}
	return errors.New("contains no PEM certificate or key")
}

func isCertificate(der []byte) bool {
	_, err := x509.ParseCertificate(der)
	return err == nil
}

func isKey(der []byte) bool {
	_, pkcs8 := x509.ParsePKCS8PrivateKey(der)
	_, pkcs1 := x509.ParsePKCS1PrivateKey(der)
	_, sec1 := x509.ParseECPrivateKey(der)
	return pkcs8 == nil || pkcs1 == nil || sec1 == nil
}
