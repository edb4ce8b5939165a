package pkidir

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

const (
	adminFile  = "admin.kubeconfig"
	KubeadmPKI = "/etc/kubernetes/pki"
)

// Membership is one run of init, which creates a cluster or changes its members.
type Membership struct {
	Dir
	Balancers []string
	Kubeadm   string // kubeadm's directory of certificates, or ""
	NoPackage bool
	Join      bool
	Adopt     bool
	// IDs, hosts or addresses of nodes.
	Replace, Remove, Keep []string

	members  []Node  // those of the cluster that were there before, and stay
	retired  []Node  // those that this run has retired
	restored []Node  // those whose retirement it has undone
	running  members // of the cluster, if it has a quorum
	trusted  *ca.Separation
}

// Run adds the files and the steps for the hosts, or for the removal.
func (m *Membership) Run(ctx context.Context, hosts []string) error {
	m.Out.Remedy = "init does not overwrite files: use another directory, or delete these files if no cluster uses them"
	if err := m.Place.Validate(); err != nil {
		return err
	}
	m.byInit = true
	if m.Adopt {
		return m.adoptHosts(hosts)
	}
	if m.cluster != nil && (m.Join || len(m.Replace)+len(m.Remove)+len(m.Keep) > 0) {
		m.running, _ = m.askMembers(ctx) // a change can be prepared without the cluster, as before a restore
		if m.running != nil {
			m.markInstalled()
		}
	}
	if m.Place.Given("remove") || m.Place.Given("keep") {
		return m.removeAndKeep(ctx, hosts)
	}
	if err := m.chooseNodes(hosts); err != nil {
		return err
	}
	if err := m.openAuthorities(); err != nil {
		return err
	}
	added := m.cluster.Nodes[len(m.members):]
	for _, node := range added {
		if err := m.addCertificates(node); err != nil {
			return err
		}
	}
	if !m.Join {
		if err := errors.Join(m.startSource(), m.addAdmin(m.trusted.Users.By, m.trusted.Users.By.PEM)); err != nil {
			return err
		}
	} else if err := m.inheritSettings(added[0]); err != nil {
		return err
	}
	if err := m.addSite(); err != nil {
		return err
	}
	restores := m.Join && len(m.members) == 0 && !m.running.responds(m.retired[0].ID)
	if m.adopted() || restores { // otherwise, the delivery first imports the settings
		if err := m.addFirstBundles(added); err != nil {
			return err
		}
	}
	m.tell(added)
	if restores {
		m.addRestoreSteps(added[0])
		return m.updateClients(ctx)
	}
	if m.Join {
		return errors.Join(m.addChangeSteps(added), m.updateClients(ctx))
	}
	m.addFirstSteps()
	return nil
}

func (m *Membership) addFirstBundles(added []Node) error {
	for _, node := range added {
		m.note("wrote %s, with the keys of node %s", node.fileName(firstBundle), node.ID)
		if !m.adopted() {
			m.noteDefaultSettings(node)
		}
	}
	return m.bundles().addBundles(firstBundle, added...)
}

func (m *Membership) openAuthorities() error {
	clients, err := m.authority(m.Place.CA, "ca")
	if err != nil {
		return err
	}
	peers, err := m.authority(m.Place.PeerCA, "peer-ca")
	if err != nil {
		return err
	}
	m.trusted = ca.Separate(clients, peers)
	removed := ca.CertificatesIn(m.removedCAs()) // until a rotation ends, the CA's file has one for verifying the nodes
	m.trusted.Users.Trusted = slices.DeleteFunc(m.trusted.Users.Trusted, func(c *x509.Certificate) bool {
		return c != clients.Cert && slices.ContainsFunc(removed, c.Equal)
	})
	return m.trusted.Check()
}

// authority opens the user's own authority or that in --dir. For a new cluster it makes one if there is neither.
func (m *Membership) authority(own ca.KeyPair, name string) (*ca.Authority, error) {
	if own.Cert != "" {
		return ca.OpenAuthority(own)
	}
	files := ca.KeyPairAt(filepath.Join(m.Place.Dir, name))
	if m.Join || fileset.Exists(files.Cert) || fileset.Exists(files.Key) {
		return ca.OpenAuthority(files)
	}
	return m.newAuthority(files, "leasehold-"+name)
}

// addCertificates issues a new node's certificates and adds them to the output under pki/ID/, where "leasehold pki node" renews them.
func (m *Membership) addCertificates(node Node) error {
	clients, names := m.trusted.Users.By, m.cluster.names(node)
	server, peer, err := ca.NodeTemplates(node.ID, names, nil)
	if err != nil {
		return err
	}
	if m.Kubeadm != "" {
		if err := m.addEtcdPort(node, server); err != nil {
			return fmt.Errorf("--kubeadm: %w", err)
		}
	}
	var note strings.Builder
	clients.TellLeftOut(&note, clients.LeaveOutLoopback(&server, names, time.Now()))
	m.note("%s", strings.TrimSpace(note.String()))
	return m.Place.AddNode(&m.Out, filepath.Join(m.Place.Dir, node.ID), server, peer, m.trusted)
}

// addEtcdPort adds the certificate of the etcd port. kube-apiserver has one authority for all its etcds, so etcd's signs if it can.
func (m *Membership) addEtcdPort(node Node, server x509.Certificate) error {
	files := ca.KeyPairAt(filepath.Join(m.Kubeadm, "etcd", "ca"))
	if err := fileset.CheckRegular(files.Cert); err != nil {
		return err
	}
	data, err := smallfile.Read(files.Cert)
	if err != nil {
		return fmt.Errorf("%w; run this command as root on a control plane host, or specify --kubeadm=DIR", err)
	}
	etcdCAs := ca.CertificatesIn(data)
	if len(etcdCAs) == 0 {
		return fmt.Errorf("%s contains no certificate", files.Cert)
	}
	by, err := m.Place.Servers(m.trusted.Users.By)
	if err != nil {
		return err
	}
	if !fileset.Exists(files.Key) {
		m.note("etcd's CA key %s does not exist, so the certificates for the nodes' etcd ports are signed by the CA %s instead. Put both that CA and etcd's CA in kube-apiserver's --etcd-cafile", files.Key, by.Files.Cert)
	} else if by, err = ca.OpenAuthority(files); err != nil {
		return err
	}
	by.LeaveOutLoopback(&server, []string{"127.0.0.1"}, time.Now()) // kube-apiserver calls the balancer there
	m.Out.Public(m.kept(node, "etcd/ca.crt"), ca.Encode(etcdCAs))
	return m.Place.AddPair(&m.Out, m.kept(node, "etcd/server"), server, by)
}

func (d *Dir) addAdmin(by *ca.Authority, trusted []byte) error {
	cert, key, err := by.Issue(ca.AdminTemplate(), d.Place.Days, time.Now())
	if err != nil {
		return err
	}
	admin, err := kubeconfig.EncodeCertificate(d.cluster.contexts(d.cluster.url()), trusted, "admin", cert, key)
	d.Out.Add(adminFile, admin, 0o600)
	return err
}

// tell notes what is written, and what the cluster will not survive.
func (m *Membership) tell(added []Node) {
	for _, node := range added {
		if node.API.port < firstFreePort {
			m.note("node %s needs CAP_NET_BIND_SERVICE for port %d; see docs/operations/install.md", node.ID, node.API.port)
		}
	}
	for _, node := range m.retired {
		m.note("marked node %s (on %s) as retired in %s; the next delivery removes the node and revokes its certificates", node.ID, node.API.host, filepath.Join(m.Place.Dir, siteFile))
	}
	for _, node := range m.restored {
		m.note("node %s (on %s) is no longer marked as retired", node.ID, node.API.host)
	}
	for _, node := range m.cluster.compare(m.running).leaving {
		if m.running.responds(node.ID) && !slices.Contains(idsOf(m.retired), node.ID) {
			m.note("the next delivery also removes the working node %s; to keep it, run: leasehold init%s --keep %[1]s", node.ID, m.placeFlags())
		}
	}
	if len(m.members)+len(m.retired) > 0 {
		m.tellUndo(added)
	} else {
		m.note("wrote %s, which has all permissions\nwrote %s, with the CA keys. Keep this directory secret. You need it for new clients, new nodes and renewals", adminFile, m.Place.Dir)
	}
	switch count := len(m.cluster.Nodes); {
	case count < 3:
		m.note("warning: with fewer than 3 nodes, the cluster is unavailable if any node fails")
	case count%2 == 0:
		m.note("note: %d nodes tolerate the same number of failures as %d nodes; use an odd number", count, count-1)
	}
	if len(m.cluster.Balancers) == 0 && len(m.cluster.Nodes) > 1 && m.Kubeadm == "" && len(m.members) == 0 {
		m.note("note: %s points kubectl at the first node only; if that node is down, use kubectl --context %s", adminFile, m.cluster.contextName(1))
	}
}

// startSource adds the shared settings of a new cluster to those that the user may have prepared.
func (m *Membership) startSource() error {
	settings, err := m.sourceSettings("")
	if err == nil && !m.cluster.NoPackage && !settings.Has("backup-dir") {
		settings.Set("backup-dir", packageBackupDir)
	}
	if err == nil {
		m.putSettings("", settings)
	}
	return err
}
