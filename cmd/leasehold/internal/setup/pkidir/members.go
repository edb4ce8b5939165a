package pkidir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// chooseNodes sets cluster and members.
func (m *Membership) chooseNodes(hosts []string) (err error) {
	if len(hosts) == 0 && m.Place.Given("replace") {
		return errors.New("--replace also needs the new host; for example: leasehold init --join host4 --replace host3")
	}
	if len(hosts) == 0 {
		return errors.New("no hosts specified; for example: leasehold init host1 host2 host3")
	}
	if m.Place.Dir == "" {
		return errors.New("--dir must not be empty")
	}
	replacing := m.Place.Given("replace")
	if replacing && (len(hosts) > 1 || len(m.Replace) != 1) {
		return errors.New("--replace takes exactly one node and one host; run the command once for each replacement")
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
			"  - use `leasehold pki bundle` to re-create a lost HOST.tar\n  - use another directory for a second cluster\n"+
			"  - if the cluster has never run, delete %[1]s, %s and the bundles to start over", m.Place.Dir, adminFile)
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
		former, others, err := m.cluster.split(m.Replace[0], m.Place.Dir)
		if id, unknown := m.cluster.lookUp(m.Replace[0], m.Place.Dir); unknown == nil && m.cluster.node(id) == nil {
			return fmt.Errorf("--replace: %w\n  - to finish that change, run `%s`, or continue with \"Restore on a new host\" in docs/operations/disaster-recovery.md\n"+
				"  - if its new host was mistyped or is lost too, name that host's node in --replace", err, m.deliverCommand())
		}
		if err != nil {
			return fmt.Errorf("--replace: %w", err)
		}
		if len(others) == 0 && m.Kubeadm != "" && !m.running.responds(former.ID) {
			return fmt.Errorf("--replace: cannot replace %s, the only node of a cluster that uses --kubeadm. Instead:\n  1. give the new host the name and address of the old host\n"+
				"  2. run `leasehold pki bundle %[1]s`, and install the bundle on the new host\n  3. run `leasehold snapshot restore` there before you start the node", former.ID)
		}
		m.retire(former.ID)
		m.members = others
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
			if member.Joined && !m.running.has(member.ID) {
				return fmt.Errorf("%s is already node %s\n  - to finish adding it, run: %s\n  - to undo that, run: leasehold init%s --remove %[2]s\n"+
					"  - if the host was reinstalled or lost its data, use --replace %[2]s", member.API, member.ID, m.deliverCommand(), m.placeFlags())
			}
			return fmt.Errorf("%s is already node %s\n  - if the host was reinstalled or lost its data, use --replace %[2]s\n"+
				"  - if only the node's configuration or its bundle (HOST.tar) is lost, see `leasehold pki bundle --help`", member.API, member.ID)
		}
	}
	former := Node{}
	if len(m.retired) > 0 {
		former = m.retired[0]
	}
	if former.API.sameHost(at) {
		user = cmp.Or(user, former.SSHUser)
	}
	m.cluster.add(user, at, m.Join, m.Place.Dir)
	if former.API == at {
		m.cluster.Nodes[len(m.cluster.Nodes)-1].Peer = former.Peer
	}
	return nil
}

// hasNodes reports whether dir has the certificates of a node. A second cluster of its peer authority could pose as the first.
func hasNodes(dir string) bool {
	entries, _ := os.ReadDir(dir) // writing reports a directory that cannot be used
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool { return fileset.Exists(filepath.Join(dir, entry.Name(), "peer.crt")) })
}

// removeAndKeep retires nodes, and undoes the retirement of others. Repeating it changes nothing.
func (m *Membership) removeAndKeep(ctx context.Context, hosts []string) error {
	switch {
	case len(hosts) > 0 || m.Join || m.Place.Given("replace"):
		return errors.New("--remove and --keep cannot be used with extra arguments, --join or --replace; repeat the flag for each node")
	case len(m.Remove)+len(m.Keep) == 0:
		return errors.New("--remove and --keep must not be empty")
	case m.cluster == nil:
		return errNoSite(m.Place.Dir)
	}
	var removed, kept []string
	for _, name := range m.Remove {
		id, err := m.cluster.lookUp(name, m.Place.Dir)
		if err != nil {
			return fmt.Errorf("--remove: %w", err)
		}
		removed = append(removed, id)
	}
	for _, name := range m.Keep {
		among := m.cluster
		if len(nodesAt(among.retired, name)) > 0 && !among.knows(name) { // not its replacement
			among = &Cluster{retired: among.retired}
		}
		id, err := among.lookUp(name, m.Place.Dir)
		if err != nil {
			return fmt.Errorf("--keep: %w", err)
		}
		if slices.Contains(removed, id) {
			return fmt.Errorf("--keep and --remove both name the node %s", id)
		}
		kept = append(kept, id)
	}
	for _, id := range removed {
		m.retire(id)
	}
	for _, id := range kept {
		if err := m.unretire(ctx, id); err != nil {
			return fmt.Errorf("--keep: %w", err)
		}
	}
	if len(m.cluster.Nodes) == 0 {
		return errors.New("--remove: the only node of a cluster cannot be removed")
	}
	if err := m.cluster.validate(); err != nil {
		return fmt.Errorf("--keep: %w; also name its replacement in --remove", err)
	}
	if only := &m.cluster.Nodes[0]; len(m.cluster.Nodes) == 1 && only.ID == "n1" && m.awaitsInstallation() { // see chooseNodes
		only.Joined = false
	}
	m.members = m.cluster.Nodes
	m.removeBundles(m.retired, firstBundle, updateBundle)
	m.tell(nil)
	return errors.Join(m.addSite(), m.addChangeSteps(nil), m.updateClients(ctx))
}

// retire does nothing for a node that is retired already.
func (m *Membership) retire(id string) {
	if node := m.cluster.node(id); node != nil {
		node.Retired = true
		m.retired = append(m.retired, *node)
		m.cluster.setRetiredAside()
	}
}

// unretire does nothing for a node that is not retired.
func (m *Membership) unretire(ctx context.Context, id string) error {
	k := slices.Index(idsOf(m.cluster.retired), id)
	if k < 0 {
		return nil
	}
	node := m.cluster.retired[k]
	if m.running != nil && !m.running.has(id) {
		revoked, _ := askRevocations(ctx, &m.Dir, m.clientCA()) // otherwise, the hosts reject the change
		if revoked.Covers(revocation.Entry{Kind: revocation.Node, Name: id}) {
			return fmt.Errorf("a delivery has already removed and revoked %s; to add a new node on its host, run: leasehold init%s --join %s",
				id, m.placeFlags(), printable.ShellWord(node.login(node.API.String())))
		}
	}
	node.Retired = false
	m.cluster.retired, m.restored = without(m.cluster.retired, id), append(m.restored, node)
	m.cluster.Nodes = append(m.cluster.Nodes, node)
	slices.SortStableFunc(m.cluster.Nodes, compareIDs)
	return nil
}

// compareIDs puts n10 after n9.
func compareIDs(a, b Node) int { return cmp.Or(len(a.ID)-len(b.ID), strings.Compare(a.ID, b.ID)) }

// tellUndo prints the command that undoes this run.
func (m *Membership) tellUndo(added []Node) {
	flags := ""
	for _, node := range slices.Concat(added, m.restored) {
		flags += " --remove " + node.ID
	}
	for _, node := range m.retired {
		flags += " --keep " + node.ID
	}
	if flags != "" {
		m.note("to undo this before the cluster has changed: leasehold init%s%s", m.placeFlags(), flags)
	}
}

// updateClients gives the clients' files the members and the new nodes. It re-creates those that were moved to their clients.
func (m *Membership) updateClients(ctx context.Context) error {
	c, err := m.memberUpdate(ctx, m.running)
	if err != nil {
		return err
	}
	c.recreates = func(record ca.Record) bool {
		next := m.cluster.recordedServers(record)
		return isUnexpired(record) && slices.ContainsFunc(next, m.cluster.hasNode) && !sameAddresses(contextsIn(record), next)
	}
	return c.run()
}

// followMembers updates the nodes in the clients' files that are here.
func (d *Dir) followMembers(ctx context.Context, list members) error {
	c, err := d.memberUpdate(ctx, list)
	if err != nil {
		return err
	}
	return c.run()
}

func (d *Dir) memberUpdate(ctx context.Context, list members) (*clientUpdate, error) {
	d.cluster.observe(list)
	cas, _ := d.Out.Read(d.kept(d.cluster.Nodes[0], "ca.crt")) // building the bundles reports an error
	return d.clientUpdate(ctx, d.clientCA(), cas)
}

// inheritSettings gives a node the own settings of the one that it replaces at the same address. On another host they may be wrong.
func (m *Membership) inheritSettings(node Node) error {
	if len(m.retired) == 0 {
		return nil
	}
	former := m.retired[0]
	names, err := m.Out.List(m.source(former.ID))
	if node.API != former.API && len(names) > 0 {
		m.note("the new node %s has a different address than the node it replaces, so it gets the shared settings, without those in %s", node.ID, m.source(former.ID))
		return err
	}
	for _, name := range names {
		data, err := m.Out.Read(m.source(former.ID, name))
		if err != nil {
			return err
		}
		m.Out.Add(m.source(node.ID, name), data, 0o600)
	}
	return err
}
