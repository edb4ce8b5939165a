package setup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	certutil "k8s.io/client-go/util/cert"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/leasename"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// KubeconfigCommand returns the command kubeconfig, which makes a client certificate and writes it into a new kubeconfig.
func KubeconfigCommand() *cobra.Command {
	var (
		place     = ca.Place{WithoutPeers: true}
		who       ca.Person
		servers   []string
		file      string
		locks     []string
		namespace string
		local     bool
	)
	command := &cobra.Command{
		Use:   "kubeconfig --user NAME [--lock [NAMESPACE/]LEASE]...",
		Short: "Create or renew the kubeconfig of a client",
		Long: `Write NAME.kubeconfig with a new client certificate. Run this command where you
ran "leasehold init", or specify --dir, and then copy the file to the client. To
get a certificate and key as separate files, use "leasehold pki user" instead.

--lock names a Lease that the client may hold; pass the same name to "leasehold
lock". Use one Lease for each job. The client is denied access to all other
Leases. The permission is stored in the certificate, so the nodes need no
change.

leasehold commands, and Go programs that use leaselock.LoadConfig, fail over
between the nodes by themselves. For any other client, add --local-proxy, and
run the printed command on the client's machine to start the proxy.

The certificate expires after one year by default. To renew it, run the command
with --user and --force. This also updates the file's list of nodes. It keeps
the previous --lock, --group, --namespace and --local-proxy, even if you have
moved the file. If the user was revoked, specify --lock or --group again.

A running "leasehold lock" reloads the file, so replace it atomically: copy the
new file next to the old one, and then rename it.

The servers are those that init recorded in --dir, unless you specify --server.
The current context, "cluster", points to the load balancer or the first server.
Each node also has its own context, such as node-2 for n2, which leasehold
commands use to fail over.`,
		Example: `  # Create backup.kubeconfig for a job that runs under "leasehold lock backup"
  leasehold kubeconfig --user backup --lock backup

  # Renew its certificate
  leasehold kubeconfig --user backup --force

  # Create a kubeconfig for a client library, and set up its proxy
  leasehold kubeconfig --user app --lock app --local-proxy

  # Create a kubeconfig for another administrator, valid for 90 days
  leasehold kubeconfig --user alice --group system:masters --days 90`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := who.Validate(); err != nil {
				return err
			}
			if file == "" {
				name, err := who.FileName()
				if err != nil {
					return err
				}
				file = name + ".kubeconfig"
			}
			if err := fileset.CheckRegular(file); err != nil { // reading a pipe would block
				return err
			}
			who.Locks = locks // until their namespace is known
			former, err := pkidir.FormerClient(cmd.Context(), place, file, who, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			noted, err := pkidir.ReadCluster(place.Dir)
			if err != nil {
				return err
			}
			proxy := pkidir.LocalProxy{Cluster: noted, Kubeconfig: file}
			if local {
				if servers, err = proxy.Servers(servers); err != nil {
					return fmt.Errorf("--local-proxy: %w", err)
				}
			}
			contexts, err := pkidir.ChooseServers(servers, former.Servers, noted)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("lock") && len(locks) == 0 {
				return errors.New("--lock must not be empty")
			}
			if who.Locks, namespace, err = lockGroups(locks, namespace, former.Namespace); err != nil {
				return err
			}
			cert, key, by, err := place.IssueTo(&who, former.Cert, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("namespace") && !cmd.Flags().Changed("group") && slices.ContainsFunc(who.Groups, func(group string) bool {
				return strings.HasPrefix(group, rbac.LockGroupPrefix) && !strings.HasPrefix(group, rbac.LockGroup(namespace, ""))
			}) {
				return fmt.Errorf("--namespace: %s grants access to Leases in another namespace, so nothing was changed. To change the namespace, also specify --lock with the names of the Leases to use there", file)
			}
			data, err := kubeconfig.EncodeCertificateIn(namespace, contexts, by.PEM, who.User, cert, key)
			if err != nil {
				return err
			}
			out := fileset.Set{Force: place.Force}
			out.Add(file, data, 0o600)
			if local && by.TryName("127.0.0.1", time.Now()) != nil {
				return fmt.Errorf("--local-proxy: the CA %s is not permitted to sign certificates for 127.0.0.1, so clients could not verify the nodes at that address", by.Files.Cert)
			}
			if noted.NeedsProxyBundle(contexts[0].URL) && (local || len(servers) == 0) {
				if err := proxy.AddBundle(&out, by.PEM); err != nil {
					return err
				}
			}
			if err := tell(cmd, &out, place.Dir); err != nil {
				return err
			}
			if made, err := certutil.ParseCertsPEM(cert); err == nil && (len(who.Locks) > 0 || former.Cert != nil) {
				fmt.Fprintf(cmd.ErrOrStderr(), "the new certificate expires on %s; before then, renew it with --force\n", made[0].NotAfter.Format(time.DateOnly))
			}
			pkidir.TellStillValid(&place, former.Cert, cmd.ErrOrStderr())
			if place.Force && former.Servers == nil && former.Cert == nil && !cmd.Flags().Changed("namespace") {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: found no previous kubeconfig for this user, so the new one uses the namespace %q\n"+
					"clients in different namespaces do not compete for the same Lease. If the user's other clients use a different namespace, rerun with -n\n", cmp.Or(namespace, "default"))
			}
			if len(who.Groups)+len(who.Locks) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "note: this user gets 403 Forbidden unless an RBAC binding grants it permissions; "+
					"to let it hold a Lease, run this command again with --lock LEASE --force")
			}
			switch {
			case local:
				proxy.Tell(cmd.ErrOrStderr())
			case noted == nil:
			case len(noted.Nodes) > 1 && contexts[0].URL == noted.Nodes[0].URL():
				fmt.Fprintln(cmd.ErrOrStderr(), noted.WithoutBalancer())
			}
			return nil
		},
	}
	registerPerson(&who, command.Flags())
	settings.List(command.Flags(), &servers, "server", "https URL of the load balancer or a node; repeat the flag to add more URLs. The current context uses the first URL (default the URLs in the kubeconfig being renewed, otherwise the URLs that \"leasehold init\" recorded)")
	settings.List(command.Flags(), &locks, "lock", "NAME or NAMESPACE/NAME of a Lease that the client may hold (default none). When you renew the certificate with --force, it keeps its Lease permissions unless you specify --lock or --group")
	command.Flags().StringVarP(&namespace, "namespace", "n", "", "namespace of the kubeconfig's contexts and of the Leases in --lock (default the namespace of the kubeconfig being renewed, or else \"default\")")
	command.Flags().BoolVar(&local, "local-proxy", false, "connect through a \"leasehold proxy\" on the client's machine; if the cluster uses the .deb or .rpm package, also write the proxy's configuration to NAME-proxy.tar")
	command.Flags().StringVar(&file, "out", "", "file to write (default NAME.kubeconfig)")
	registerPlace(&place, command.Flags(), ca.CertificateDays)
	return command
}

// lockGroups returns the groups that may hold these Leases, and the namespace of the contexts: that of the flag or the former file, unless
// no Lease is in it.
func lockGroups(locks []string, flag, former string) (groups []string, namespace string, err error) {
	namespace = cmp.Or(flag, former)
	if err := leasename.CheckNamespace(namespace); err != nil {
		return nil, "", fmt.Errorf("--namespace: %w", err)
	}
	if len(locks) == 0 {
		return nil, namespace, nil
	}
	namespace = cmp.Or(namespace, "default")
	var homes []string
	for _, lock := range locks {
		home, name, err := leasename.Parse(lock, flag)
		if err != nil {
			return nil, "", fmt.Errorf("--lock: %w", err)
		}
		home = cmp.Or(home, namespace)
		homes, groups = append(homes, home), append(groups, rbac.LockGroup(home, name))
	}
	if !slices.Contains(homes, namespace) {
		namespace = homes[0]
	}
	slices.Sort(groups)
	return slices.Compact(groups), namespace, nil
}
