package pkidir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// chooseNodes sets cluster and members.
func (m *Membership) chooseNodes(hosts []string) (err error) {
	if len(hosts) == 0 {
		return errors.New("no hosts specified; for example: leasehold init host1 host2 host3")
	}
	if m.Place.Dir == "" {
		return errors.New("--dir must not be empty")
	}
	replacing := m.Place.Given("replace")
	if replacing && len(hosts) > 1 {
		return errors.New("--replace takes exactly one host; replace one node at a time")
	}
	m.Join = m.Join || replacing
	switch {
	case m.Join && m.cluster == nil:
		return errNoSite(m.Place.Dir)
	case m.Join && (len(m.Balancers) > 0 || m.NoPackage && !m.cluster.NoPackage):
		return fmt.Errorf("--name and --no-package cannot be used with --join, which reads those settings from %s", filepath.Join(m.Place.Dir, siteFile))
	case m.Join:
		if len(m.cluster.Nodes) == 1 { // or it could bootstrap a second cluster if it lost its data
			m.cluster.Nodes[0].Joined = true
		}
		m.members = slices.Clone(m.cluster.Nodes)
		m.Kubeadm = m.recallKubeadm(m.Kubeadm)
	case m.cluster != nil || hasNodes(m.Place.Dir):
		return fmt.Errorf("%s already belongs to a cluster, so nothing was changed\n  - use --join to add a node, or --replace to replace a node\n"+
			"  - use `leasehold pki bundle` to re-create a lost HOST.tar\n  - use another directory for a second cluster", m.Place.Dir)
	default:
		m.cluster = &Cluster{NoPackage: m.NoPackage}
	}
	if m.Kubeadm != "" && m.cluster.NoPackage {
		return errors.New("--kubeadm cannot be used with --no-package, because it needs the package's systemd services")
	}
	if m.cluster.Kubeadm = ""; m.Kubeadm != "" && m.Kubeadm != KubeadmPKI {
		if m.cluster.Kubeadm, err = filepath.Abs(m.Kubeadm); err != nil {
			return fmt.Errorf("--kubeadm: %w", err)
		}
	}
	for _, text := range m.Balancers {
		at, err := parseAddress(text, proxyPort)
		if err != nil {
			return fmt.Errorf("--name: %w", err)
		}
		m.cluster.Balancers = append(m.cluster.Balancers, at)
	}
	if replacing {
		former, others, err := m.cluster.split(m.Replace, m.Place.Dir)
		if err != nil && m.cluster.knows(m.Replace) && len(m.members) == 1 && len(m.memberScripts()) == 0 {
			return fmt.Errorf("--replace: %s is already retired, and the only node is now %s at %s\n"+
				"continue with the remaining commands of \"Restore on a new host\" in docs/operations/disaster-recovery.md\nif the new host is lost too, use --replace %[2]s", m.Replace, m.members[0].ID, m.members[0].API)
		}
		if err != nil {
			return fmt.Errorf("--replace: %w", err)
		}
		if len(others) == 0 && m.Kubeadm != "" {
			return fmt.Errorf("--replace: cannot replace %s, the only node of a cluster that uses --kubeadm. Instead:\n  1. give the new host the name and address of the old host\n"+
				"  2. run `leasehold pki bundle %[1]s`, and install the bundle on the new host\n  3. run `leasehold snapshot restore` there before you start the node", former.ID)
		}
		m.former, m.members = &former, others
		m.retireFormer()
	}
	if count := len(m.members) + len(hosts); count > maxNodes {
		return fmt.Errorf("too many hosts (%d): specify at most %d, usually 3 or 5", count, maxNodes)
	}
	for _, text := range hosts {
		if err := m.addHost(text); err != nil {
			return err
		}
	}
	return m.cluster.validate()
}

func (m *Membership) addHost(text string) error {
	user, at, err := parseHost(text)
	if err != nil {
		return err
	}
	for _, member := range m.members {
		if member.API.sameHost(at) && (member.API.port == at.port || !m.cluster.NoPackage) {
			if fileset.Exists(m.previousSite()) && fileset.Exists(m.script()) && member.Joined {
				return fmt.Errorf("%s is already node %s, and the last membership change has not finished\n  - to finish the change, run %s\n  - to undo it: %s",
					member.API, member.ID, m.deliverCommand(), m.undoCommand(m.previousSite(), m.memberScripts()...))
			}
			return fmt.Errorf("%s is already node %s\n  - if the host was reinstalled or lost its data, use --replace %[2]s\n"+
				"  - if only the node's configuration or its bundle (HOST.tar) is lost, see `leasehold pki bundle --help`", member.API, member.ID)
		}
	}
	if m.former != nil && m.former.API.sameHost(at) {
		user = cmp.Or(user, m.former.SSHUser)
	}
	m.cluster.add(user, at, m.Join, m.Place.Dir)
	if m.former != nil && m.former.API == at {
		m.cluster.Nodes[len(m.cluster.Nodes)-1].Peer = m.former.Peer
	}
	return nil
}

// hasNodes reports whether dir has the certificates of a node. A second cluster of its peer authority could pose as the first.
func hasNodes(dir string) bool {
	entries, _ := os.ReadDir(dir) // writing reports a directory that cannot be used
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool { return fileset.Exists(filepath.Join(dir, entry.Name(), "peer.crt")) })
}

func (m *Membership) removeNode(ctx context.Context, hosts []string) error {
	switch {
	case len(hosts) > 0 || m.Join || m.Replace != "":
		return errors.New("--remove takes one node at a time, and cannot be used with extra arguments, --join or --replace")
	case m.cluster == nil:
		return errNoSite(m.Place.Dir)
	}
	former, others, err := m.cluster.split(m.Remove, m.Place.Dir)
	if err != nil {
		return fmt.Errorf("--remove: %w", err)
	}
	if len(others) == 0 {
		return fmt.Errorf("--remove: %s is the only node, so it cannot be removed", former.ID)
	}
	m.former, m.members = &former, others
	m.retireFormer()
	m.tell(nil)
	return errors.Join(m.addSite(), m.addChangeSteps(nil), m.updateClients(ctx))
}

// updateClients gives the clients' files the new list of nodes, and warns of the clients that depend on getting theirs.
func (m *Membership) updateClients(ctx context.Context) error {
	by, _ := m.Place.Clients()                                 // only a missing file needs it
	cas, _ := m.Out.Read(m.kept(m.cluster.Nodes[0], "ca.crt")) // building the bundles reports an error
	c, err := m.clientUpdate(ctx, by, cas)
	if err != nil {
		return err
	}
	listsNodes := func(record ca.Record) bool {
		return isUnexpired(record) && slices.ContainsFunc(m.cluster.recordedServers(record), m.cluster.hasNode)
	}
	c.recreates = listsNodes
	if err := c.run(); err != nil {
		return err
	}
	added, _ := m.records() // clientUpdate has read them
	added = slices.DeleteFunc(added, func(record ca.Record) bool { return record.Kind() != revocation.Node })
	warned := map[string]bool{}
	for _, record := range c.records { // a client may still have any valid certificate, and the nodes that were members when it was issued
		if warned[record.File] || !listsNodes(record) || record.Revoked(c.revoked) || slices.Contains(m.cluster.Balancers, addressOf(kubeconfig.Server{URL: record.Server})) {
			continue
		}
		var known, unknown []string
		for _, node := range m.cluster.Nodes {
			if !node.Joined || slices.ContainsFunc(added, func(peer ca.Record) bool { return peer.Name() == node.ID && !peer.Time.After(record.Time) }) {
				known = append(known, node.ID)
			} else {
				unknown = append(unknown, node.ID)
			}
		}
		if warned[record.File] = len(known) < 2 && len(unknown) > 0; warned[record.File] {
			m.note("warning: copies of %s that were made before node %s was added contain only %d of the %d members. Clients with those copies cannot fail over, so give them the updated file",
				record.File, unknown[0], len(known), len(m.cluster.Nodes))
		}
	}
	return nil
}

func (m *Membership) retireFormer() {
	m.cluster.node(m.former.ID).Retired = true
	m.cluster.setRetiredAside()
}

// inheritSettings gives a node the own settings of the one that it replaces on the same host.
func (m *Membership) inheritSettings(node Node) error {
	if m.former == nil {
		return nil
	}
	names, err := m.Out.List(m.source(m.former.ID))
	if node.API != m.former.API && len(names) > 0 {
		m.note("warning: the new node %s has a different address than the node it replaces, so it does not inherit the settings in %s", node.ID, m.source(m.former.ID))
		return err
	}
	for _, name := range names {
		data, err := m.Out.Read(m.source(m.former.ID, name))
		if err != nil {
			return err
		}
		m.Out.Add(m.source(node.ID, name), data, 0o600)
	}
	return err
}
