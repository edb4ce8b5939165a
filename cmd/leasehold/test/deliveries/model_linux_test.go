package deliveries

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"slices"
)

// cluster is what the operator has asked for, and what has become of it. All paths are relative to the sequence's root.
type cluster struct {
	name  string // also the working directory, which has pki and the kubeconfigs
	hosts []*host
	nodes []*node // all that init has ever added, in order
	undos []undo  // of the changes since the last successful delivery, the latest last

	admin        *client
	clients      []*client      // without admin
	certificates []*certificate // all that were ever issued, in order

	saved *savedCopy // nil before the first successful delivery
}

// host is an address and a home directory.
type host struct {
	address     string
	api         string  // ADDRESS:PORT. The hosts share a network stack, so each has its own ports
	unreachable bool    // ssh fails
	crashed     []*node // were running when the host went down, and start when it returns
	peers       []*node // the members at that time
}

type node struct {
	id     string
	host   *host
	wanted bool // the operator has not removed it
	member bool // as last observed
	served bool // it is or was a member
}

// undo is a command that init has printed, with its effect.
type undo struct {
	shell         shell
	args          []string
	remove, keeps []*node
}

// client is one kubeconfig, and the machine that uses it.
type client struct {
	user, namespace string
	path            string // of the operator's file, which is missing after a move
	access          access // of its next certificate
	certificates    []*certificate
	copy            *kubeconfig // what the machine has, nil before it gets the file
}

type certificate struct {
	pair        tls.Certificate
	fingerprint string
	user, path  string
	access      access
	command     int  // the number of the command that has issued it
	revoked     bool // in the pki directory
	withdrawn   bool // a delivery has succeeded since it was revoked
	narrowed    bool // only a change of its file's permissions has revoked it
	// regained is set if it is revoked, but the file got its access back before a delivery succeeded. The revocation may
	// then have been taken back.
	regained bool
}

// access is a sorted list of permissions. Each is NAMESPACE/LEASE or everything.
type access []string

const everything = "everything"

// savedCopy is a copy of the working directory from just after a successful delivery.
type savedCopy struct {
	dir      string
	wanted   []*node
	clients  []client // as they were
	outdated bool     // a later delivery has changed the members or withdrawn a certificate
}

func (c *cluster) pki() string { return filepath.Join(c.name, "pki") }

func (c *cluster) addNode(h *host) *node {
	n := &node{id: fmt.Sprint("n", len(c.nodes)+1), host: h, wanted: true}
	c.nodes = append(c.nodes, n)
	return n
}

func (c *cluster) wanted() []*node { return filter(c.nodes, func(n *node) bool { return n.wanted }) }

func (c *cluster) members() []*node { return filter(c.nodes, func(n *node) bool { return n.member }) }

func (c *cluster) leaving() []*node {
	return filter(c.members(), func(n *node) bool { return !n.wanted })
}

// freeHosts returns the hosts that a new node may use. One may still run a member that is leaving.
func (c *cluster) freeHosts() []*host {
	return filter(c.hosts, func(h *host) bool {
		return !slices.ContainsFunc(c.wanted(), func(n *node) bool { return n.host == h })
	})
}

func (c *cluster) downHosts() []*host {
	return filter(c.hosts, func(h *host) bool { return h.unreachable })
}

// needsAnotherHost reports whether the only member would have to stop before its only successor can start.
func (c *cluster) needsAnotherHost() bool {
	members, wanted := c.members(), c.wanted()
	return len(members) == 1 && len(wanted) == 1 && members[0] != wanted[0] && members[0].host == wanted[0].host
}

// delivered applies a delivery that has exited with 0.
func (c *cluster) delivered() {
	changed := c.saved != nil && !slices.Equal(c.saved.wanted, c.wanted())
	for _, cert := range c.certificates {
		if cert.regained {
			continue
		}
		changed = changed || cert.revoked && !cert.withdrawn
		cert.withdrawn = cert.revoked
	}
	if changed && c.saved != nil {
		c.saved.outdated = true
	}
	c.undos = nil
}

// partlyDelivered applies a delivery that has failed. It may have revoked any node that is neither wanted nor a member,
// and that cannot be undone.
func (c *cluster) partlyDelivered() {
	for k, u := range slices.Backward(c.undos) {
		if slices.ContainsFunc(u.keeps, func(n *node) bool { return !n.member }) {
			c.undos = c.undos[k+1:]
			return
		}
	}
}

func (c *cluster) allClients() []*client { return append([]*client{c.admin}, c.clients...) }

func (c *cluster) certificatesOf(user string) []*certificate {
	return filter(c.certificates, func(cert *certificate) bool { return cert.user == user })
}

// find returns nil for a certificate that the model does not know.
func (c *cluster) find(fingerprint string) *certificate {
	for _, cert := range c.certificates {
		if cert.fingerprint == fingerprint {
			return cert
		}
	}
	return nil
}

func (cl *client) newest() *certificate { return cl.certificates[len(cl.certificates)-1] }

func valid(all []*certificate) []*certificate {
	return filter(all, func(cert *certificate) bool { return !cert.revoked || cert.regained })
}

func revoke(all ...*certificate) {
	for _, cert := range all {
		cert.revoked, cert.regained, cert.narrowed = true, false, false
	}
}

func (a access) includes(other access) bool {
	return !slices.ContainsFunc(other, func(permission string) bool { return !slices.Contains(a, permission) })
}

func (n *node) dir() string { return filepath.Join(n.host.home(), "leasehold-"+n.id) }

func (n *node) String() string { return n.id }

func (h *host) home() string { return filepath.Join("hosts", h.address) }

func (cert *certificate) String() string {
	return fmt.Sprintf("the certificate %.8s of %s from command %d", cert.fingerprint, cert.path, cert.command)
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !keep(item) })
}
