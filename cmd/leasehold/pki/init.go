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
		Long: `Generate the certificates and configuration of a new cluster. Specify 3 or 5 hosts. init changes no host: "leasehold config deliver"
then installs the files and starts the nodes. init writes:

  admin.kubeconfig  credentials of an administrator with all permissions
  pki/              CA keys, nodes and settings; keep it safe and secret
  HOST.tar          the files of one host, for an installation without ssh

By default, each host needs sudo and the leasehold package (.deb or .rpm). With --no-package it needs only the leasehold binary in PATH, and
any user can run it. A node serves clients on PORT (default 7443) and the other nodes on PORT+100. USER is the login for ssh.

To change the members, run one of these in the same directory, and then "leasehold config deliver". NODE is an ID or a host:

  leasehold init --join HOST                  add a node
  leasehold init --join HOST --replace NODE   replace a node, on any host
  leasehold init --remove NODE                remove a node

They rewrite and list the kubeconfigs that you must copy to the clients. The delivery revokes the certificates of a removed node. A majority
of the nodes must be running; otherwise see "leasehold recover". If the replaced node was the only one, init prints the steps that restore a
backup instead.

If pki/ is lost and has no backup, add --adopt to the flags of the first init, and specify the current hosts that are up. The delivery then
rebuilds it from the hosts, without the CA keys. Replace the CAs with "leasehold pki rotate start --lost-keys".`,
		Example: `  # Create a cluster on three hosts that have the package
  leasehold init root@host1 root@host2 root@host3
  leasehold config deliver

  # Create a cluster on this machine, without the package or root
  leasehold init --no-package 127.0.0.1:7443 127.0.0.1:7444 127.0.0.1:7445

  # Replace the failed node on host3 with a node on host4
  leasehold init --join host4 --replace host3`,
		RunE: runE(&i.Dir, func(cmd *cobra.Command, hosts []string) error { return i.Run(cmd.Context(), hosts) }),
	}
	flags := command.Flags()
	setting.List(flags, &i.Balancers, "name", "NAME[:PORT] of a virtual IP address or shared load balancer, on port 7493 if omitted; kubeconfigs use the first; not needed with a proxy on each client's machine")
	flags.StringVar(&i.Kubeadm, "kubeadm", "", "prepare to migrate Leases from kubeadm's etcd; --kubeadm=DIR sets kubeadm's certificate directory")
	flags.Lookup("kubeadm").NoOptDefVal = site.KubeadmPKI
	flags.BoolVar(&i.NoPackage, "no-package", false, "create bundles that run without the package, systemd or root, in any directory")
	flags.BoolVar(&i.Join, "join", false, "add the hosts to the existing cluster in --dir")
	flags.BoolVar(&i.Adopt, "adopt", false, "rebuild a lost --dir from the hosts of a running cluster")
	flags.StringVar(&i.Replace, "replace", "", "ID or host of the node that HOST replaces; implies --join")
	flags.StringVar(&i.Remove, "remove", "", "ID or host of a node to remove; its certificates are revoked")
	registerAuthorities(&i.Place, flags)
	flags.IntVar(&i.Place.Days, "days", ca.CertificateDays, "validity of the node and admin certificates, in days")
	return command
}
