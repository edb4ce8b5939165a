package revocation

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var noon = time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)

func selfSigned(t *testing.T, curve elliptic.Curve, name string) []*x509.Certificate {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{"n1"}, NotBefore: noon, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	chain, err := x509.ParseCertificates(der)
	require.NoError(t, err)
	return chain
}

func parse(t *testing.T, text string) *List {
	list, err := Parse([]byte(text))
	require.NoError(t, err, text)
	return list
}

func TestEachKindOfLineRevokesOnlyWhatItNames(t *testing.T) {
	const name = `Ann "A" #1`
	chain := selfSigned(t, elliptic.P256(), name)
	own := Fingerprint(chain[0])
	colons := strings.ToUpper(strings.Join(regexp.MustCompile("..").FindAllString(own, -1), ":"))
	before, after := Entry{User, name, noon}.String(), Entry{User, name, noon.Add(time.Second)}.String()
	for text, want := range map[string][2]bool{ // as a client, as a peer
		Header:                                {},
		strings.Repeat("0", 64):               {},
		own:                                   {true, true},
		"\ufeff#\rX509SHA256=" + own + " # x": {true, true},
		"sha256 Fingerprint=" + colons:        {true, true},
		fmt.Sprintf("user %q # x\r\n", name):  {true, false},
		before:                                {},
		after + "\n" + before:                 {true, false},
		before + "\n" + after:                 {true, false},
		"user n1":                             {},
		"node n1":                             {false, true},
	} {
		list := parse(t, text)
		assert.Equal(t, want, [2]bool{list.CheckClient(chain) != nil, list.CheckPeer(chain) != nil}, text)
	}
	assert.ErrorIs(t, parse(t, own).CheckClient(append(selfSigned(t, elliptic.P256(), "leaf"), chain...)), ErrRevoked, "an intermediate CA")
}

func TestInvalidListIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		" \n":                      "empty",
		"#\nabcd":                  "line 2: expected",
		"-----BEGIN X509 CRL-----": "CRLs are not supported",
		"user Ann Lee":             "double quotes",
		"user ann#lost":            "expected",
		"user 'ann'":               "expected",
		`user "\q"`:                "escape",
	} {
		_, err := Parse([]byte(text))
		assert.ErrorContains(t, err, want, text)
	}
}

func TestAnotherEncodingOfARevokedCertificateIsRevoked(t *testing.T) {
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
		cert := selfSigned(t, curve, "ann")[0]
		var outer envelope
		_, err := asn1.Unmarshal(cert.Raw, &outer)
		require.NoError(t, err)
		var signature struct{ R, S *big.Int }
		_, err = asn1.Unmarshal(cert.Signature, &signature)
		require.NoError(t, err)
		signature.S.Sub(curve.Params().N, signature.S)
		twin, err := asn1.Marshal(signature)
		require.NoError(t, err)
		longer, err := asn1.Marshal([]any{outer.Signed, outer.Algorithm, outer.Signature, 1})
		require.NoError(t, err)

		for _, der := range [][]byte{outer.with(twin), longer} {
			other, err := x509.ParseCertificates(der)
			require.NoError(t, err)
			require.NoError(t, other[0].CheckSignatureFrom(cert))
			require.NotEqual(t, Fingerprint(cert), Fingerprint(other[0]))
			assert.ErrorIs(t, parse(t, Fingerprint(cert)).CheckClient(other), ErrRevoked)
		}
	}
}
