package setup

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// company has two roots, root and other. Below root are users, peers, next and middle, and below middle is deep.
type company struct {
	t           *testing.T
	dir         string
	certs, keys map[string][]byte
}

func newCompany(t *testing.T) *company {
	c := &company{t, t.TempDir(), map[string][]byte{}, map[string][]byte{}}
	for _, one := range []string{"root", "other", "users root", "peers root", "next root", "middle root", "deep middle"} {
		name, parent, _ := strings.Cut(one, " ")
		template := ca.RootTemplate(name, time.Now().Add(800*ca.Day))
		template.MaxPathLenZero = false
		by, err := tls.X509KeyPair(c.certs[parent], c.keys[parent])
		require.Equal(t, parent == "", err != nil)
		c.certs[name], c.keys[name], err = ca.SignNew(template, by.Leaf, by.PrivateKey, time.Now())
		require.NoError(t, err)
	}
	return c
}

// bundle returns the certificates of these names, and the key of the first.
func (c *company) bundle(names string) (certs, key []byte) {
	for name := range strings.FieldsSeq(names) {
		certs = append(certs, c.certs[name]...)
	}
	return certs, c.keys[strings.Fields(names)[0]]
}

func (c *company) path(name string) string { return filepath.Join(c.dir, name) }

// use puts two bundles where pki init puts the authorities.
func (c *company) use(users, peers string) {
	for base, names := range map[string]string{"ca": users, "peer-ca": peers} {
		certs, key := c.bundle(names)
		require.NoError(c.t, os.WriteFile(c.path(base+".crt"), certs, 0o600))
		require.NoError(c.t, os.WriteFile(c.path(base+".key"), key, 0o600))
	}
}

// store puts two bundles into the Secrets of the authorities.
func (c *company) store(s *secretServer, users, peers string) {
	for name, names := range map[string]string{"l-ca": users, "l-peer-ca": peers} {
		certs, key := c.bundle(names)
		secret := &corev1.Secret{Data: map[string][]byte{"tls.crt": certs, "tls.key": key}}
		secret.Name, secret.ResourceVersion = name, "1"
		s.secrets[name] = secret
	}
}

func (c *company) node(id string) []string {
	return []string{"pki", "node", "--dir", c.dir, "--id", id, "--name", "host1", "--force"}
}

func (c *company) holds(file string) string {
	data, err := os.ReadFile(c.path(file))
	require.NoError(c.t, err)
	return commonNames(data)
}

func commonNames(data []byte) string {
	var names []string
	for _, cert := range ca.CertificatesIn(data) {
		names = append(names, cert.Subject.CommonName)
	}
	return strings.Join(names, " ")
}

func TestIntermediatesOfOneRootStayApart(t *testing.T) {
	for _, one := range []struct{ users, peers, ca, peerCA string }{
		{"users root", "peers root", "users", "peers"},
		{"deep root middle", "peers root", "deep", "peers"},
		{"users root", "deep middle root", "users", "deep"},
		{"users root", "other", "users", "other"},
		{"next root users", "other peers root", "next users", "other peers"},
	} {
		c := newCompany(t)
		c.use(one.users, one.peers)
		assert.Contains(t, program.Messages(t, c.node("n1")...), `omits the parent CA "CN=root"`)
		assert.Equal(t, one.ca, c.holds("n1/ca.crt"))
		assert.Equal(t, one.peerCA, c.holds("n1/peer-ca.crt"))
		assert.Equal(t, one.users, c.holds("n1/server-ca.crt"))

		assert.Empty(t, program.Messages(t, "pki", "user", "--dir", c.dir, "--user", "n2"))
		server, peer, user := ca.KeyPairAt(c.path("n1/server")), ca.KeyPairAt(c.path("n1/peer")), ca.KeyPairAt(c.path("users/n2"))
		handshake(t, server, c.path("n1/server-ca.crt"), user, c.path("n1/ca.crt"), "host1")
		handshake(t, peer, c.path("n1/peer-ca.crt"), peer, c.path("n1/peer-ca.crt"), "n1")
		assert.Error(t, tryHandshake(t, peer, c.path("n1/peer-ca.crt"), user, c.path("n1/peer-ca.crt"), "n1"), "a user is no node")
		assert.Error(t, tryHandshake(t, server, c.path("n1/ca.crt"), peer, c.path("n1/ca.crt"), "host1"), "a node is no user")

		program.MustRun(t, "kubeconfig", "--dir", c.dir, "--user", "ann", "--server", "https://host1", "--out", c.path("config"))
		config, err := clientcmd.LoadFromFile(c.path("config"))
		require.NoError(t, err)
		assert.Equal(t, one.users, commonNames(config.Clusters[config.Contexts["cluster"].Cluster].CertificateAuthorityData))

		s := newSecretServer(t)
		c.store(s, one.users, one.peers)
		s.writes(t, "--user=ann")
		for name, want := range map[string]string{"l-server": one.ca, "n1-peer": one.peerCA, "l-user-ann": one.users} {
			assert.Equal(t, want, commonNames(s.secrets[name].Data["ca.crt"]), name)
		}
		assert.Empty(t, s.writes(t, "--user=ann"))
	}
}

func TestAuthoritiesThatCannotBeSeparatedAreRefused(t *testing.T) {
	for _, one := range []struct{ users, peers, cause string }{
		{"root", "peers", `"CN=root", which is a parent CA of "CN=peers"`},
		{"users root", "root", `"CN=root", which is a parent CA of "CN=users"`},
		{"deep middle", "root", `"CN=root", which is a parent CA of "CN=deep"`},
		{"users other", "peers other", `both contain the CA "CN=other"`},
		{"users root", "peers users root", `both contain the CA "CN=users"`},
	} {
		c := newCompany(t)
		c.use(one.users, one.peers)
		_, err := program.Run(t, c.node("n1")...)
		assert.ErrorContains(t, err, one.cause)
		assert.NoDirExists(t, c.path("n1"))
		_, err = program.Run(t, "pki", "user", "--dir", c.dir, "--user", "ann")
		assert.ErrorContains(t, err, one.cause)
		program.MustRun(t, "pki", "user", "--dir", c.dir, "--user", "ann", "--group", "system:masters")

		s := newSecretServer(t)
		c.store(s, one.users, one.peers)
		assert.ErrorContains(t, s.run(t), one.cause)
		assert.Empty(t, s.written)
	}
}

func TestTheAuthorityOfTheNodesSignsNoUser(t *testing.T) {
	c := newCompany(t)
	c.use("users root", "peers root")
	for _, command := range [][]string{{"pki", "user"}, {"kubeconfig", "--server", "https://host1"}} {
		_, err := program.Run(t, slices.Concat(command, []string{"--dir", c.dir, "--user", "n2", "--out", c.path("made"),
			"--ca-cert", c.path("peer-ca.crt"), "--ca-key", c.path("peer-ca.key")})...)
		assert.ErrorContains(t, err, "is also the peer CA")
	}
}

func TestSecretsWithOverlappingCAsAreNotRenewed(t *testing.T) {
	c, s := newCompany(t), newSecretServer(t)
	c.store(s, "users root", "peers root")
	s.writes(t)
	c.store(s, "users root", "root")
	require.Error(t, s.run(t), "this overlap would be new")
	s.secrets["n1-peer"].Data["ca.crt"] = c.certs["root"]
	assert.ErrorContains(t, s.run(t), "could impersonate each other", "the nodes already have this overlap")
}

func TestAMoveToAnotherIntermediateKeepsTheFormerOnce(t *testing.T) {
	c := newCompany(t)
	c.use("users root", "peers root")
	program.MustRun(t, c.node("n1")...)
	program.MustRun(t, c.node("n2")...)
	c.use("users root", "next root")
	assert.Contains(t, program.Messages(t, c.node("n1")...), `keeps the previous CA "CN=peers"`)
	assert.Equal(t, "next peers", c.holds("n1/peer-ca.crt"))
	program.MustRun(t, c.node("n1")...)
	assert.Equal(t, "next", c.holds("n1/peer-ca.crt"))

	c.use("next root", "other")
	program.MustRun(t, c.node("n2")...)
	assert.Equal(t, "other", c.holds("n2/peer-ca.crt"), "the file does not vouch for the former signer")
	c.use("users root", "next root")
	program.MustRun(t, c.node("n2")...)
	assert.Equal(t, "users", c.holds("n2/ca.crt"), "the former signer now has the other role")
}
