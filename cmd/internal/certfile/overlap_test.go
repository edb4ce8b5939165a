package certfile

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// below returns a new intermediate that a signs. If a is empty, it returns a root.
func (a *authority) below(t *testing.T, name string) *authority {
	text, key := a.sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(365 * day), IsCA: true, BasicConstraintsValid: true})
	block, _ := pem.Decode(text)
	certificate, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	return &authority{certificate, key, text}
}

// certify returns another certificate for the name and key of other.
func (a *authority) certify(t *testing.T, other *authority) []byte {
	template := *other.certificate
	template.SerialNumber, template.PublicKey = nil, nil
	der, err := x509.CreateCertificate(rand.Reader, &template, a.certificate, other.key.Public(), a.key)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// openRoles opens four files that have an authority of their own each, behind the certificates in more, by flag. The server's
// certificate has chain behind it.
func openRoles(t *testing.T, more map[string][]byte, chain []byte, named bool) (*Keeper, error) {
	d := openDesk(t)
	cert, key := d.ca.issue(t, "localhost", 100*day)
	d.write(t, "server.crt", slices.Concat(cert, chain))
	d.write(t, "server.key", key)
	file := func(flag string, own *authority) File {
		d.write(t, flag, slices.Concat(more[flag], own.pem))
		return File{flag, filepath.Join(d.dir, flag)}
	}
	config := d.settings()
	config.ClientCA, config.PeerCA = file("users", d.ca), file("peers", d.own)
	config.FrontProxyCA, config.EtcdClientCA = file("proxies", newAuthority(t)), file("etcd", newAuthority(t))
	config.EtcdCert, config.EtcdKey, config.FrontProxyNamed = config.Cert, config.Key, named
	return Open(config)
}

func TestEveryOverlapOfTwoRolesIsRejected(t *testing.T) {
	root, other := new(authority).below(t, "root"), new(authority).below(t, "other")
	left, right := root.below(t, "left"), root.below(t, "right")
	deep := left.below(t, "deep")
	roles := []string{"users", "peers", "proxies", "etcd"}
	for name, c := range map[string]struct {
		a, b, chain []byte
		cause       string // "" if they are apart
	}{
		"one authority":           {left.pem, left.pem, nil, `both contain the CA "CN=left"`},
		"one key":                 {left.pem, other.certify(t, left), nil, `both contain the CA "CN=left"`},
		"one root":                {slices.Concat(left.pem, root.pem), slices.Concat(root.pem, right.pem), nil, `both contain the CA "CN=root"`},
		"root and intermediate":   {root.pem, left.pem, nil, `"CN=root", which is a parent CA of "CN=left"`},
		"link in the own chain":   {root.pem, deep.pem, left.pem, `"CN=root", which is a parent CA of "CN=deep"`},
		"a root signed by a root": {root.pem, other.pem, root.certify(t, other), `"CN=root", which is a parent CA of "CN=other"`},
		"two intermediates":       {left.pem, right.pem, root.pem, ""},
		"cousins":                 {deep.pem, right.pem, slices.Concat(left.pem, root.pem), ""},
		"one name, two keys":      {new(authority).below(t, "root").pem, slices.Concat(left.pem, root.pem), nil, ""},
	} {
		for _, a := range roles {
			for _, b := range slices.DeleteFunc(slices.Clone(roles), func(b string) bool { return b == a }) {
				for _, named := range []bool{false, true} {
					pair, about := []string{a, b}, []any{"%s: %s and %s, named %v", name, a, b, named}
					_, err := openRoles(t, map[string][]byte{a: c.a, b: c.b}, c.chain, named)
					if c.cause == "" || named && slices.Contains(pair, "proxies") && !slices.Contains(pair, "peers") {
						assert.NoError(t, err, about...)
						continue
					}
					for _, want := range []string{c.cause, "--" + a, "--" + b} {
						assert.ErrorContains(t, err, want, about...)
					}
				}
			}
		}
	}
}

func TestAReloadCannotMakeUsersPeers(t *testing.T) {
	for _, changed := range []string{"ca.crt", "peer-ca.crt"} {
		d := openDesk(t)
		users, peers := d.Digests(), d.PeerDigest()
		d.write(t, changed, slices.Concat(d.own.pem, d.ca.pem))
		d.settle()
		assert.Equal(t, users, d.Digests(), changed)
		assert.Equal(t, peers, d.PeerDigest(), changed)
		require.Len(t, d.Unusable(), 1, changed)
		assert.Contains(t, d.Unusable()[0].Reason, "a user could authenticate as a node")
	}
}

func TestAuthoritiesThatSignedEachOtherAreLevel(t *testing.T) {
	old, next := new(authority).below(t, "old"), new(authority).below(t, "next")
	file, err := parseAuthorities(File{}, slices.Concat(next.pem, old.pem, old.certify(t, next), next.certify(t, old)))
	require.NoError(t, err)
	assert.Equal(t, file.certificates, NewHierarchy(file.certificates).Lowest(file.certificates))
}

func TestWarningsEscapeTheNamesInCertificates(t *testing.T) {
	d := openDesk(t)
	leaf, _ := d.own.sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "x\u009b2J"}})
	d.write(t, "peer-ca.crt", slices.Concat(d.own.pem, leaf))
	d.settle()
	assert.Contains(t, d.log.String(), `CN=x\u009b2J is not a CA`)
	assert.NotContains(t, d.log.String(), "\u009b")
}
