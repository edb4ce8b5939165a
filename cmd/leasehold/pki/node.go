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
		Use:   "node --id ID --name HOST...",
		Short: "Make a node's certificates and keys, in a directory to copy to its host",
		Args:  cobra.NoArgs,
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
					err = fmt.Errorf("%w; --keep-names=false leaves out the names of the certificate that is replaced", err)
				}
				return err
			}
			if err := out.tell(cmd); err != nil {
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
	flags.StringVar(&id, "id", "", "the node's --id")
	setting.List(flags, &names, "name", "name or address at which clients reach the node, the balancer's too; localhost is among them if the authority may sign it")
	flags.BoolVar(&keep, "keep-names", true, "with --force, keep the names of the certificate that is replaced, beside those of --name")
	flags.StringVar(&dir, "out", "", "directory to write to (default the node's ID below --dir)")
	place.register(flags, certificateDays)
	return command
}

// addNode adds the files of a node in dir to out.
func (p *pkiPlace) addNode(out *output, dir string, server, peer x509.Certificate, trusted *separation) error {
	if err := p.addPair(out, filepath.Join(dir, "server"), server, trusted.users.by); err != nil {
		return err
	}
	if err := p.addPair(out, filepath.Join(dir, "peer"), peer, trusted.peers.by); err != nil {
		return fmt.Errorf("peer certificate, whose name is the node's ID: %w", err)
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
		return server, peer, fmt.Errorf("--id: %q is not valid in a certificate: use lower-case letters, digits, dashes and dots", id)
	}
	if len(names) == 0 && former == nil {
		return server, peer, errors.New("--name: is required: clients compare it with the name by which they reach the node")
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
			return server, peer, fmt.Errorf("--name: %q is neither a DNS name nor an address", name)
		}
		if !slices.Contains(server.DNSNames, name) {
			server.DNSNames = append(server.DNSNames, name)
		}
	}
	return server, peerTemplate(id), nil
}
