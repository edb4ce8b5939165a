package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

const (
	adminFile  = "admin.kubeconfig"
	kubeadmPKI = "/etc/kubernetes/pki"
)

// InitCommand returns the command init, which makes all files of a cluster.
func InitCommand() *cobra.Command {
	var i installation
	command := &cobra.Command{
		Use:   "init [USER@]HOST[:PORT]...",
		Short: "Create a cluster, or add, replace or remove a node",
		Long: `Generate the certificates and configuration of a new cluster, and print the commands that start it. Specify 3 or 5 hosts.
init does not contact them: run the printed commands yourself. It writes:

  HOST.tar          bundle with the certificates and configuration of a host
  admin.kubeconfig  credentials of an administrator with all permissions
  pki/              CA keys, nodes and settings; keep it safe and secret

By default, the printed commands need sudo and the leasehold package (.deb or .rpm) on each host. With --no-package they need only the
leasehold binary in PATH, and any user can run them.

A node serves clients on PORT (default 7443) and the other nodes on PORT+100. USER is used only in the printed ssh and scp commands.

To add a node, run "leasehold init --join HOST" in the same directory as the first time.

To replace a failed node, on a new host or on the same one, find its ID with "leasehold cluster members" and run this in that directory:

  leasehold init --join HOST --replace ID

Then run the printed commands. They remove the old member, revoke its certificates, update all hosts, and start a node with a new ID.
A majority of the nodes must be running; otherwise see "leasehold recover".

To remove a node and revoke its certificates, run "leasehold init --remove ID". To change settings, see "leasehold config".
To re-create a lost bundle, use "leasehold pki bundle". To create only the CAs, use "leasehold pki init".`,
		Example: `  # Create a cluster on three hosts that have the package
  leasehold init root@host1 root@host2 root@host3

  # Create a cluster on this machine, without the package or root
  leasehold init --no-package 127.0.0.1:7443 127.0.0.1:7444 127.0.0.1:7445

  # Replace the failed node n3 with a node on host4
  leasehold init --join host4 --replace n3`,
		RunE: i.runE(func(_ *cobra.Command, hosts []string) error { return i.run(hosts) }),
	}
	flags := command.Flags()
	setting.List(flags, &i.balancers, "name", "NAME[:PORT] of a virtual IP address or shared load balancer, on port 7493 if omitted; kubeconfigs use the first; not needed with a proxy on each client's machine")
	flags.StringVar(&i.kubeadm, "kubeadm", "", "prepare to migrate Leases from kubeadm's etcd; --kubeadm=DIR sets kubeadm's certificate directory")
	flags.Lookup("kubeadm").NoOptDefVal = kubeadmPKI
	flags.BoolVar(&i.noPackage, "no-package", false, "create bundles that run without the package, systemd or root, in any directory")
	flags.BoolVar(&i.join, "join", false, "add the hosts to the existing cluster in --dir")
	flags.StringVar(&i.replace, "replace", "", "ID of the node that HOST replaces; implies --join")
	flags.StringVar(&i.remove, "remove", "", "ID of a node to remove; its certificates are revoked")
	i.place.registerAuthorities(flags)
	flags.IntVar(&i.place.days, "days", certificateDays, "validity of the node and admin certificates, in days")
	return command
}

func (i *installation) run(hosts []string) error {
	i.out.remedy = "init does not overwrite files: use another directory, or delete them if no cluster uses them"
	if err := i.place.validate(); err != nil {
		return err
	}
	if i.place.flags.Changed("remove") {
		return i.removeNode(hosts)
	}
	if err := i.plan(hosts); err != nil {
		return err
	}
	if err := i.openAuthorities(); err != nil {
		return err
	}
	added := i.site.Nodes[len(i.members):]
	for _, node := range added {
		if err := i.addCertificates(node); err != nil {
			return err
		}
	}
	if !i.join {
		if err := errors.Join(i.startSource(), i.addAdmin()); err != nil {
			return err
		}
	} else if err := i.inheritSettings(added[0]); err != nil {
		return err
	}
	i.tell(added)
	if err := errors.Join(i.addBundles(firstBundle, added...), i.addSite()); err != nil {
		return err
	}
	if i.join {
		return i.addChangeSteps(added)
	}
	i.addFirstSteps()
	return nil
}

func (i *installation) openAuthorities() error {
	clients, err := i.authority(i.place.ca, "ca")
	if err != nil {
		return err
	}
	peers, err := i.authority(i.place.peerCA, "peer-ca")
	if err != nil {
		return err
	}
	i.trusted = separate(clients, peers)
	return i.trusted.check()
}

// authority opens the user's own authority or that in --dir. For a new cluster it makes one if there is neither.
func (i *installation) authority(own KeyPair, name string) (*Authority, error) {
	if own.Cert != "" {
		return OpenAuthority(own)
	}
	files := KeyPairAt(filepath.Join(i.place.dir, name))
	if i.join || exists(files.Cert) || exists(files.Key) {
		return OpenAuthority(files)
	}
	return i.newAuthority(files, "leasehold-"+name)
}

func (i *installation) newAuthority(files KeyPair, name string) (*Authority, error) {
	cert, key, err := NewAuthority(name, max(authorityDays, i.place.days+1), time.Now())
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	i.out.pair(files, cert, key)
	return authorityOf(files, &pair, cert)
}

// addCertificates adds those of a new node, where pki node renews them.
func (i *installation) addCertificates(node siteNode) error {
	clients, names := i.trusted.users.by, i.site.names(node)
	server, peer, err := nodeTemplates(node.ID, names, nil)
	if err != nil {
		return err
	}
	if i.kubeadm != "" {
		if err := i.addEtcdPort(node, server); err != nil {
			return fmt.Errorf("--kubeadm: %w", err)
		}
	}
	var note strings.Builder
	clients.tellLeftOut(&note, clients.leaveOutLoopback(&server, names, time.Now()))
	i.note("%s", strings.TrimSpace(note.String()))
	return i.place.addNode(&i.out, filepath.Join(i.place.dir, node.ID), server, peer, i.trusted)
}

// addEtcdPort adds the certificate of the etcd port. kube-apiserver has one authority for all its etcds, so etcd's signs if it can.
func (i *installation) addEtcdPort(node siteNode, server x509.Certificate) error {
	files := KeyPairAt(filepath.Join(i.kubeadm, "etcd", "ca"))
	if err := checkRegular(files.Cert); err != nil {
		return err
	}
	data, err := smallfile.Read(files.Cert)
	if err != nil {
		return fmt.Errorf("%w; run this command as root on a control plane host, or specify --kubeadm=DIR", err)
	}
	etcdCAs := certificatesIn(data)
	if len(etcdCAs) == 0 {
		return fmt.Errorf("%s contains no certificate", files.Cert)
	}
	by := i.trusted.users.by
	if !exists(files.Key) {
		i.note("%s does not exist, so %s signs the certificates of the etcd ports; put both CAs in kube-apiserver's --etcd-cafile", files.Key, by.files.Cert)
	} else if by, err = OpenAuthority(files); err != nil {
		return err
	}
	by.leaveOutLoopback(&server, []string{"127.0.0.1"}, time.Now()) // kube-apiserver calls the balancer there
	i.out.public(i.kept(node, "etcd/ca.crt"), encode(etcdCAs))
	return i.place.addPair(&i.out, i.kept(node, "etcd/server"), server, by)
}

func (i *installation) addAdmin() error {
	clients := i.trusted.users.by
	cert, key, err := clients.Issue(adminTemplate(), i.place.days, time.Now())
	if err != nil {
		return err
	}
	admin, err := kubeconfig.EncodeCertificate(i.site.contexts(i.site.url()), clients.pem, "admin", cert, key)
	i.out.files = append(i.out.files, outputFile{adminFile, admin, 0o600})
	return err
}

// tell notes what is written, and what the cluster will not survive.
func (i *installation) tell(added []siteNode) {
	for _, node := range added {
		i.note("wrote %s, with the keys of node %s", node.fileName(firstBundle), node.ID)
		if node.API.port < firstFreePort {
			i.note("warning: node %s needs CAP_NET_BIND_SERVICE for port %d; see docs/operations/service.md", node.ID, node.API.port)
		}
	}
	if i.former != nil {
		i.note("retired %s in %s; the bundles revoke its certificates", i.former.ID, filepath.Join(i.place.dir, siteFile))
	}
	if len(i.members) == 0 {
		i.note("wrote %s, which has all permissions\nwrote %s, with the CA keys; keep it secret, and keep it for new clients, new nodes and renewals", adminFile, i.place.dir)
	}
	switch count := len(i.site.Nodes); {
	case count < 3:
		i.note("warning: with fewer than 3 nodes, the cluster is unavailable if any node fails")
	case count%2 == 0:
		i.note("warning: %d nodes tolerate no more failures than %d; use an odd number", count, count-1)
	}
	if len(i.site.Balancers) == 0 && len(i.site.Nodes) > 1 && i.kubeadm == "" && len(i.members) == 0 {
		i.note("note: with %s, kubectl uses only the first node; if it is down, use kubectl --context %s", adminFile, i.site.contextName(1))
	}
}
