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

It writes HOST-renewed.tar for each host. The certificates have the same names and validity period as before, and the nodes reload them
without a restart.

To renew one node or change its names, use "leasehold pki node --force". To renew a client, use "leasehold kubeconfig --force".`,
		Example: `  # Renew all nodes
  leasehold pki renew

  # Renew all nodes for 90 days
  leasehold pki renew --days 90`,
		Args: cobra.NoArgs,
		RunE: i.runE(func(*cobra.Command, []string) error { return i.renew() }),
	}
	i.place.registerAuthorities(command.Flags())
	command.Flags().IntVar(&i.place.days, "days", certificateDays, "validity of the new certificates, in days; if not set, the previous validity is kept")
	command.Flags().StringVar(&i.kubeadm, "kubeadm", "", "kubeadm's certificate directory (default the one that init used)")
	return command
}

func (i *installation) renew() error {
	if err := i.place.validate(); err != nil {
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
	for _, node := range i.site.Nodes {
		if err := i.renewNode(node, clients, peers); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	i.step("# Renew the admin kubeconfig. Do the same for every other user, and copy each file to its client.")
	i.addAdminStep()
	i.addDeliverySteps(renewedBundle)
	return i.addBundles(renewedBundle, i.site.Nodes...)
}

func (i *installation) renewNode(node siteNode, clients, peers *Authority) error {
	if err := i.renewPair(i.kept(node, "server"), serverTemplate(node.ID), clients); err != nil {
		return err
	}
	if err := i.renewPair(i.kept(node, "peer"), peerTemplate(node.ID), peers); err != nil {
		return err
	}
	if i.hasEtcdPort(node) {
		signer := clients // init uses it if it lacks the key of etcd's CA
		if !i.signed(i.kept(node, "etcd/server"), clients) {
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
		return i.renewPair(i.kept(node, "etcd/server"), serverTemplate(node.ID), signer)
	}
	return nil
}

// renewPair replaces base.crt and base.key. The CA must be the same, or clients would reject the new certificate.
func (i *installation) renewPair(base string, template x509.Certificate, by *Authority) error {
	if !i.signed(base, by) {
		return fmt.Errorf("%s is missing or was not signed by %s; renew this node with leasehold pki node or, if it was removed, run leasehold init --remove",
			KeyPairAt(base).Cert, by.files.Cert)
	}
	return i.replacePair(base, template, by)
}

// replacePair keeps the names of base.crt.
func (i *installation) replacePair(base string, template x509.Certificate, by *Authority) error {
	if former := i.place.replaced(KeyPairAt(base).Cert, io.Discard); former != nil {
		template.DNSNames, template.IPAddresses = former.DNSNames, former.IPAddresses
	}
	return i.place.addPair(&i.out, base, template, by)
}

func (i *installation) signed(base string, by *Authority) bool {
	former := i.place.replaced(KeyPairAt(base).Cert, io.Discard)
	return former != nil && former.CheckSignatureFrom(by.cert) == nil
}
