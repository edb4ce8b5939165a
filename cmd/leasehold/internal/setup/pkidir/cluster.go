package pkidir

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/httpapi/textfile"
)

const (
	siteFile = "cluster.yaml"
	maxNodes = 50
)

// Cluster is what init notes about a cluster beside its authorities, so that later commands need not be told again.
type Cluster struct {
	Nodes     []Node    `json:"nodes"`
	Balancers []Address `json:"balancers,omitempty"` // clients use the first
	NoPackage bool      `json:"noPackage,omitempty"`
	Kubeadm   string    `json:"kubeadm,omitempty"` // kubeadm's directory of certificates, unless it is the default

	retired []Node // stored among Nodes
	waiting []Node // in the bundles of a step, the new nodes whose hosts are not free yet

	// Cluster.observe sets these.
	observed bool
	leaving  []Node   // the retired nodes that are still members
	joining  []string // the IDs of the Nodes that are not members yet
	unsure   bool     // the members are not known, and none of Nodes needs to be one
}

type Node struct {
	ID      string  `json:"id"`
	API     Address `json:"api"`
	SSHUser string  `json:"sshUser,omitempty"` // the login for ssh, unless it is the default

	Peer    *Address `json:"peer,omitempty"`    // unless it is the default
	Joined  bool     `json:"joined,omitempty"`  // it joins the others if it has no data
	Retired bool     `json:"retired,omitempty"` // a delivery removes it, and revokes its certificates
	Adopted string   `json:"adopted,omitempty"` // see bundle.Manifest
}

func (n Node) peer() Address {
	if n.Peer != nil {
		return *n.Peer
	}
	return n.API.plus(peerOffset)
}

// node returns nil for an unknown or retired node.
func (s *Cluster) node(id string) *Node {
	if k := slices.IndexFunc(s.Nodes, func(node Node) bool { return node.ID == id }); k >= 0 {
		return &s.Nodes[k]
	}
	return nil
}

// knows reports whether a current or a retired node has this ID.
func (s *Cluster) knows(id string) bool {
	return s.node(id) != nil || slices.Contains(idsOf(slices.Concat(s.retired, s.waiting)), id)
}

// setRetiredAside moves the retired nodes out of Nodes.
func (s *Cluster) setRetiredAside() {
	s.retired = append(s.retired, slices.DeleteFunc(slices.Clone(s.Nodes), func(node Node) bool { return !node.Retired })...)
	s.Nodes = slices.DeleteFunc(s.Nodes, func(node Node) bool { return node.Retired })
}

// login returns host with the node's user, as ssh and scp take them.
func (n Node) login(host string) string {
	if n.SSHUser == "" {
		return host
	}
	return n.SSHUser + "@" + host
}

func (n Node) URL() string { return n.API.URL() }

func (n Node) uses(port int) bool {
	return slices.Contains([]int{0, peerOffset, etcdOffset}, port-n.API.port)
}

// ReadCluster returns nil if init has noted nothing in dir.
func ReadCluster(dir string) (*Cluster, error) {
	path := filepath.Join(dir, siteFile)
	if err := fileset.CheckRegular(path); err != nil {
		return nil, err
	}
	data, err := smallfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s := &Cluster{}
	if err := s.decode(data); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

func errNoSite(dir string) error {
	return fmt.Errorf("%s does not exist: run this command where you ran `leasehold init`, or specify --dir\n"+
		"  - if `leasehold init` did not create the cluster, manage its certificates with `leasehold pki node`\n  - if the directory is lost, see --adopt in `leasehold init --help`", filepath.Join(dir, siteFile))
}

func (s *Cluster) decode(data []byte) error {
	documents, err := textfile.Documents(data)
	if err != nil {
		return err
	}
	if len(documents) != 1 {
		return errors.New("must contain exactly one YAML document that lists the nodes")
	}
	if err := yaml.UnmarshalStrict(documents[0].JSON, s); err != nil {
		return err
	}
	s.setRetiredAside()
	return s.validate()
}

func (s *Cluster) encode() ([]byte, error) {
	all := *s
	all.Nodes = slices.Concat(s.Nodes, s.retired)
	data, err := yaml.Marshal(all)
	return append([]byte("# Written by leasehold init. Keep the retired nodes: their entries revoke their certificates.\n"), data...), err
}

// add appends a node. Its ID follows the highest, and has no certificates in dir: those may be of a member that is not noted.
func (s *Cluster) add(user string, api Address, joined bool, dir string) {
	number := 1
	for _, node := range slices.Concat(s.Nodes, s.retired) {
		var n int
		if _, err := fmt.Sscanf(node.ID, "n%d", &n); err == nil {
			number = max(number, n+1)
		}
	}
	for fileset.Exists(filepath.Join(dir, fmt.Sprint("n", number), "peer.crt")) {
		number++
	}
	s.Nodes = append(s.Nodes, Node{ID: fmt.Sprint("n", number), API: api, SSHUser: user, Joined: joined})
}

// lookUp returns the ID of the node, current or retired, that the user has named by its ID, its host or its address. A current node takes
// precedence over those that were retired from its host.
func (s *Cluster) lookUp(name, dir string) (string, error) {
	if s.knows(name) {
		return name, nil
	}
	for _, nodes := range [][]Node{s.Nodes, s.retired} {
		if matches := nodesAt(nodes, name); len(matches) == 1 {
			return matches[0].ID, nil
		} else if len(matches) > 1 {
			return "", fmt.Errorf("%q may mean any of the nodes %s; specify an ID", name, strings.Join(idsOf(matches), ", "))
		}
	}
	return "", fmt.Errorf("node %q is not in %s, which lists%s", name, filepath.Join(dir, siteFile), s.describe())
}

func (s *Cluster) describe() string {
	return s.list(func(n Node) string { return fmt.Sprintf(" %s (%s)", n.ID, n.API) })
}

func nodesAt(nodes []Node, name string) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(node Node) bool { return node.API.host != name && node.API.String() != name })
}

// split returns a current node, named as for lookUp, and all others.
func (s *Cluster) split(name, dir string) (node Node, others []Node, err error) {
	id, err := s.lookUp(name, dir)
	if err != nil {
		return node, nil, err
	}
	if s.node(id) == nil {
		return node, nil, fmt.Errorf("node %q is already marked as retired in %s, which now lists%s", id, filepath.Join(dir, siteFile), s.describe())
	}
	return *s.node(id), without(s.Nodes, id), nil
}

func (s *Cluster) validate() error {
	if len(s.Nodes) == 0 || len(s.Nodes) > maxNodes {
		return fmt.Errorf("invalid number of nodes (%d): must be between 1 and %d, usually 3 or 5", len(s.Nodes), maxNodes)
	}
	for i, node := range s.Nodes {
		switch {
		case len(validation.IsDNS1123Subdomain(node.ID)) > 0 || node.API.host == "":
			return fmt.Errorf("node entry %d needs an \"id\" that is a lowercase DNS name, and an \"api\" address", i+1)
		case node.SSHUser != "" && !sshUser.MatchString(node.SSHUser):
			return errSSHUser(node.SSHUser)
		case node.API.port+etcdOffset > 65535:
			return fmt.Errorf("%s: the port must be at most %d, because a node also uses PORT+%d and PORT+%d", node.API, 65535-etcdOffset, peerOffset, etcdOffset)
		case node.API.loopback() != s.Nodes[0].API.loopback():
			return fmt.Errorf("%s and %s cannot be in one cluster, because other hosts cannot reach a loopback address", s.Nodes[0].API.host, node.API.host)
		}
		for _, balancer := range s.Balancers {
			if balancer.sameHost(node.API) && node.uses(balancer.port) {
				return fmt.Errorf("--name: %s is used by a node; choose another port for the load balancer", balancer)
			}
		}
		for _, other := range s.Nodes[:i] {
			switch distance := max(node.API.port-other.API.port, other.API.port-node.API.port); {
			case node.ID == other.ID:
				return fmt.Errorf("duplicate node ID %s", node.ID)
			case !node.API.sameHost(other.API):
			case distance == 0:
				return fmt.Errorf("duplicate host %s", node.API)
			case !s.NoPackage:
				return fmt.Errorf("duplicate host %s: the .deb or .rpm package runs one node per host; use --no-package to run several", node.API.host)
			case distance == peerOffset || distance == etcdOffset:
				return fmt.Errorf("the ports of %s and %s conflict: a node at HOST:PORT also uses PORT+%d for peers and PORT+%d for the etcd API", other.API, node.API, peerOffset, etcdOffset)
			}
		}
	}
	return nil
}

// url returns the URL for clients that take only one.
func (s *Cluster) url() string {
	if len(s.Balancers) > 0 {
		return s.Balancers[0].URL()
	}
	members := slices.DeleteFunc(slices.Clone(s.Nodes), func(node Node) bool { return slices.Contains(s.joining, node.ID) })
	return slices.Concat(members, s.leaving, s.Nodes)[0].URL()
}

// observe makes the clients' files fit both the members and cluster.yaml: they also list the retired nodes that are still members, and
// their current context is a member. If the members are not known, only a node that has founded the cluster is sure to be one.
func (s *Cluster) observe(list members) {
	d := s.compare(list)
	s.observed, s.leaving, s.joining = true, d.leaving, idsOf(slices.Concat(d.joining, d.missing))
	s.unsure = list == nil && !slices.ContainsFunc(s.Nodes, func(node Node) bool { return !node.Joined })
}

var numberedID = regexp.MustCompile(`^n[0-9]+$`)

// contextName returns node-4 for n4. If any ID was not chosen by init, it counts the nodes instead.
func (s *Cluster) contextName(index int) string {
	nodes := s.listed()
	if slices.ContainsFunc(nodes, func(node Node) bool { return !numberedID.MatchString(node.ID) }) {
		return fmt.Sprint("node-", index+1)
	}
	return "node-" + strings.TrimPrefix(nodes[index].ID, "n")
}

// listed returns the nodes that have a context, each address once.
func (s *Cluster) listed() []Node {
	nodes, formers := slices.Clone(s.Nodes), s.leaving
	if s.unsure {
		formers = s.retired
	}
	for _, former := range slices.Backward(formers) {
		if !slices.ContainsFunc(nodes, func(node Node) bool { return node.API == former.API }) {
			nodes = append(nodes, former)
		}
	}
	return nodes
}

// WithoutBalancer returns a note for a site of several nodes.
func (s *Cluster) WithoutBalancer() string {
	return "note: with this kubeconfig, leasehold commands and leaselock.LoadConfig fail over, but other clients use only the first node\n" +
		"to make other clients fail over, add --local-proxy\nto point kubectl at another node, use kubectl --context " + s.contextName(1)
}

// contexts returns the context cluster for a URL, and one for each node.
func (s *Cluster) contexts(current string) []kubeconfig.Server {
	all := []kubeconfig.Server{{Name: "cluster", URL: current}}
	for i, node := range s.listed() {
		all = append(all, kubeconfig.Server{Name: s.contextName(i), URL: node.URL()})
	}
	return all
}

// serves reports whether a server is a node, a balancer, or a bundle's proxy on the client's own host.
func (s *Cluster) serves(server kubeconfig.Server) bool {
	at := addressOf(server)
	return s.hasNode(server) || slices.Contains(s.Balancers, at) || at == s.LoopbackProxy()
}

func (s *Cluster) hasNode(server kubeconfig.Server) bool {
	return slices.ContainsFunc(s.Nodes, func(node Node) bool { return node.API == addressOf(server) })
}

// hasLost reports whether the server at a URL is, by the contexts of a kubeconfig, a node that is retired or not a member yet.
func (s *Cluster) hasLost(server kubeconfig.Server, contexts []kubeconfig.Server) bool {
	isAt := func(node Node) bool { return node.API == addressOf(server) }
	if k := slices.IndexFunc(s.Nodes, isAt); k >= 0 {
		return slices.Contains(s.joining, s.Nodes[k].ID) && !slices.ContainsFunc(s.leaving, isAt)
	}
	return !s.serves(server) && (slices.ContainsFunc(s.retired, isAt) || slices.ContainsFunc(contexts, func(node kubeconfig.Server) bool {
		return kubeconfig.IsNode(node.Name) && node.URL == server.URL &&
			!slices.ContainsFunc(s.contexts(""), func(current kubeconfig.Server) bool { return current.Name == node.Name })
	}))
}

// addressOf returns the zero address for a URL that is not valid.
func addressOf(server kubeconfig.Server) Address {
	if u, err := url.Parse(server.URL); err == nil {
		if at, err := parseAddress(u.Host, 443); err == nil {
			return at
		}
	}
	return Address{}
}

// proxy returns where the bundles' proxies listen: at the balancer's port, unless there is none or they cannot open that port.
func (s *Cluster) proxy() Address {
	if !s.proxiesBalance() {
		return Address{"127.0.0.1", proxyPort}
	}
	return s.Balancers[0].listener()
}

// LoopbackProxy returns where a client finds the proxy on its own machine.
func (s *Cluster) LoopbackProxy() Address { return Address{"127.0.0.1", s.proxy().port} }

func (s *Cluster) proxiesBalance() bool {
	return len(s.Balancers) > 0 && s.Balancers[0].port >= firstFreePort &&
		!slices.ContainsFunc(s.Nodes, func(node Node) bool { return node.uses(s.Balancers[0].port) })
}

// names returns the names by which clients reach a node.
func (s *Cluster) names(node Node) []string {
	names := []string{node.API.host}
	for _, balancer := range s.Balancers {
		names = append(names, balancer.host)
	}
	return names
}

func (s *Cluster) backends() string { return s.list(func(n Node) string { return n.API.String() }) }

// list joins a text for each node with commas.
func (s *Cluster) list(text func(Node) string) string {
	var all []string
	for _, node := range s.Nodes {
		all = append(all, text(node))
	}
	return strings.Join(all, ",")
}
