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
		Short: "Renew the certificates of all nodes that init made, as a bundle for each host",
		Long: `Renew the certificates of all nodes that leasehold init made: API, peer and, with --kubeadm, the etcd port.

HOST-renewed.tar holds only certificates and keys, so it replaces no configuration. Names and lifetimes stay as they are.
The nodes reload the files without a restart. To renew one node, or to change its names, use leasehold pki node --force.`,
		Example: "  leasehold pki renew",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return i.renew(cmd.OutOrStdout())
		},
	}
	i.place.registerAuthorities(command.Flags())
	command.Flags().IntVar(&i.place.days, "days", certificateDays, "validity in days; unless it is set, that of the certificates that are replaced")
	command.Flags().StringVar(&i.kubeadm, "kubeadm", "", "kubeadm's directory of certificates (default the one that init used)")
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
		return fmt.Errorf("there is no %s: run this where you ran leasehold init, or use leasehold pki node --force", filepath.Join(i.place.dir, siteFile))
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
				return fmt.Errorf("the etcd ports need etcd's CA, and there is no %s: run this as root on a control plane host, or give --kubeadm DIR", files.Key)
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
		return fmt.Errorf("%s is missing or was not signed by %s: use leasehold pki node for this node or, if it was removed, delete its entry in %s",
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
