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
	"k8s.io/apimachinery/pkg/util/validation"
	certutil "k8s.io/client-go/util/cert"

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
	)
	command := &cobra.Command{
		Use:   "kubeconfig --user NAME [--lock LEASE]... [--group GROUP]... [--server URL]...",
		Short: "Write a kubeconfig with a new client certificate in it",
		Long: `Write a kubeconfig with a new client certificate in it, signed by the authority that init or pki init made.

With --lock the certificate carries the rights to hold that Lease and no other. The nodes need no file and no restart for it.

The servers are those that init noted in --dir, unless --server names others. The current context, cluster, is the balancer or
the first server. Each node also has a context of its own, node-1 and so on, by which leasehold's commands reach the others.`,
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
			contexts, err := chooseServers(servers, former.servers, noted)
			if err != nil {
				return err
			}
			namespace = cmp.Or(namespace, former.namespace)
			if len(locks) > 0 {
				namespace = cmp.Or(namespace, "default")
			}
			if who.locks, err = lockGroups(namespace, locks, cmd.Flags().Changed("lock")); err != nil {
				return err
			}
			cert, key, by, err := place.issueTo(&who, former.cert, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("namespace") && !cmd.Flags().Changed("group") && slices.ContainsFunc(who.groups, func(group string) bool {
				return strings.HasPrefix(group, rbac.LockGroupPrefix) && !strings.HasPrefix(group, rbac.LockGroup(namespace, ""))
			}) {
				return fmt.Errorf("--namespace: %s has locks in another namespace: give --lock too; nothing was changed", file)
			}
			data, err := kubeconfig.EncodeCertificateIn(namespace, contexts, by.pem, who.user, cert, key)
			if err != nil {
				return err
			}
			out := output{force: place.force, files: []outputFile{{file, data, 0o600}}}
			if err := out.tell(cmd); err != nil {
				return err
			}
			if made, err := certutil.ParseCertsPEM(cert); err == nil && len(who.locks) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "the certificate expires on %s: renew it with --force\n", made[0].NotAfter.Format(time.DateOnly))
			}
			if len(who.groups)+len(who.locks) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "this user gets 403 for every Lease until a file of the nodes' --rbac-path names it; --lock LEASE --force gives it a lock without one")
			}
			if noted != nil && len(noted.Nodes) > 1 && contexts[0].URL == noted.Nodes[0].url() {
				fmt.Fprintln(cmd.ErrOrStderr(), withoutBalancer)
			}
			return nil
		},
	}
	who.register(command.Flags())
	setting.List(command.Flags(), &servers, "server", "https URL of the balancer or of a node's API; the first is the current context's (default those that init noted or, with --force, those of the file that is replaced)")
	setting.List(command.Flags(), &locks, "lock", "name of a Lease that the user may hold (default, with --force and without --group, those of the certificate that is replaced)")
	command.Flags().StringVarP(&namespace, "namespace", "n", "", "namespace of the contexts and of --lock (default that of the file that is replaced, or else default)")
	command.Flags().StringVar(&file, "out", "", "file to write (default NAME.kubeconfig)")
	place.register(command.Flags(), certificateDays)
	return command
}

const withoutBalancer = "there is no balancer: leasehold's commands use any node, but kubectl and client libraries only the first; " +
	"while that is down, give kubectl --context node-2"

// lockGroups returns the groups that may hold these Leases.
func lockGroups(namespace string, locks []string, given bool) (groups []string, err error) {
	if namespace != "" && len(validation.IsDNS1123Label(namespace)) > 0 {
		return nil, fmt.Errorf("--namespace: %q is not valid: use up to 63 lower-case letters, digits and dashes", namespace)
	}
	if given && len(locks) == 0 {
		return nil, errors.New("--lock: cannot be empty")
	}
	for _, lock := range locks {
		if len(validation.IsDNS1123Subdomain(lock)) > 0 {
			return nil, fmt.Errorf("--lock: %q is no name of a Lease: use up to 253 lower-case letters, digits, dashes and dots, and --namespace for its namespace", lock)
		}
		groups = append(groups, rbac.LockGroup(namespace, lock))
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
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
		return noted.contexts(chosen[i].URL), nil
	}
	return chosen, nil
}

func serverContexts(servers []string) ([]kubeconfig.Server, error) {
	if len(servers) == 0 {
		return nil, errors.New("--server: is required, unless --dir is the directory that leasehold init made")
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
