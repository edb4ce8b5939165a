package deliveries

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// The model learns of new certificates by reading the kubeconfigs after each command, and checks those files.

// kubeconfig is what matters of such a file.
type kubeconfig struct {
	addresses   []string // HOST:PORT of each server
	namespaces  []string // of each context
	pair        tls.Certificate
	fingerprint string
}

func (s *sequence) parse(path string) *kubeconfig {
	var file struct {
		Clusters []struct{ Cluster struct{ Server string } }
		Contexts []struct{ Context struct{ Namespace string } }
		Users    []struct{ User map[string]string }
	}
	data, err := os.ReadFile(path)
	require.NoError(s.t, err)
	require.NoError(s.t, yaml.Unmarshal(data, &file), path)
	require.Len(s.t, file.Users, 1, path)

	k := &kubeconfig{}
	for _, entry := range file.Clusters {
		k.addresses = append(k.addresses, strings.TrimPrefix(entry.Cluster.Server, "https://"))
	}
	for _, entry := range file.Contexts {
		k.namespaces = append(k.namespaces, cmp.Or(entry.Context.Namespace, "default"))
	}
	decode := func(key string) []byte {
		data, err := base64.StdEncoding.DecodeString(file.Users[0].User[key])
		require.NoError(s.t, err, path)
		return data
	}
	k.pair, err = tls.X509KeyPair(decode("client-certificate-data"), decode("client-key-data"))
	require.NoError(s.t, err, path)
	k.fingerprint = fmt.Sprintf("%x", sha256.Sum256(k.pair.Leaf.Raw))
	return k
}

var recreated = regexp.MustCompile(`the file (\S+) of user \S+ was missing, so it was re-created as ([^;\s]+)`)

// readFiles follows what a command has done to the kubeconfigs of its cluster.
func (s *sequence) readFiles(sh shell, r result) {
	c := sh.cluster
	for _, match := range recreated.FindAllStringSubmatch(r.output, -1) {
		former, next := filepath.Join(sh.dir, match[1]), filepath.Join(sh.dir, match[2])
		k := slices.IndexFunc(c.clients, func(cl *client) bool { return cl.path == former })
		if k < 0 {
			s.fail("%s was re-created, but is not the file of any client", former)
		}
		s.claimPath(c.clients[k], next)
	}
	for _, cl := range c.allClients() {
		if exists(cl.path) {
			s.readFile(c, cl, false)
		}
	}
	for _, path := range s.kubeconfigsIn(sh.dir) {
		fingerprint := s.parse(path).fingerprint
		if c.find(fingerprint) == nil && s.other(c).find(fingerprint) == nil {
			s.fail("%s has a new certificate, but is not the file of any client", path)
		}
	}
}

// claimPath makes a path that of a client's file. The operator copies files by name, so no other client may expect its
// file there. The model forgets one that has lost its access.
func (s *sequence) claimPath(cl *client, path string) {
	for _, c := range s.clusters {
		c.clients = slices.DeleteFunc(c.clients, func(other *client) bool {
			collides := other != cl && other.path == path
			if collides && len(valid(other.certificates)) > 0 {
				s.fail("%s is the file of a client of %s, but was written for another client", path, c.name)
			}
			return collides
		})
	}
	cl.path = path
}

// readFile checks a client's file, and records its certificate. granted means that the command has named the permissions.
func (s *sequence) readFile(c *cluster, cl *client, granted bool) {
	file := s.parse(cl.path)
	for _, namespace := range file.namespaces {
		if namespace != cl.namespace {
			s.fail("%s has the namespace %s, but its client uses %s", cl.path, namespace, cl.namespace)
		}
	}
	for _, address := range file.addresses {
		if !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.host.api == address }) {
			s.fail("%s names %s, which was never a node of %s", cl.path, address, c.name)
		}
	}
	if c.find(file.fingerprint) != nil {
		return
	}
	if !granted && len(cl.certificates) > 0 && cl.newest().revoked {
		s.fail("%v is revoked, but got a successor", cl.newest())
	}
	cert := &certificate{
		pair: file.pair, fingerprint: file.fingerprint,
		user: cl.user, path: cl.path, access: cl.access, command: s.commands,
	}
	cl.certificates = append(cl.certificates, cert)
	c.certificates = append(c.certificates, cert)
}

// checkCopies checks that each client with access can reach the cluster, with its copy and with the operator's file.
func (s *sequence) checkCopies(c *cluster) {
	for _, cl := range c.allClients() {
		if cl.newest().revoked {
			continue
		}
		if cl.copy != nil && !c.find(cl.copy.fingerprint).revoked && !c.isReachableWith(cl.copy) {
			s.fail("the client's copy of %s names no member of %v, only %v", cl.path, c.members(), cl.copy.addresses)
		}
		if exists(cl.path) && !c.isReachableWith(s.parse(cl.path)) {
			s.fail("%s names no member of %v", cl.path, c.members())
		}
	}
}

// isReachableWith reports whether a file names a member. A host also counts while its node is being replaced.
func (c *cluster) isReachableWith(file *kubeconfig) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		hasSuccessor := n.served && !slices.Contains(c.freeHosts(), n.host)
		return (n.member || hasSuccessor) && slices.Contains(file.addresses, n.host.api)
	})
}

func (s *sequence) kubeconfigsIn(dir string) []string {
	paths, err := filepath.Glob(filepath.Join(dir, "*.kubeconfig"))
	require.NoError(s.t, err)
	return paths
}

func (s *sequence) authority(c *cluster) *x509.CertPool {
	data, err := os.ReadFile(filepath.Join(c.pki(), "ca.crt"))
	require.NoError(s.t, err)
	pool := x509.NewCertPool()
	require.True(s.t, pool.AppendCertsFromPEM(data))
	return pool
}
