package pki

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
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

	copySettings = "if you changed serve.yaml or the RBAC files in rights/ on the other nodes, make the same changes on the new host before its node starts"
)

// installation is one run of init.
type installation struct {
	place     pkiPlace
	balancers []string
	kubeadm   string // kubeadm's directory of certificates, or ""
	noPackage bool
	join      bool
	replace   string // ID of a node

	site    *site
	members []siteNode // those of site that were there before
	former  *siteNode  // the one that is replaced, or nil; it is in neither site nor members
	trusted *separation
	out     output
	notes   []string // for standard error, once the files are written
}

// InitCommand returns the command init, which makes all files of a cluster.
func InitCommand() *cobra.Command {
	var i installation
	command := &cobra.Command{
		Use:   "init [USER@]HOST[:PORT]...",
		Short: "Create a cluster, or add or replace a node",
		Long: `Generate the certificates and configuration of a new cluster, and print the commands that start it. Specify 3 or 5 hosts.
init does not contact them: run the printed commands yourself. It writes:

  HOST.tar          bundle with the certificates and configuration of a host
  admin.kubeconfig  credentials of an administrator with all permissions
  pki/              CA keys and the list of nodes; keep it safe and secret

By default, the printed commands need sudo and the leasehold package (.deb or .rpm) on each host. With --no-package they need only the
leasehold binary in PATH, and any user can run them.

A node serves clients on PORT (default 7443) and the other nodes on PORT+100. USER is used only in the printed ssh and scp commands.

To add a node, run "leasehold init --join HOST" in the same directory as the first time.

To replace a failed node, on a new host or on the same one, find its ID with "leasehold cluster members" and run this in that directory:

  leasehold init --join HOST --replace ID

Then run the printed commands. They remove the old member, start a node with a new ID, and update the load balancers and admin.kubeconfig.
A majority of the nodes must be running; otherwise see "leasehold recover".

To re-create a lost bundle, use "leasehold pki bundle". To create only the CAs, use "leasehold pki init".`,
		Example: `  # Create a cluster on three hosts that have the package
  leasehold init root@host1 root@host2 root@host3

  # Create a cluster on this machine, without the package or root
  leasehold init --no-package 127.0.0.1:7443 127.0.0.1:7444 127.0.0.1:7445

  # Replace the failed node n3 with a node on host4
  leasehold init --join host4 --replace n3`,
		RunE: func(cmd *cobra.Command, hosts []string) error {
			return i.run(hosts, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := command.Flags()
	setting.List(flags, &i.balancers, "name", "NAME[:PORT] of a virtual IP address or shared load balancer, on port 7493 if omitted; kubeconfigs use the first; not needed with a proxy on each client's machine")
	flags.StringVar(&i.kubeadm, "kubeadm", "", "prepare to migrate Leases from kubeadm's etcd; --kubeadm=DIR sets kubeadm's certificate directory")
	flags.Lookup("kubeadm").NoOptDefVal = kubeadmPKI
	flags.BoolVar(&i.noPackage, "no-package", false, "create bundles that run without the package, systemd or root, in any directory")
	flags.BoolVar(&i.join, "join", false, "add the hosts to the existing cluster in --dir")
	flags.StringVar(&i.replace, "replace", "", "ID of the node that HOST replaces; implies --join")
	i.place.registerAuthorities(flags)
	flags.IntVar(&i.place.days, "days", certificateDays, "validity of the node and admin certificates, in days")
	return command
}

func (i *installation) run(hosts []string, stdout, stderr io.Writer) error {
	i.out.remedy = "init does not overwrite files: use another directory, or delete them if no cluster uses them"
	if err := i.place.validate(); err != nil {
		return err
	}
	if err := i.plan(hosts); err != nil {
		return err
	}
	if err := i.openAuthorities(); err != nil {
		return err
	}
	var bundles []*bundle
	for _, node := range i.site.Nodes[len(i.members):] {
		b, err := i.addBundle(node)
		if err != nil {
			return err
		}
		bundles = append(bundles, b)
	}
	if err := i.write(); err != nil {
		return err
	}
	i.tell(stderr, bundles)
	i.tellSteps(stdout, bundles)
	return nil
}

// plan sets site and members.
func (i *installation) plan(hosts []string) (err error) {
	if len(hosts) == 0 {
		return errors.New("no hosts specified; for example: leasehold init host1 host2 host3")
	}
	if i.place.dir == "" {
		return errors.New("--dir must not be empty")
	}
	replacing := i.place.flags.Changed("replace")
	if replacing && len(hosts) > 1 {
		return errors.New("--replace takes exactly one host; replace one node at a time")
	}
	i.join = i.join || replacing
	if i.site, err = readSite(i.place.dir); err != nil {
		return err
	}
	switch {
	case i.join && i.site == nil:
		return errNoSite(i.place.dir)
	case i.join && (len(i.balancers) > 0 || i.noPackage && !i.site.NoPackage):
		return fmt.Errorf("--name and --no-package cannot be used with --join, which reads them from %s", filepath.Join(i.place.dir, siteFile))
	case i.join:
		i.members = slices.Clone(i.site.Nodes)
		i.recallKubeadm()
	case i.site != nil || hasNodes(i.place.dir):
		return fmt.Errorf("%s already belongs to a cluster, so nothing was changed; use --join to add a node, --replace to replace one, "+
			"leasehold pki bundle to re-create a lost bundle, or another directory for a second cluster", i.place.dir)
	default:
		i.site = &site{NoPackage: i.noPackage}
	}
	if i.kubeadm != "" && i.site.NoPackage {
		return errors.New("--kubeadm cannot be used with --no-package, because it needs the package's systemd services")
	}
	if i.site.Kubeadm = ""; i.kubeadm != "" && i.kubeadm != kubeadmPKI {
		if i.site.Kubeadm, err = filepath.Abs(i.kubeadm); err != nil {
			return fmt.Errorf("--kubeadm: %w", err)
		}
	}
	for _, text := range i.balancers {
		at, err := parseAddress(text, proxyPort)
		if err != nil {
			return fmt.Errorf("--name: %w", err)
		}
		i.site.Balancers = append(i.site.Balancers, at)
	}
	if replacing {
		former, others, err := i.site.split(i.replace, i.place.dir)
		if err != nil {
			return fmt.Errorf("--replace: %w", err)
		}
		if len(others) == 0 {
			return fmt.Errorf("--replace: %s is the only node, so there is no cluster to join; see leasehold snapshot restore", former.ID)
		}
		i.former, i.members = &former, others
	}
	if count := len(i.members) + len(hosts); count > maxNodes {
		return fmt.Errorf("too many hosts (%d): specify at most %d, usually 3 or 5", count, maxNodes)
	}
	for _, text := range hosts {
		if err := i.addHost(text); err != nil {
			return err
		}
	}
	if replacing { // only now, so that the new node got another ID
		i.site.Nodes = slices.DeleteFunc(i.site.Nodes, func(node siteNode) bool { return node.ID == i.replace })
	}
	return i.site.validate()
}

func (i *installation) addHost(text string) error {
	user, at, err := parseHost(text)
	if err != nil {
		return err
	}
	for _, member := range i.members {
		if member.API.sameHost(at) && (member.API.port == at.port || !i.site.NoPackage) {
			return fmt.Errorf("%s is already node %s: if it was reinstalled or lost its data, use --replace %[2]s; "+
				"if only its bundle is lost, see leasehold pki bundle --help", member.API, member.ID)
		}
	}
	if i.former != nil && i.former.API.sameHost(at) {
		user = cmp.Or(user, i.former.SSHUser)
	}
	i.site.add(user, at, i.place.dir)
	return nil
}

// recallKubeadm sets kubeadm as for the first nodes, unless the flag is given. The site does not note the default, so that v0.3.1 can read it.
func (i *installation) recallKubeadm() {
	i.kubeadm = cmp.Or(i.kubeadm, i.site.Kubeadm)
	if i.kubeadm == "" && slices.ContainsFunc(i.site.Nodes, func(node siteNode) bool { return exists(i.etcdDir(node)) }) {
		i.kubeadm = kubeadmPKI
	}
}

// etcdDir returns the directory of the certificate of a node's etcd port.
func (i *installation) etcdDir(node siteNode) string {
	return filepath.Join(i.place.dir, "etcd-"+node.ID)
}

// hasNodes reports whether dir has the certificates of a node. A second cluster of its peer authority could pose as the first.
func hasNodes(dir string) bool {
	entries, _ := os.ReadDir(dir) // writing reports a directory that cannot be used
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool { return exists(filepath.Join(dir, entry.Name(), "peer.crt")) })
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
	cert, key, err := NewAuthority("leasehold-"+name, max(authorityDays, i.place.days+1), time.Now())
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

// addBundle adds a node's bundle to the output, and its certificates where pki node renews them.
func (i *installation) addBundle(node siteNode) (*bundle, error) {
	clients, names, now := i.trusted.users.by, i.site.names(node), time.Now()
	server, peer, err := nodeTemplates(node.ID, names, nil)
	if err != nil {
		return nil, err
	}
	b := &bundle{site: i.site, node: node, join: i.members, kubeadm: i.kubeadm != ""}
	if b.kubeadm {
		if err := i.addEtcdPort(b, server); err != nil {
			return nil, fmt.Errorf("--kubeadm: %w", err)
		}
	}
	var note strings.Builder
	clients.tellLeftOut(&note, clients.leaveOutLoopback(&server, names, now))
	i.note(note.String())
	var own output
	if err := i.place.addNode(&own, filepath.Join(i.place.dir, node.ID), server, peer, i.trusted); err != nil {
		return nil, err
	}
	b.addFiles("", own.files)
	b.addConfiguration(clients.pem)
	i.out.files = append(i.out.files, own.files...)
	return b, i.addArchive(b)
}

func (i *installation) addArchive(b *bundle) error {
	data, err := b.archive(time.Now())
	i.out.files = append(i.out.files, outputFile{b.fileName(), data, 0o600})
	return err
}

// addEtcdPort adds the certificate of the etcd port. kube-apiserver has one authority for all its etcds, so etcd's signs if it can.
func (i *installation) addEtcdPort(b *bundle, server x509.Certificate) error {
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
		i.note(fmt.Sprintf("%s does not exist, so %s signs the certificates of the etcd ports; put both CAs in kube-apiserver's --etcd-cafile\n", files.Key, by.files.Cert))
	} else if by, err = OpenAuthority(files); err != nil {
		return err
	}
	by.leaveOutLoopback(&server, []string{"127.0.0.1"}, time.Now()) // kube-apiserver calls the balancer there
	var own output
	dir := i.etcdDir(b.node)
	if err := i.place.addPair(&own, filepath.Join(dir, "server"), server, by); err != nil {
		return err
	}
	own.public(filepath.Join(dir, "ca.crt"), encode(etcdCAs))
	b.addFiles("etcd", own.files)
	i.out.files = append(i.out.files, own.files...)
	return nil
}

// write adds the administrator's kubeconfig and the site, and puts all files in place.
func (i *installation) write() error {
	noted, err := i.site.encode()
	if err != nil {
		return err
	}
	path := filepath.Join(i.place.dir, siteFile)
	if i.join {
		again := output{force: true}
		if i.former != nil { // the bundle of the replaced node is of no more use
			name := (&bundle{node: *i.former}).fileName()
			if k := slices.IndexFunc(i.out.files, func(file outputFile) bool { return file.path == name }); k >= 0 {
				again.files = append(again.files, i.out.files[k])
				i.out.files = slices.Delete(i.out.files, k, k+1)
			}
		}
		again.public(path, noted)
		if err := i.out.write(); err != nil {
			return err
		}
		if err := again.write(); err != nil {
			i.out.takeBack(i.out.files)
			return err
		}
		return nil
	}
	clients := i.trusted.users.by
	cert, key, err := clients.Issue(adminTemplate(), i.place.days, time.Now())
	if err != nil {
		return err
	}
	admin, err := kubeconfig.EncodeCertificate(i.site.contexts(i.site.url()), clients.pem, "admin", cert, key)
	if err != nil {
		return err
	}
	i.out.files = append(i.out.files, outputFile{adminFile, admin, 0o600}, outputFile{path, noted, 0o644})
	return i.out.write()
}

func (i *installation) note(text string) {
	if !slices.Contains(i.notes, text) {
		i.notes = append(i.notes, text)
	}
}

// tell prints what was written, and what the cluster will not survive.
func (i *installation) tell(out io.Writer, bundles []*bundle) {
	for _, b := range bundles {
		fmt.Fprintf(out, "wrote %s, with the keys of node %s\n", b.fileName(), b.node.ID)
		if b.node.API.port < firstFreePort {
			fmt.Fprintf(out, "warning: node %s needs CAP_NET_BIND_SERVICE for port %d; see docs/operations/service.md\n", b.node.ID, b.node.API.port)
		}
	}
	if i.former != nil {
		fmt.Fprintf(out, "recorded %s in place of %s in %s; the steps below change the cluster\n", bundles[0].node.ID, i.former.ID, filepath.Join(i.place.dir, siteFile))
	}
	if i.join {
		fmt.Fprintln(out, copySettings)
	} else {
		fmt.Fprintf(out, "wrote %s, which has all permissions\nwrote %s, with the CA keys; keep it secret, and keep it for new clients, new nodes and renewals\n", adminFile, i.place.dir)
	}
	fmt.Fprint(out, strings.Join(i.notes, ""))
	switch count := len(i.site.Nodes); {
	case count < 3:
		fmt.Fprintln(out, "warning: with fewer than 3 nodes, the cluster is unavailable if any node fails")
	case count%2 == 0:
		fmt.Fprintf(out, "warning: %d nodes tolerate no more failures than %d; use an odd number\n", count, count-1)
	}
	if len(i.site.Balancers) == 0 && len(i.site.Nodes) > 1 && i.kubeadm == "" && !i.join {
		fmt.Fprintf(out, "note: with %s, kubectl uses only the first node; if it is down, use kubectl --context %s\n", adminFile, i.site.contextName(1))
	}
}
