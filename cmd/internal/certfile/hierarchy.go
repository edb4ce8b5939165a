package certfile

import (
	"crypto/x509"
	"fmt"
	"slices"
)

// Hierarchy knows which key has signed which, as far as a set of certificates shows it. An authority is its key: a certificate that
// was issued again, or by a second root, is the same authority.
type Hierarchy struct {
	signers map[publicKey][]publicKey
}

// NewHierarchy links the certificates, which may be in any order. Validity and constraints do not count.
func NewHierarchy(certificates ...[]*x509.Certificate) Hierarchy {
	all := slices.Concat(certificates...)
	bySubject := make(map[string][]*x509.Certificate)
	for _, c := range all {
		bySubject[string(c.RawSubject)] = append(bySubject[string(c.RawSubject)], c)
	}
	h := Hierarchy{signers: make(map[publicKey][]publicKey)}
	for _, c := range all {
		if c.CheckSignatureFrom(c) == nil {
			continue // a root
		}
		named := bySubject[string(c.RawIssuer)]
		if i := slices.IndexFunc(named, func(by *x509.Certificate) bool { return c.CheckSignatureFrom(by) == nil }); i >= 0 {
			h.signers[keyOf(c)] = append(h.signers[keyOf(c)], keyOf(named[i]))
		}
	}
	return h
}

// Overlap says in words why one of two files of authorities accepts what an authority of the other signs, "" if they are apart.
func (h Hierarchy) Overlap(nameA string, a []*x509.Certificate, nameB string, b []*x509.Certificate) string {
	inA := byKey(a)
	for _, c := range b {
		if inA[keyOf(c)] != nil {
			return fmt.Sprintf("%s and %s both contain the CA %q", nameA, nameB, c.Subject)
		}
	}
	const above = "%s contains the CA %q, which is a parent CA of %q in %s"
	if upper, lower := h.over(a, b); upper != nil {
		return fmt.Sprintf(above, nameA, upper.Subject, lower.Subject, nameB)
	}
	if upper, lower := h.over(b, a); upper != nil {
		return fmt.Sprintf(above, nameB, upper.Subject, lower.Subject, nameA)
	}
	return ""
}

// Covers reports whether one of the authorities is above a certificate.
func (h Hierarchy) Covers(authorities []*x509.Certificate, c *x509.Certificate) bool {
	upper, _ := h.over(authorities, []*x509.Certificate{c})
	return upper != nil
}

// Lowest returns the first of the authorities, and those that are above no other.
func (h Hierarchy) Lowest(authorities []*x509.Certificate) []*x509.Certificate {
	higher := make(map[publicKey]bool)
	for _, c := range authorities {
		for _, key := range h.above(keyOf(c)) {
			if !slices.Contains(h.above(key), keyOf(c)) { // two that have signed each other are level
				higher[key] = true
			}
		}
	}
	delete(higher, keyOf(authorities[0]))
	return slices.DeleteFunc(slices.Clone(authorities), func(c *x509.Certificate) bool { return higher[keyOf(c)] })
}

// over returns one of uppers and one of lowers that it is above, or nil twice.
func (h Hierarchy) over(uppers, lowers []*x509.Certificate) (upper, lower *x509.Certificate) {
	trusted := byKey(uppers)
	for _, lower := range lowers {
		for _, key := range h.above(keyOf(lower)) {
			if upper := trusted[key]; upper != nil {
				return upper, lower
			}
		}
	}
	return nil, nil
}

// above returns the keys that have signed a key, directly or through others, the nearest first.
func (h Hierarchy) above(key publicKey) []publicKey {
	found, seen := []publicKey{key}, map[publicKey]bool{key: true}
	for i := 0; i < len(found); i++ {
		for _, signer := range h.signers[found[i]] {
			if !seen[signer] {
				found, seen[signer] = append(found, signer), true
			}
		}
	}
	return found[1:]
}

type publicKey string

func keyOf(c *x509.Certificate) publicKey { return publicKey(c.RawSubjectPublicKeyInfo) }

func byKey(all []*x509.Certificate) map[publicKey]*x509.Certificate {
	found := make(map[publicKey]*x509.Certificate)
	for _, c := range all {
		found[keyOf(c)] = c
	}
	return found
}
