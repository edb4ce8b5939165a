package pemfile

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Certificate is one certificate of a PEM file.
type Certificate struct {
	*x509.Certificate
	Line int // of its BEGIN
}

// Certificates returns every certificate of a file, each once, and at least one. A block of another kind is an error, unless its kind
// ends in one of beside. The path only serves the error's advice.
func Certificates(path string, data []byte, beside ...string) ([]Certificate, error) {
	found, err := Blocks(path, data)
	if err != nil {
		return nil, err
	}
	var all []Certificate
	for _, one := range found {
		switch {
		case one.Type == "CERTIFICATE", one.Type == "X509 CERTIFICATE":
		case slices.ContainsFunc(beside, func(kind string) bool { return strings.HasSuffix(one.Type, kind) }):
			continue
		case one.Type == "TRUSTED CERTIFICATE":
			return nil, fmt.Errorf("line %d: contains a TRUSTED CERTIFICATE, whose trust settings would be ignored: convert it with `openssl x509`", one.Line)
		case one.Type == "PKCS7":
			return nil, fmt.Errorf("line %d: contains a PKCS7 bundle, as exported by Windows: convert it with `openssl pkcs7 -print_certs`", one.Line)
		default:
			return nil, fmt.Errorf("line %d: contains a %s: only certificates are allowed in this file", one.Line, one.Type)
		}
		parsed, err := x509.ParseCertificate(one.Bytes)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", one.Line, err)
		}
		if !slices.ContainsFunc(all, func(before Certificate) bool { return before.Equal(parsed) }) {
			all = append(all, Certificate{parsed, one.Line})
		}
	}
	if len(all) == 0 {
		return nil, errors.New("contains no certificate")
	}
	return all, nil
}

// Encode returns certificates as PEM and nothing else.
func Encode(all []Certificate) (text []byte) {
	for _, one := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: one.Raw})...)
	}
	return text
}
