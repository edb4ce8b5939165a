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
)

// installation is one run of init.
type installation struct {
	place     pkiPlace
	balancers []string
	kubeadm   string // kubeadm's directory of certificates, or ""
	noPackage bool
	join      bool

	site    *site
	members []siteNode // those of site that were there before
	trusted *separation
	out     output
	notes   []string // for standard error, once the files are written
}

// InitCommand returns the command init, which makes all files of a cluster.
func InitCommand() *cobra.Command {
	var i installation
	command := &cobra.Command{
		Use:   "init HOST[:PORT]...",
		Short: "Make all files of a new cluster: a bundle for each host, and the administrator's kubeconfig",
		Long: `Make all files of a new cluster, and print the commands that start it.

HOST.tar has the certificates of a host, its serve.yaml, the configuration of its balancer and a directory for rights.
admin.kubeconfig may do everything. The keys of the authorities stay in --dir. No file is ever replaced, and no host is contacted.

A node serves clients at PORT, by default 7443, and the other nodes at PORT+100.`,
		Example: "  leasehold init host1 host2 host3 --name leases.example.org",
		RunE: func(cmd *cobra.Command, hosts []string) error {
			return i.run(hosts, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := command.Flags()
	setting.List(flags, &i.balancers, "name", "NAME[:PORT] of a balancer in front of the nodes, by default at port 7493; kubeconfigs get the first")
	flags.StringVar(&i.kubeadm, "kubeadm", "", "add what a move of Leases from kubeadm's etcd needs; --kubeadm=DIR names kubeadm's certificates")
	flags.Lookup("kubeadm").NoOptDefVal = kubeadmPKI
	flags.BoolVar(&i.noPackage, "no-package", false, "make bundles that any user can unpack and run in any directory")
	flags.BoolVar(&i.join, "join", false, "make bundles for further nodes of the cluster in --dir")
	i.place.registerAuthorities(flags)
	flags.IntVar(&i.place.days, "days", certificateDays, "validity of the nodes' and the administrator's certificates in days")
	return command
}

func (i *installation) run(hosts []string, stdout, stderr io.Writer) error {
	i.out.remedy = "init replaces no file: use another directory, or remove what no cluster uses"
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
		return errors.New("name the hosts, as in: leasehold init host1 host2 host3")
	}
	if i.place.dir == "" {
		return errors.New("--dir: cannot be empty")
	}
	if i.site, err = readSite(i.place.dir); err != nil {
		return err
	}
	switch {
	case i.join && i.site == nil:
		return fmt.Errorf("--join: there is no %s, which init writes for a new cluster; leasehold pki node makes the certificates of any other", filepath.Join(i.place.dir, siteFile))
	case i.join && (len(i.balancers) > 0 || i.noPackage && !i.site.NoPackage):
		return fmt.Errorf("--join: takes --name and --no-package from %s", filepath.Join(i.place.dir, siteFile))
	case i.join:
		i.members = slices.Clone(i.site.Nodes)
		i.recallKubeadm()
	case i.site != nil || hasNodes(i.place.dir):
		return fmt.Errorf("%s belongs to a cluster already, and nothing was changed: init --join adds a node, pki node --force renews one, "+
			"and a second cluster needs a directory of its own", i.place.dir)
	default:
		i.site = &site{NoPackage: i.noPackage}
	}
	if i.kubeadm != "" && i.site.NoPackage {
		return errors.New("--kubeadm: needs the package's services, so it cannot go with --no-package")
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
	if count := len(i.members) + len(hosts); count > maxNodes {
		return fmt.Errorf("%d hosts: give at most %d, usually 3 or 5", count, maxNodes)
	}
	for _, text := range hosts {
		at, err := parseAddress(text, apiPort)
		if err != nil {
			return err
		}
		i.site.add(at, i.place.dir)
	}
	return i.site.validate()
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
		return fmt.Errorf("%w: run this as root on a control plane host, or give --kubeadm=DIR", err)
	}
	etcdCAs := certificatesIn(data)
	if len(etcdCAs) == 0 {
		return fmt.Errorf("%s holds no certificate", files.Cert)
	}
	by := i.trusted.users.by
	if !exists(files.Key) {
		i.note(fmt.Sprintf("there is no %s, so %s signs for the etcd ports: give kube-apiserver an --etcd-cafile with both authorities\n", files.Key, by.files.Cert))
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
		if err := i.out.write(); err != nil {
			return err
		}
		again := output{force: true, files: []outputFile{{path, noted, 0o644}}}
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
			fmt.Fprintf(out, "warning: node %s needs CAP_NET_BIND_SERVICE for port %d: see docs/operations/service.md\n", b.node.ID, b.node.API.port)
		}
	}
	if i.join {
		fmt.Fprintln(out, "if the other nodes have further settings or files of rights, give a new node the same before it starts")
	} else {
		fmt.Fprintf(out, "wrote %s, which may do everything, and %s: keep that secret, new clients and renewals need it\n", adminFile, i.place.dir)
	}
	fmt.Fprint(out, strings.Join(i.notes, ""))
	switch count := len(i.site.Nodes); {
	case count < 3:
		fmt.Fprintln(out, "warning: with fewer than 3 nodes, the cluster stops when any one fails")
	case count%2 == 0:
		fmt.Fprintf(out, "warning: %d nodes survive no more failures than %d\n", count, count-1)
	}
	if len(i.site.Balancers) == 0 && len(i.site.Nodes) > 1 && i.kubeadm == "" && !i.join {
		fmt.Fprintln(out, withoutBalancer)
	}
}
