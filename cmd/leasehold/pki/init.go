package pki

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/site"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// InitCommand returns the command init, which makes all files of a cluster.
func InitCommand() *cobra.Command {
	var i site.Membership
	command := &cobra.Command{
		Use:   "init [USER@]HOST[:PORT]...",
		Short: "Create a cluster, or add, replace or remove a node",
		Long: `Generate the certificates and configuration of a new cluster, and print the commands that start it. Specify 3 or 5 hosts.
init does not contact them: run the printed commands yourself. It writes:

  HOST.tar          bundle with the certificates and configuration of a host
  admin.kubeconfig  credentials of an administrator with all permissions
  pki/              CA keys, nodes and settings; keep it safe and secret

By default, the printed commands need sudo and the leasehold package (.deb or .rpm) on each host. With --no-package they need only the
leasehold binary in PATH, and any user can run them.

A node serves clients on PORT (default 7443) and the other nodes on PORT+100. USER is used only in the printed ssh and scp commands.

To add a node, run "leasehold init --join HOST" in the same directory as the first time.

To replace a failed node, on a new host or on the same one, find its ID with "leasehold cluster members" and run this in that directory:

  leasehold init --join HOST --replace ID

Then run the printed commands. They remove the old member, revoke its certificates, update all hosts, and start a node with a new ID.
A majority of the nodes must be running; otherwise see "leasehold recover". If the failed node was the only one, they restore a backup instead.

To remove a node and revoke its certificates, run "leasehold init --remove ID". To change settings, see "leasehold config".
To re-create a lost bundle, use "leasehold pki bundle". To create only the CAs, use "leasehold pki init".

If pki/ is lost and has no backup, add --adopt to the flags of the first init, and specify the current hosts that are up. The printed commands
rebuild it from the hosts, without the CA keys. Then replace the CAs with "leasehold pki rotate start --lost-keys".`,
		Example: `  # Create a cluster on three hosts that have the package
  leasehold init root@host1 root@host2 root@host3

  # Create a cluster on this machine, without the package or root
  leasehold init --no-package 127.0.0.1:7443 127.0.0.1:7444 127.0.0.1:7445

  # Replace the failed node n3 with a node on host4
  leasehold init --join host4 --replace n3`,
		RunE: runE(&i.Dir, func(_ *cobra.Command, hosts []string) error { return i.Run(hosts) }),
	}
	flags := command.Flags()
	setting.List(flags, &i.Balancers, "name", "NAME[:PORT] of a virtual IP address or shared load balancer, on port 7493 if omitted; kubeconfigs use the first; not needed with a proxy on each client's machine")
	flags.StringVar(&i.Kubeadm, "kubeadm", "", "prepare to migrate Leases from kubeadm's etcd; --kubeadm=DIR sets kubeadm's certificate directory")
	flags.Lookup("kubeadm").NoOptDefVal = site.KubeadmPKI
	flags.BoolVar(&i.NoPackage, "no-package", false, "create bundles that run without the package, systemd or root, in any directory")
	flags.BoolVar(&i.Join, "join", false, "add the hosts to the existing cluster in --dir")
	flags.BoolVar(&i.Adopt, "adopt", false, "rebuild a lost --dir from the hosts of a running cluster")
	flags.StringVar(&i.Replace, "replace", "", "ID of the node that HOST replaces; implies --join")
	flags.StringVar(&i.Remove, "remove", "", "ID of a node to remove; its certificates are revoked")
	registerAuthorities(&i.Place, flags)
	flags.IntVar(&i.Place.Days, "days", ca.CertificateDays, "validity of the node and admin certificates, in days")
	return command
}
