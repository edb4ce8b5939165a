package setup

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

func pkiNodeCommand() *cobra.Command {
	var (
		place   ca.Place
		id, dir string
		names   []string
		keep    bool
	)
	command := &cobra.Command{
		Use:   "node --id ID [--name HOST]...",
		Short: "Create or renew the certificates of one node",
		Long: `Create the server and peer certificates of one node, with their keys and the CA
certificates, in a directory that you copy to its host. A new node needs a
--name for every name and address that clients use to reach it, including that
of the load balancer.

With --force, the command renews the certificates and keeps their names. The
node reloads the files without a restart.

If "leasehold init" created the cluster, use "leasehold pki renew" to renew all
nodes, and "leasehold init --join" to add one.`,
		Example: `  # Create the certificates of n1 in pki/n1
  leasehold pki node --id n1 --name host1 --name leases.example.org

  # Renew them
  leasehold pki node --id n1 --force`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := place.Validate(); err != nil {
				return err
			}
			if dir == "" {
				dir = filepath.Join(place.Dir, id)
			}
			var former *x509.Certificate
			if keep {
				former = place.Replaced(ca.KeyPairAt(filepath.Join(dir, "server")).Cert, cmd.ErrOrStderr())
			}
			server, peer, err := ca.NodeTemplates(id, names, former)
			if err != nil {
				return err
			}
			kept := ca.KeepNames(&server, former)
			clients, err := place.Clients()
			if err != nil {
				return err
			}
			peers, err := place.Peers(clients)
			if err != nil {
				return err
			}
			trusted := ca.Separate(clients, peers)
			if err := trusted.Check(); err != nil {
				return err
			}
			if place.Force {
				trusted.KeepFormer(dir)
			}
			leftOut := clients.LeaveOutLoopback(&server, names, time.Now())
			out := fileset.Set{Force: place.Force}
			if err := place.AddNode(&out, dir, server, peer, trusted); err != nil {
				if len(kept) > 0 && errors.Is(err, ca.ErrNameNotAllowed) {
					err = fmt.Errorf("%w; use --keep-names=false to drop the names of the previous certificate", err)
				}
				return err
			}
			if err := tell(cmd, &out, place.Dir); err != nil {
				return err
			}
			trusted.Users.Tell(cmd.ErrOrStderr(), filepath.Join(dir, "ca.crt"))
			trusted.Peers.Tell(cmd.ErrOrStderr(), filepath.Join(dir, "peer-ca.crt"))
			if len(trusted.Users.LeftOut()) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "clients must verify the node with %s, which contains the full CA chain\n", filepath.Join(dir, "server-ca.crt"))
			}
			ca.TellNames(cmd.ErrOrStderr(), ca.KeyPairAt(filepath.Join(dir, "server")).Cert, &server, kept)
			clients.TellLeftOut(cmd.ErrOrStderr(), leftOut)
			return nil
		},
	}
	flags := command.Flags()
	flags.StringVar(&id, "id", "", `ID of the node, as in "leasehold serve --id"`)
	settings.List(flags, &names, "name", "DNS name or IP address of the node or its load balancer; localhost is added if the CA permits it")
	flags.BoolVar(&keep, "keep-names", true, "when --force replaces a certificate, keep its DNS names and IP addresses; --name adds to them")
	flags.StringVar(&dir, "out", "", "directory to write to (default a subdirectory of --dir named after --id)")
	registerPlace(&place, flags, ca.CertificateDays)
	return command
}
