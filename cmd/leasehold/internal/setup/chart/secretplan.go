package chart

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/httpapi/pemfile"
)

// The label of the Secrets that pki secrets made. It changes no others.
const managedBy, manager = "app.kubernetes.io/managed-by", "leasehold-pki"

// authorityKey is where cert-manager, too, puts the authority in a Secret.
const authorityKey = "ca.crt"

// secretPlan collects changes, so that no Secret is written before all have been read and checked.
type secretPlan struct {
	store   *secretStore
	days    int
	now     time.Time
	revoked *revocation.List
	service net.IP           // a further address of the server, if its CA permits it
	changes []*corev1.Secret // an authority before what it signs: of two concurrent runs, only the one that stored it goes on
}

// prepare finds the changes that the two families need. It prints notes and warnings to out.
func (p *secretPlan) prepare(ctx context.Context, clients, peers family, out io.Writer) error {
	ofClients, err := p.read(ctx, clients)
	if err != nil {
		return err
	}
	ofPeers, err := p.read(ctx, peers)
	if err != nil {
		return err
	}
	if ofPeers.by.Same(ofClients.by) {
		return fmt.Errorf("secrets %s and %s contain the same CA, so any client could impersonate a node; use a separate CA for peers", clients.authority, peers.authority)
	}
	trusted := ca.Separate(ofClients.by, ofPeers.by)
	if err := trusted.Check(); err != nil {
		return err
	}
	if server := &ofClients.leaves[0].template; p.service != nil && !slices.ContainsFunc(server.IPAddresses, p.service.Equal) {
		if ofClients.by.TryName(p.service.String(), p.now) == nil {
			server.IPAddresses = append(server.IPAddresses, p.service)
		} else {
			fmt.Fprintf(out, "warning: the CA in secret %s is not permitted to sign certificates for the ClusterIP %s. Clients that connect to this IP address must set tls-server-name in their kubeconfig\n", clients.authority, p.service)
		}
	}
	trusted.Users.Tell(out, "ca.crt of secret "+clients.leaves[0].secret)
	trusted.Peers.Tell(out, "ca.crt of the peers' secrets")
	if err := p.prepareFamily(ofClients, ca.Encode(trusted.Users.Trusted)); err != nil {
		return err
	}
	return p.prepareFamily(ofPeers, ca.Encode(trusted.Peers.Trusted))
}

// familySecrets holds the Secrets of a family as they were read. root has a new authority if it is not stored.
type familySecrets struct {
	family
	root    *corev1.Secret
	by      *ca.Authority
	current []*corev1.Secret // one for each of leaves
}

func (p *secretPlan) read(ctx context.Context, f family) (*familySecrets, error) {
	root, err := p.store.read(ctx, f.authority)
	if err != nil {
		return nil, err
	}
	if !stored(root) {
		cert, key, err := ca.NewAuthority(f.authority, ca.AuthorityDays, p.now)
		if err != nil {
			return nil, err
		}
		root.Data = secretData(cert, key, cert)
	}
	found := &familySecrets{family: f, root: root}
	if found.by, err = authorityIn(root); err != nil {
		return nil, err
	}
	for _, one := range f.leaves {
		current, err := p.store.read(ctx, one.secret)
		switch {
		case err != nil:
			return nil, err
		case current.Labels[managedBy] != manager:
			return nil, fmt.Errorf("secret %s lacks the label %s=%s, so this command does not manage it. Delete the secret, or use another --prefix or --id", one.secret, managedBy, manager)
		case stored(current) && !stored(root):
			return nil, fmt.Errorf("secret %s exists, but its CA secret %s does not. "+
				"Restore the CA secret. To start with a new CA instead, delete all Secrets with certificates from the old CA", one.secret, f.authority)
		}
		found.current = append(found.current, current)
	}
	return found, nil
}

// prepareFamily finds the changes of one family. forNodes is the ca.crt of the nodes' Secrets.
func (p *secretPlan) prepareFamily(f *familySecrets, forNodes []byte) error {
	if !stored(f.root) {
		p.changes = append(p.changes, f.root)
	}
	for i, one := range f.leaves {
		authorities := f.by.PEM
		if one.ofNode {
			authorities = forNodes
		}
		f.by.LeaveOutLoopback(&one.template, f.names, p.now)
		if err := p.prepareLeaf(f.current[i], one, f.by, authorities); err != nil {
			return err
		}
	}
	return nil
}

func (p *secretPlan) prepareLeaf(current *corev1.Secret, one leaf, by *ca.Authority, authorities []byte) error {
	pair, err := pairIn(current)
	if err == nil && by.Vouches(pair.Leaf, one.template) && !due(pair.Leaf, p.now) && !p.revokes(one, pair.Leaf) &&
		bytes.Equal(current.Data[authorityKey], authorities) {
		return nil
	}
	at, _ := p.issueTime(one) // a revoked user gets a Secret too, or Pods that mount it would not start
	days := min(p.days, int(by.Cert.NotAfter.Sub(at)/ca.Day))
	if days < 1 {
		return fmt.Errorf("the CA in %s is valid only until %s; replace it with a new CA", by.Files.Cert, by.Cert.NotAfter.UTC().Format(time.RFC3339))
	}
	cert, key, err := by.Issue(one.template, days, at)
	if err != nil {
		return err
	}
	kubeconfig := current.Data[kubeconfigKey]
	if current.Data = secretData(cert, key, authorities); kubeconfig != nil {
		current.Data[kubeconfigKey] = kubeconfig
	}
	p.changes = append(p.changes, current)
	return nil
}

func secretData(cert, key, authority []byte) map[string][]byte {
	return map[string][]byte{corev1.TLSCertKey: cert, corev1.TLSPrivateKeyKey: key, authorityKey: authority}
}

// write stores the changes and prints each. It stops at the first failure.
func (p *secretPlan) write(ctx context.Context, out io.Writer) error {
	if len(p.changes) == 0 {
		fmt.Fprintln(out, "all Secrets are up to date")
	}
	for _, secret := range p.changes {
		write, done := p.store.create, "created"
		if stored(secret) {
			write, done = p.store.update, "renewed"
		}
		if err := write(ctx, secret); err != nil {
			return fmt.Errorf("failed to write secret %s: %w", secret.Name, err)
		}
		fmt.Fprintf(out, "secret/%s %s\n", secret.Name, done)
	}
	return nil
}

func authorityIn(secret *corev1.Secret) (*ca.Authority, error) {
	name := "secret " + secret.Name
	pair, err := pairIn(secret)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	all, err := pemfile.Certificates(secret.Data[corev1.TLSCertKey])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return ca.AuthorityOf(ca.KeyPair{Cert: name}, &pair, pemfile.Encode(all))
}

func pairIn(secret *corev1.Secret) (tls.Certificate, error) {
	return tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
}

// due reports whether now is outside the first two thirds of a certificate's validity.
func due(cert *x509.Certificate, now time.Time) bool {
	return now.Before(cert.NotBefore) || cert.NotAfter.Sub(now) < cert.NotAfter.Sub(cert.NotBefore)/3
}
