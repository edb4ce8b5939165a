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

// Certificates returns every certificate of a file, each once, and at least one. A block of another type is an error,
// unless its type ends in one of beside.
func Certificates(data []byte, beside ...string) ([]Certificate, error) {
	blocks, err := Blocks(data)
	if err != nil {
		return nil, err
	}
	var all []Certificate
	seen := map[string]bool{}
	for _, block := range blocks {
		if slices.ContainsFunc(beside, func(suffix string) bool { return strings.HasSuffix(block.Type, suffix) }) {
			continue
		}
		if block.Type != "CERTIFICATE" && block.Type != "X509 CERTIFICATE" {
			return nil, fmt.Errorf("line %d: contains a %.40s: only CERTIFICATE blocks are allowed in this file",
				block.Line, block.Type)
		}
		parsed, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", block.Line, err)
		}
		if !seen[string(parsed.Raw)] {
			all = append(all, Certificate{parsed, block.Line})
		}
		seen[string(parsed.Raw)] = true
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
