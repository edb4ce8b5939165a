package pki

import (
	"crypto/x509"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"
)

func pkiRenewCommand() *cobra.Command {
	i := installation{place: pkiPlace{force: true}, out: output{force: true}}
	command := &cobra.Command{
		Use:   "renew",
		Short: "Renew the certificates of all nodes",
		Long: `Renew the certificates of all nodes that "leasehold init" created: server, peer and, for kubeadm, the etcd port. Run this command
where you ran init, and then run the commands that it prints.

It writes HOST-renewed.tar for each host. These bundles contain only certificates and keys, with the same names and validity period as
before. The nodes reload them without a restart.

To renew one node or change its names, use "leasehold pki node --force". To renew a client, use "leasehold kubeconfig --force".`,
		Example: `  # Renew all nodes
  leasehold pki renew

  # Renew all nodes for 90 days
  leasehold pki renew --days 90`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return i.renew(cmd.OutOrStdout())
		},
	}
	i.place.registerAuthorities(command.Flags())
	command.Flags().IntVar(&i.place.days, "days", certificateDays, "validity of the new certificates, in days; if not set, the previous validity is kept")
	command.Flags().StringVar(&i.kubeadm, "kubeadm", "", "kubeadm's certificate directory (default the one that init used)")
	return command
}

func (i *installation) renew(stdout io.Writer) (err error) {
	if err := i.place.validate(); err != nil {
		return err
	}
	if i.site, err = readSite(i.place.dir); err != nil {
		return err
	}
	if i.site == nil {
		return errNoSite(i.place.dir)
	}
	i.recallKubeadm()
	clients, err := i.place.clients()
	if err != nil {
		return err
	}
	peers, err := i.place.peers(clients)
	if err != nil {
		return err
	}
	var bundles []*bundle
	for _, node := range i.site.Nodes {
		b := &bundle{site: i.site, node: node, renewed: true}
		if err := i.renewBundle(b, clients, peers); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		bundles = append(bundles, b)
	}
	if err := i.out.write(); err != nil {
		return err
	}
	i.tellRenewalSteps(stdout, bundles)
	return nil
}

func (i *installation) renewBundle(b *bundle, clients, peers *Authority) error {
	dir, etcdDir := filepath.Join(i.place.dir, b.node.ID), i.etcdDir(b.node)
	if err := i.renewPair(b, "", filepath.Join(dir, "server"), serverTemplate(b.node.ID), clients); err != nil {
		return err
	}
	if err := i.renewPair(b, "", filepath.Join(dir, "peer"), peerTemplate(b.node.ID), peers); err != nil {
		return err
	}
	if exists(etcdDir) {
		signer := clients // init uses it if it lacks the key of etcd's CA
		if !i.signed(filepath.Join(etcdDir, "server"), clients) {
			files := KeyPairAt(filepath.Join(i.kubeadm, "etcd", "ca"))
			if !exists(files.Key) {
				return fmt.Errorf("the etcd ports need etcd's CA, but %s does not exist; "+
					"run this command as root on a control plane host, or specify --kubeadm DIR", files.Key)
			}
			var err error
			if signer, err = OpenAuthority(files); err != nil {
				return err
			}
		}
		if err := i.renewPair(b, "etcd", filepath.Join(etcdDir, "server"), serverTemplate(b.node.ID), signer); err != nil {
			return err
		}
	}
	return i.addArchive(b)
}

// renewPair replaces base.crt and base.key, and adds them to a directory of the bundle. The CA must be the same, or clients would
// reject the new certificate.
func (i *installation) renewPair(b *bundle, dir, base string, template x509.Certificate, by *Authority) error {
	if !i.signed(base, by) {
		return fmt.Errorf("%s is missing or was not signed by %s; renew this node with leasehold pki node or, if it was removed, delete its entry in %s",
			KeyPairAt(base).Cert, by.files.Cert, siteFile)
	}
	former := i.place.replaced(KeyPairAt(base).Cert, io.Discard)
	template.DNSNames, template.IPAddresses = former.DNSNames, former.IPAddresses
	var own output
	if err := i.place.addPair(&own, base, template, by); err != nil {
		return err
	}
	b.addFiles(dir, own.files)
	i.out.files = append(i.out.files, own.files...)
	return nil
}

func (i *installation) signed(base string, by *Authority) bool {
	former := i.place.replaced(KeyPairAt(base).Cert, io.Discard)
	return former != nil && former.CheckSignatureFrom(by.cert) == nil
}
