package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

func pkiNodeCommand() *cobra.Command {
	var (
		place   pkiPlace
		id, dir string
		names   []string
		keep    bool
	)
	command := &cobra.Command{
		Use:   "node --id ID [--name HOST]...",
		Short: "Create or renew the certificates of one node",
		Long: `Create the server and peer certificates of one node, with their keys and the CA certificates, in a directory that you copy to its
host. A new node needs a --name for every name and address that clients use to reach it, including that of the load balancer.

With --force, the command renews the certificates and keeps their names. The node reloads the files without a restart.

If "leasehold init" created the cluster, use "leasehold pki renew" to renew all nodes, and "leasehold init --join" to add one.`,
		Example: `  # Create the certificates of n1 in pki/n1
  leasehold pki node --id n1 --name host1 --name leases.example.org

  # Renew them
  leasehold pki node --id n1 --force`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := place.validate(); err != nil {
				return err
			}
			if dir == "" {
				dir = filepath.Join(place.dir, id)
			}
			var former *x509.Certificate
			if keep {
				former = place.replaced(KeyPairAt(filepath.Join(dir, "server")).Cert, cmd.ErrOrStderr())
			}
			server, peer, err := nodeTemplates(id, names, former)
			if err != nil {
				return err
			}
			kept := keepNames(&server, former)
			clients, err := place.clients()
			if err != nil {
				return err
			}
			peers, err := place.peers(clients)
			if err != nil {
				return err
			}
			trusted := separate(clients, peers)
			if err := trusted.check(); err != nil {
				return err
			}
			if place.force {
				trusted.keepFormer(dir)
			}
			leftOut := clients.leaveOutLoopback(&server, names, time.Now())
			out := output{force: place.force}
			if err := place.addNode(&out, dir, server, peer, trusted); err != nil {
				if len(kept) > 0 && errors.Is(err, errNameNotAllowed) {
					err = fmt.Errorf("%w; use --keep-names=false to drop the names of the previous certificate", err)
				}
				return err
			}
			if err := out.tell(cmd, place.dir); err != nil {
				return err
			}
			trusted.users.tell(cmd.ErrOrStderr(), filepath.Join(dir, "ca.crt"))
			trusted.peers.tell(cmd.ErrOrStderr(), filepath.Join(dir, "peer-ca.crt"))
			if len(trusted.users.leftOut()) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "clients verify the node with %s, which has the whole chain\n", filepath.Join(dir, "server-ca.crt"))
			}
			tellNames(cmd.ErrOrStderr(), KeyPairAt(filepath.Join(dir, "server")).Cert, &server, kept)
			clients.tellLeftOut(cmd.ErrOrStderr(), leftOut)
			return nil
		},
	}
	flags := command.Flags()
	flags.StringVar(&id, "id", "", "ID of the node, as in serve --id")
	setting.List(flags, &names, "name", "DNS name or IP address of the node or its load balancer; localhost is added if the CA permits it")
	flags.BoolVar(&keep, "keep-names", true, "with --force, keep the names of the previous certificate in addition to --name")
	flags.StringVar(&dir, "out", "", "directory to write to (default ID in --dir)")
	place.register(flags, certificateDays)
	return command
}

// addNode adds the files of a node in dir to out.
func (p *pkiPlace) addNode(out *output, dir string, server, peer x509.Certificate, trusted *separation) error {
	if err := p.addPair(out, filepath.Join(dir, "server"), server, trusted.users.by); err != nil {
		return err
	}
	if err := p.addPair(out, filepath.Join(dir, "peer"), peer, trusted.peers.by); err != nil {
		return fmt.Errorf("failed to issue the peer certificate, which has the node ID as its DNS name: %w", err)
	}
	out.public(filepath.Join(dir, "ca.crt"), encode(trusted.users.trusted))
	out.public(filepath.Join(dir, "peer-ca.crt"), encode(trusted.peers.trusted))
	if len(trusted.users.leftOut()) > 0 {
		out.public(filepath.Join(dir, "server-ca.crt"), trusted.users.by.pem)
	}
	return nil
}

// addPair issues a certificate, and adds it to out as base.crt and base.key.
func (p *pkiPlace) addPair(out *output, base string, template x509.Certificate, by *Authority) error {
	files, now := KeyPairAt(base), time.Now()
	cert, key, err := by.Issue(template, p.lifetime(p.replaced(files.Cert, io.Discard), by.cert.NotAfter, now), now)
	if err == nil {
		out.pair(files, cert, key)
	}
	return err
}

// nodeTemplates returns the templates of a node's server and peer certificates. names may be empty if there is a former
// certificate.
func nodeTemplates(id string, names []string, former *x509.Certificate) (server, peer x509.Certificate, err error) {
	if len(validation.IsDNS1123Subdomain(id)) > 0 {
		return server, peer, fmt.Errorf("--id: %q is invalid: must be a DNS name of lowercase letters, digits, '-' and '.'", id)
	}
	if len(names) == 0 && former == nil {
		return server, peer, errors.New("--name is required: specify each DNS name or IP address that clients use to reach the node")
	}
	server = serverTemplate(id)
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			if !slices.ContainsFunc(server.IPAddresses, ip.Equal) {
				server.IPAddresses = append(server.IPAddresses, ip)
			}
			continue
		}
		if len(validation.IsDNS1123Subdomain(name)) > 0 && len(validation.IsWildcardDNS1123Subdomain(name)) > 0 {
			return server, peer, fmt.Errorf("--name: %q is invalid: must be a lowercase DNS name or an IP address", name)
		}
		if !slices.Contains(server.DNSNames, name) {
			server.DNSNames = append(server.DNSNames, name)
		}
	}
	return server, peerTemplate(id), nil
}
