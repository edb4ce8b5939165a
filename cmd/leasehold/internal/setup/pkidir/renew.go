package pkidir

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// Renewal is one run of pki renew.
type Renewal struct {
	Dir
	Kubeadm string // kubeadm's directory of certificates, or ""

	unattended bool      // shorten a certificate that would outlive its CA, instead of failing
	next       time.Time // when the first certificate that is not due will be
}

// Run renews the certificates of all nodes, and adminFile.
func (r *Renewal) Run(ctx context.Context) error {
	clients, peers, err := r.open()
	if err != nil {
		return err
	}
	if err := r.renewNodes(clients, peers); err != nil {
		return err
	}
	c, err := r.clientRenewal(ctx)
	if err != nil {
		return err
	}
	r.plan.askForDelivery()
	r.onlyCertificates = r.git().err != nil // that must not prevent a renewal
	return errors.Join(c.rewrite(adminFile), r.bundles().addBundles(renewedBundle, r.cluster.Nodes...))
}

func (r *Renewal) open() (clients, peers *ca.Authority, err error) {
	if err := r.Place.Validate(); err != nil {
		return nil, nil, err
	}
	if r.cluster == nil {
		return nil, nil, errNoSite(r.Place.Dir)
	}
	r.Kubeadm = r.recallKubeadm(r.Kubeadm)
	if clients, err = r.Place.Clients(); err == nil {
		peers, err = r.Place.Peers(clients)
	}
	return clients, peers, err
}

func (r *Renewal) renewNodes(clients, peers *ca.Authority) error {
	for _, node := range r.cluster.Nodes {
		if err := r.renewNode(node, clients, peers); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	return nil
}

func (r *Renewal) renewNode(node Node, clients, peers *ca.Authority) error {
	servers, err := r.Place.Servers(clients)
	if err != nil {
		return err
	}
	if err := r.renewPair(r.kept(node, "server"), ca.ServerTemplate(node.ID), servers); err != nil {
		return err
	}
	if err := r.renewPair(r.kept(node, "peer"), ca.PeerTemplate(node.ID), peers); err != nil {
		return err
	}
	if r.hasEtcdPort(node) {
		signer := servers // init uses it if it lacks the key of etcd's CA
		if !r.Place.Signed(r.kept(node, "etcd/server"), servers) {
			files := ca.KeyPairAt(filepath.Join(r.Kubeadm, "etcd", "ca"))
			if !fileset.Exists(files.Key) {
				return fmt.Errorf("renewing the etcd port certificates requires etcd's CA key, but %s does not exist\n"+
					"run this command as root on a control plane host, or specify --kubeadm DIR", files.Key)
			}
			if signer, err = ca.OpenAuthority(files); err != nil {
				return err
			}
		}
		return r.renewPair(r.kept(node, "etcd/server"), ca.ServerTemplate(node.ID), signer)
	}
	return nil
}

// renewPair replaces base.crt and base.key. The CA must be the same, or clients would reject the new certificate.
func (r *Renewal) renewPair(base string, template x509.Certificate, by *ca.Authority) error {
	if !r.Place.Signed(base, by) {
		return fmt.Errorf("%s is missing or was not signed by %s\nrenew this node with `leasehold pki node`. If the node was removed from the cluster, run `leasehold init --remove` instead",
			ca.KeyPairAt(base).Cert, by.Files.Cert)
	}
	if r.unattended {
		if err := r.checkAuthority(by, r.Place.Replaced(ca.KeyPairAt(base).Cert, io.Discard)); err != nil {
			return err
		}
	}
	return r.Place.ReplacePair(&r.Out, base, template, by)
}
