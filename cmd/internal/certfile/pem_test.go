package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func inUTF16(text string) []byte {
	data := []byte{0xFF, 0xFE}
	for _, unit := range utf16.Encode([]rune(text)) {
		data = append(data, byte(unit), byte(unit>>8))
	}
	return data
}

func TestEveryCertificateOfABundleCounts(t *testing.T) {
	a, b, c := newAuthority(t), newAuthority(t), newAuthority(t)
	one, two, three := string(a.pem), string(b.pem), string(c.pem)
	for name, bundle := range map[string]string{
		"plain":                       one + two + three,
		"with a byte order mark":      "\ufeff" + one + two + three,
		"in UTF-16":                   string(inUTF16(one + two + three)),
		"with CRLF":                   strings.ReplaceAll(one+two+three, "\n", "\r\n"),
		"with CR":                     strings.ReplaceAll(one+two+three, "\n", "\r"),
		"with blanks behind":          strings.ReplaceAll(one+two+three, "\n", " \t\n"),
		"with blank lines":            strings.ReplaceAll(one+two+three, "\n", "\n\n"),
		"without the last line end":   strings.TrimSpace(one + two + three),
		"as s_client shows them":      "CONNECTED(00000003)\n---\nCertificate chain\n 0 s:CN = a\n   i:CN = b\n" + one + " 1 s:CN = b\n" + two + three + "---\nServer certificate\nsubject=CN = a\n",
		"with bag attributes":         "Bag Attributes\n    friendlyName: FRONT-END CA\n    localKeyID: 54 69\nsubject=/CN=a\n" + one + "Bag Attributes: <No Attributes>\n" + two + three,
		"with comments as curl's":     "##\n## Bundle of CA Root Certificates\n##\n\nA\n=\n" + one + "\nB\n=\n" + two + "# the last, see BEGIN CERTIFICATE below\n" + three,
		"with one commented out":      one + "# " + strings.ReplaceAll(strings.TrimSpace(string(newAuthority(t).pem)), "\n", "\n# ") + "\n" + two + three,
		"with prose about markers":    "Copy all from BEGIN CERTIFICATE to END CERTIFICATE.\n" + one + two + three,
		"with the same once more":     one + two + one + three + three,
		"under the older name":        strings.ReplaceAll(one, "CERTIFICATE", "X509 CERTIFICATE") + two + three,
		"with a mark before each one": "\ufeff" + one + "\ufeff" + two + "\ufeff" + three,
	} {
		got, err := parseAuthorities(File{Path: "ca.crt"}, []byte(bundle))
		if assert.NoError(t, err, name) && assert.Len(t, got.certificates, 3, name) {
			for i, want := range []*authority{a, b, c} {
				assert.True(t, got.certificates[i].Equal(want.certificate), name)
			}
			assert.Empty(t, got.warnings, name)
		}
	}
}

func TestABundleWithAnythingElseIsRefusedWithItsLine(t *testing.T) {
	a, b := newAuthority(t), newAuthority(t)
	one, two := string(a.pem), string(b.pem)
	_, key := a.issue(t, "n1", day)
	lines := strings.Count(one, "\n")
	second := fmt.Sprintf("line %d: invalid PEM block", lines+1)
	rename := func(to string) string { return strings.ReplaceAll(two, "CERTIFICATE", to) }
	for name, c := range map[string]struct{ bundle, says string }{
		"an end is missing":        {strings.Replace(one, "-----END CERTIFICATE-----", "", 1) + two, "line 1: invalid PEM block"},
		"a begin is missing":       {one + strings.Replace(two, "-----BEGIN CERTIFICATE-----", "", 1), "invalid PEM block"},
		"a dash is missing":        {one + strings.Replace(two, "-----BEGIN", "----BEGIN", 1), second},
		"no dashes":                {one + strings.ReplaceAll(two, "-----", ""), second},
		"long dashes":              {one + strings.ReplaceAll(two, "-----", "\u2014\u2013"), second},
		"a line is missing":        {one + two[:100] + two[165:], "certificate"},
		"a character is missing":   {one + two[:100] + two[101:], second},
		"a character too many":     {one + two[:100] + "*" + two[100:], second},
		"nothing in it":            {one + "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n", second},
		"another end":              {one + strings.Replace(two, "END CERTIFICATE", "END X509 CRL", 1), second},
		"indented":                 {one + "  " + strings.ReplaceAll(two, "\n", "\n  "), second},
		"on one line":              {one + strings.ReplaceAll(two, "\n", `\n`), second},
		"joined without a newline": {strings.TrimSpace(one) + two, "line 1: invalid PEM block"},
		"joined to a comment":      {one + "# ours" + two, "invalid PEM block"},
		"UTF-8 after UTF-16":       {string(inUTF16(one)) + two + strings.Repeat("\n", len(two)%2), "mixes UTF-16 and UTF-8"},
		"a key":                    {one + string(key), "contains a PRIVATE KEY: only CERTIFICATE blocks are allowed"},
		"limits of trust":          {one + rename("TRUSTED CERTIFICATE"), "contains a TRUSTED CERTIFICATE"},
		"a certificate in DER":     {string(a.certificate.Raw), "is not a PEM file"},
		"base64 of PEM":            {base64.StdEncoding.EncodeToString(a.pem), "contains no PEM"},
		"nothing":                  {"\n", "contains no PEM"},
	} {
		_, err := parseAuthorities(File{"client-ca-file", "ca.crt"}, []byte(c.bundle))
		assert.ErrorContains(t, err, "ca.crt (--client-ca-file): ", name)
		assert.ErrorContains(t, err, c.says, name)
		if strings.HasPrefix(c.bundle, one) && err != nil && !strings.Contains(err.Error(), "line ") {
			t.Errorf("%s: no line in %v, after %d good ones", name, err, lines)
		}
	}
}

func TestACertificateThatCanSignNothingIsToldAmongAuthorities(t *testing.T) {
	a := newAuthority(t)
	leaf, _ := a.issue(t, "alice", day)
	got, err := parseAuthorities(File{Path: "ca.crt"}, append(bytes.Clone(a.pem), leaf...))
	require.NoError(t, err)
	require.Len(t, got.warnings, 1)
	assert.Regexp(t, `^ca.crt: line \d+: CN=alice is not a CA`, got.warnings[0])

	block, _ := pem.Decode(leaf)
	parsed, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	assert.Error(t, a.certificate.CheckSignatureFrom(parsed), "as crypto/x509 has it")
	assert.False(t, signs(parsed))
	assert.True(t, signs(a.certificate))
}

func TestACertificateAndItsKeyMayShareAFile(t *testing.T) {
	a := newAuthority(t)
	cert, key := a.issue(t, "n1", day)
	_, other := a.issue(t, "n2", day)
	dir := t.TempDir()
	write := func(name string, parts ...[]byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, bytes.Join(parts, nil), 0o600))
		return path
	}
	parameters := []byte("-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n")
	for name, combined := range map[string]string{
		"certificate first": write("cert-first.pem", cert, a.pem, key),
		"key first":         write("key-first.pem", parameters, key, cert, a.pem),
		"with CRLF":         write("crlf.pem", bytes.ReplaceAll(append(bytes.Clone(key), cert...), []byte("\n"), []byte("\r\n")), a.pem),
		"with another key":  write("another.pem", other, cert, key, a.pem),
	} {
		pair, text, err := ReadPair(combined, combined)
		if assert.NoError(t, err, name) {
			assert.Len(t, pair.Certificate, 2, name)
			assert.Equal(t, string(cert)+string(a.pem), string(text), name)
		}
	}

	_, _, err := ReadPair(write("wrong-order.pem", a.pem, cert), write("n1.key", key))
	assert.ErrorContains(t, err, "which must come first")
	_, _, err = ReadPair(write("n1.crt", cert), write("n2.key", other))
	assert.ErrorContains(t, err, "does not match the key in")
	_, _, err = ReadPair(write("n1.crt", cert), write("no.key", cert))
	assert.ErrorContains(t, err, "no.key: contains no private key")
	_, _, err = ReadPair(write("n1.crt", cert), write("locked.key", bytes.ReplaceAll(key, []byte("PRIVATE"), []byte("ENCRYPTED PRIVATE"))))
	assert.ErrorContains(t, err, "line 1: the private key is encrypted")
}
