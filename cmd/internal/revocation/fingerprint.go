package revocation

import (
	"bytes"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"math/big"
	"strings"
)

// Fingerprint returns the SHA-256 digest of a certificate in lowercase hex, as in the audit log's credential ID.
func Fingerprint(cert *x509.Certificate) string { return digest(cert.Raw) }

// ParseFingerprint accepts a fingerprint as the audit log or openssl x509 -fingerprint -sha256 prints it.
func ParseFingerprint(text string) (fingerprint string, ok bool) {
	text = strings.ToLower(strings.TrimSpace(text))
	for _, prefix := range []string{"x509sha256=", "sha256 fingerprint=", "sha256:"} {
		text = strings.TrimPrefix(text, prefix)
	}
	sum, err := hex.DecodeString(strings.ReplaceAll(text, ":", ""))
	return hex.EncodeToString(sum), err == nil && len(sum) == sha256.Size
}

// envelope is the Certificate of RFC 5280, section 4.1. The CA signs only Signed.
type envelope struct {
	Signed, Algorithm asn1.RawValue
	Signature         asn1.BitString
}

// fingerprints returns those of all forms that a holder can give a certificate without the CA's key: if (r, s) is a valid ECDSA
// signature, so is (r, n-s). It returns false for an envelope with padding or further fields, which crypto/x509 accepts.
func fingerprints(cert *x509.Certificate) (all []string, ok bool) {
	var outer envelope
	if _, err := asn1.Unmarshal(cert.Raw, &outer); err != nil || !bytes.Equal(outer.with(cert.Signature), cert.Raw) {
		return nil, false
	}
	all = append(all, Fingerprint(cert))
	var signature struct{ R, S *big.Int }
	if _, err := asn1.Unmarshal(cert.Signature, &signature); err != nil {
		return all, true // not ECDSA
	}
	for _, curve := range []elliptic.Curve{elliptic.P224(), elliptic.P256(), elliptic.P384(), elliptic.P521()} { // the CA's is unknown
		twin := signature
		twin.S = new(big.Int).Sub(curve.Params().N, signature.S)
		encoded, _ := asn1.Marshal(twin) // integers can always be encoded
		all = append(all, digest(outer.with(encoded)))
	}
	return all, true
}

func (e envelope) with(signature []byte) []byte {
	e.Signature = asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}
	der, _ := asn1.Marshal(e) // the fields are already encoded
	return der
}

func digest(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}
