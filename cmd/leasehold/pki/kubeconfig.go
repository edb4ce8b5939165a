package pki

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	certutil "k8s.io/client-go/util/cert"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/leasename"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// KubeconfigCommand returns the command kubeconfig, which makes a client certificate and writes it into a new kubeconfig.
func KubeconfigCommand() *cobra.Command {
	var (
		place     = pkiPlace{withoutPeers: true}
		who       person
		servers   []string
		file      string
		locks     []string
		namespace string
		local     bool
	)
	command := &cobra.Command{
		Use:   "kubeconfig --user NAME [--lock [NAMESPACE/]LEASE]...",
		Short: "Create or renew the kubeconfig of a client",
		Long: `Write NAME.kubeconfig with a new client certificate. Run this command where you ran "leasehold init", or specify --dir, and then
copy the file to the client. To get a certificate and key as separate files, use "leasehold pki user" instead.

--lock names a Lease that the client may hold: the name that you pass to "leasehold lock". Use one Lease for each job. The client is
denied access to all other Leases. The certificate carries this permission, so the nodes need no change.

leasehold commands, and Go programs that use leaselock.LoadConfig, fail over between the nodes by themselves. For any other client, add
--local-proxy, and start the proxy on its machine with the printed command.

To renew the certificate, which expires after one year by default, run the command again with --user and --force. This keeps the locks,
groups and namespace, updates the list of nodes, and replaces the file atomically. A running "leasehold lock" reloads the file
automatically. On another host, copy the file next to the old one and rename it.

The servers are those that init recorded in --dir, unless you specify --server. The current context, "cluster", points to the load
balancer or the first server. Each node also has its own context, such as node-2 for n2, which leasehold commands use to fail over.`,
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
			if err := who.validate(); err != nil {
				return err
			}
			if file == "" {
				name, err := who.fileName()
				if err != nil {
					return err
				}
				file = name + ".kubeconfig"
			}
			if err := checkRegular(file); err != nil { // reading a pipe would block
				return err
			}
			former := place.replacedKubeconfig(file, who.user)
			noted, err := readSite(place.dir)
			if err != nil {
				return err
			}
			proxy := localProxy{noted, file}
			if local {
				if servers, err = proxy.servers(servers); err != nil {
					return fmt.Errorf("--local-proxy: %w", err)
				}
			}
			contexts, err := chooseServers(servers, former.servers, noted)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("lock") && len(locks) == 0 {
				return errors.New("--lock must not be empty")
			}
			if who.locks, namespace, err = lockGroups(locks, namespace, former.namespace); err != nil {
				return err
			}
			cert, key, by, err := place.issueTo(&who, former.cert, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("namespace") && !cmd.Flags().Changed("group") && slices.ContainsFunc(who.groups, func(group string) bool {
				return strings.HasPrefix(group, rbac.LockGroupPrefix) && !strings.HasPrefix(group, rbac.LockGroup(namespace, ""))
			}) {
				return fmt.Errorf("--namespace: %s has locks in another namespace, so nothing was changed; specify --lock too", file)
			}
			data, err := kubeconfig.EncodeCertificateIn(namespace, contexts, by.pem, who.user, cert, key)
			if err != nil {
				return err
			}
			out := output{force: place.force, files: []outputFile{{file, data, 0o600}}}
			if local {
				if err := proxy.addBundle(&out, by, by.pem); err != nil {
					return fmt.Errorf("--local-proxy: %w", err)
				}
			}
			if err := out.tell(cmd, place.dir); err != nil {
				return err
			}
			if made, err := certutil.ParseCertsPEM(cert); err == nil && (len(who.locks) > 0 || former.cert != nil) {
				fmt.Fprintf(cmd.ErrOrStderr(), "the new certificate expires on %s; before then, renew it with --force\n", made[0].NotAfter.Format(time.DateOnly))
			}
			place.tellStillValid(former.cert, cmd.ErrOrStderr())
			if len(who.groups)+len(who.locks) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: this user has no permissions (403) until an RBAC binding names it; "+
					"to let it hold a Lease, run this command again with --lock LEASE --force")
			}
			switch {
			case local:
				proxy.tell(cmd.ErrOrStderr())
			case noted == nil:
			case former.cert != nil && !noted.NoPackage && contexts[0].URL == noted.loopbackProxy().url():
				fmt.Fprintln(cmd.ErrOrStderr(), "note: if the nodes or the CA have changed, add --local-proxy to update the proxy on the client's machine too")
			case len(noted.Nodes) > 1 && contexts[0].URL == noted.Nodes[0].url():
				fmt.Fprintln(cmd.ErrOrStderr(), noted.withoutBalancer())
			}
			return nil
		},
	}
	who.register(command.Flags())
	setting.List(command.Flags(), &servers, "server", "https URL of the load balancer or a node; the first is used for the current context "+
		"(default the servers that init recorded or, with --force, the previous ones)")
	setting.List(command.Flags(), &locks, "lock", "NAME or NAMESPACE/NAME of a Lease that the client may hold "+
		"(default none; --force keeps the previous ones unless --group is set)")
	command.Flags().StringVarP(&namespace, "namespace", "n", "", "namespace of the contexts and of --lock (default the previous one with --force, else \"default\")")
	command.Flags().BoolVar(&local, "local-proxy", false, "connect through a leasehold proxy on the client's machine; for the package, also write its configuration to NAME-proxy.tar")
	command.Flags().StringVar(&file, "out", "", "file to write (default NAME.kubeconfig)")
	place.register(command.Flags(), certificateDays)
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

// chooseServers returns the contexts for the URLs of --server, or else those of the former file, or else those of the site, which may
// be nil. The site's nodes are added only to servers of that site: a client that failed over to another cluster would find its lock free.
func chooseServers(given []string, former []kubeconfig.Server, noted *site) (chosen []kubeconfig.Server, err error) {
	switch {
	case len(given) == 0 && len(former) > 0:
		chosen = former
	case len(given) == 0 && noted != nil:
		return noted.contexts(noted.url()), nil
	default:
		if chosen, err = serverContexts(given); err != nil {
			return nil, err
		}
	}
	if noted == nil || len(given) > 1 {
		return chosen, nil
	}
	// A former file may list a node that was removed since. Contexts of other names were added by hand, and stay.
	byHand := func(s kubeconfig.Server) bool { return s.Name != "cluster" && !strings.HasPrefix(s.Name, "node-") }
	ours := slices.ContainsFunc(chosen, noted.hasNode) || len(chosen) == 1 && noted.serves(chosen[0])
	if i := slices.IndexFunc(chosen, func(s kubeconfig.Server) bool { return s.Name == "cluster" }); i >= 0 && ours && !slices.ContainsFunc(chosen, byHand) {
		if noted.hasLost(chosen[i], chosen) {
			return noted.contexts(noted.url()), nil
		}
		return noted.contexts(chosen[i].URL), nil
	}
	return chosen, nil
}

func serverContexts(servers []string) ([]kubeconfig.Server, error) {
	if len(servers) == 0 {
		return nil, errors.New("--server is required, unless you run this command where you ran leasehold init or specify its --dir")
	}
	contexts := []kubeconfig.Server{{Name: "cluster", URL: servers[0]}}
	for i, server := range servers {
		if u, err := url.Parse(server); err != nil || u.Scheme != "https" || u.Host == "" {
			return nil, fmt.Errorf("--server: %q is not an https URL", server)
		}
		if len(servers) > 1 {
			contexts = append(contexts, kubeconfig.Server{Name: fmt.Sprintf("node-%d", i+1), URL: server})
		}
	}
	return contexts, nil
}
