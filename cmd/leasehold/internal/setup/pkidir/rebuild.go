package pkidir

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// hostsFile, in --dir, has the arguments of init --adopt as a Cluster with provisional IDs, until config adopt has rebuilt the directory.
const hostsFile = "adopting.yaml"

// adoptHosts adds the steps that rebuild a lost directory from the hosts.
func (m *Membership) adoptHosts(hosts []string) error {
	if m.Join || m.Place.Given("replace") || m.Place.Given("remove") || m.Place.Given("keep") || m.Place.Given("days") || m.Place.CA.Cert+m.Place.PeerCA.Cert != "" {
		return errors.New("--adopt can be combined only with --dir, --name, --no-package and --kubeadm")
	}
	for _, name := range []string{siteFile, "ca.crt", "ca.key", "peer-ca.crt", "peer-ca.key"} {
		if path := filepath.Join(m.Place.Dir, name); fileset.Exists(path) {
			return fmt.Errorf("%s exists, so nothing was changed: --adopt needs a new directory\nif only the CA keys are lost, see `leasehold pki rotate --help`", path)
		}
	}
	if err := m.chooseNodes(hosts); err != nil {
		return err
	}
	data, err := m.cluster.encode()
	m.Out.Put(filepath.Join(m.Place.Dir, hostsFile), data, 0o644)
	m.plan.askForDelivery()
	return err
}

// hostsToAdopt reads hostsFile. Only the hosts know the IDs of their nodes.
func (d *Dir) hostsToAdopt() (*Cluster, error) {
	list, hosts := filepath.Join(d.Place.Dir, hostsFile), &Cluster{}
	data, err := d.Out.Read(list)
	if err != nil {
		return nil, errNoSite(d.Place.Dir)
	}
	if err := hosts.decode(data); err != nil {
		return nil, fmt.Errorf("%s: %w", list, err)
	}
	for k := range hosts.Nodes {
		hosts.Nodes[k].ID = ""
	}
	return hosts, nil
}

// rebuild sets the list of nodes, and adds their certificates and keys, from the exports of the hosts in hostsFile.
func (a *Adoption) rebuild(files []exportFile) (err error) {
	if a.cluster, err = a.hostsToAdopt(); err != nil {
		return err
	}
	a.rebuilds = true
	var exports []*export
	for k := range a.cluster.Nodes {
		node := &a.cluster.Nodes[k]
		at := slices.IndexFunc(files, func(file exportFile) bool { return filepath.Base(file.name) == node.fileName(hostExport) })
		if at < 0 {
			return fmt.Errorf("nothing was changed, because %s has not exported its settings\n"+
				"run `leasehold config deliver` again. If the host is down, first rerun `leasehold init --adopt`, listing only the other hosts", node.API)
		}
		e, err := decodeExport(files[at].data)
		if err != nil {
			return fmt.Errorf("%s: %w", files[at].name, err)
		}
		if exports = append(exports, e); !bundle.Trusts(exports[0].file("peer-ca.crt"), e.file("peer.crt")) {
			return fmt.Errorf("nothing was changed, because %s and %s are not in the same cluster", a.cluster.Nodes[0].API, node.API)
		}
		node.ID, node.API = e.Node, cmp.Or(addressOf(kubeconfig.Server{URL: e.settings.Value("advertise-url")}), node.API)
		a.keepFiles(*node, e)
	}
	a.addOtherNodes(exports)
	for name, data := range map[string][]byte{"ca.crt": exports[0].ownCAs("ca.crt", "server.crt"), "peer-ca.crt": exports[0].ownCAs("peer-ca.crt", "peer.crt")} {
		for _, node := range a.cluster.Nodes {
			if !a.Out.Has(a.kept(node, name)) {
				a.Out.Put(a.kept(node, name), data, 0o644)
			}
		}
		if name == "ca.crt" {
			data = ca.WithCAs(data, exports[0].file("server-ca.crt"))
		}
		a.Out.Put(filepath.Join(a.Place.Dir, name), data, 0o644)
	}
	a.Out.Remove(filepath.Join(a.Place.Dir, hostsFile))
	a.note("rebuilt %s without the CA keys; to replace the CAs, run: leasehold pki rotate start --lost-keys%s", a.Place.Dir, a.dirFlag())
	return a.cluster.validate()
}

// keepFiles adds the certificates and keys of a node.
func (a *Adoption) keepFiles(node Node, e *export) {
	for _, name := range []string{"server.key", "server.crt", "peer.key", "peer.crt", "server-ca.crt", "etcd/server.key", "etcd/server.crt", "etcd/ca.crt"} {
		if data := e.file(name); data != nil {
			mode, _ := bundle.Access(e.Home.Name(name))
			a.Out.Put(a.kept(node, name), data, mode)
		}
	}
	a.Out.Put(a.kept(node, "ca.crt"), e.ownCAs("ca.crt", "server.crt"), 0o644)
	a.Out.Put(a.kept(node, "peer-ca.crt"), e.ownCAs("peer-ca.crt", "peer.crt"), 0o644)
}

// addOtherNodes adds the retired nodes, and the members that have no export.
func (a *Adoption) addOtherNodes(exports []*export) {
	c := a.cluster
	for _, e := range exports {
		revoked, _ := revocation.Parse(e.file(bundle.RevokedFile)) // the merge reports an error
		for _, entry := range revoked.Entries() {
			switch node := c.node(entry.Name); {
			case entry.Kind != revocation.Node || !entry.Before.IsZero():
			case node != nil:
				node.Retired = true
			default:
				c.Nodes = append(c.Nodes, Node{ID: entry.Name, API: Address{"unknown.invalid", apiPort}, Retired: true})
			}
		}
	}
	for _, e := range exports {
		members := e.settings.Pairs("initial-cluster")
		for _, id := range slices.Sorted(maps.Keys(members)) {
			if peer, err := parseAddress(members[id], 0); err == nil && peer.port > peerOffset && !c.knows(id) {
				c.Nodes = append(c.Nodes, Node{ID: id, API: peer.plus(-peerOffset), SSHUser: c.Nodes[0].SSHUser, Joined: true})
				a.note("the files of node %s at %s were not recovered; the node gets new certificates when you rotate the CAs", id, peer.host)
			}
		}
	}
	slices.SortFunc(c.Nodes, compareIDs)
	c.setRetiredAside()
}

func (e *export) file(name string) []byte { return e.Content[e.Home.Name(name)] }

// ownCAs returns those CAs of a file that belong to the cluster: the signer of the node's certificate, and then any other of Leasehold's,
// as during a rotation. The merge takes the rest for CAs that the user has added.
func (e *export) ownCAs(name, certificate string) []byte {
	var own []byte
	for _, one := range ca.CertificatesIn(e.file(name)) {
		if text := ca.Encode([]*x509.Certificate{one}); bundle.Trusts(text, e.file(certificate)) {
			own = ca.WithCAs(text, own)
		} else if strings.HasPrefix(one.Subject.CommonName, "leasehold-") {
			own = ca.WithCAs(own, text)
		}
	}
	return own
}
