package setup

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

// InitCommand returns the command init, which makes all files of a cluster.
func InitCommand() *cobra.Command {
	var i pkidir.Membership
	command := &cobra.Command{
		Use:   "init [USER@]HOST[:PORT]...",
		Short: "Create a cluster, or add, replace or remove a node",
		Long: `Generate the certificates and configuration of a new cluster. Specify 3 or 5
hosts. Then run "leasehold config deliver" to install the files and start the
nodes. init itself only writes these local files:

  admin.kubeconfig  credentials of an administrator with all permissions
  pki/              CA keys, node list and settings; keep it safe and secret
  HOST.tar          the files of one host, for an installation without ssh

By default, each host needs sudo and the leasehold package (.deb or .rpm). With
--no-package it needs only the leasehold binary in PATH, and any user can run
the node. A node listens for clients on PORT (default 7443) and for its peers on
PORT+100. USER is the ssh user.

To change the membership, run these in the same directory, as often as needed,
and then "leasehold config deliver". NODE is a node ID or a host:

  leasehold init --join HOST                  add a node
  leasehold init --join HOST --replace NODE   replace NODE with a new node
  leasehold init --remove NODE                remove a node, or undo --join
  leasehold init --keep NODE                  undo --remove

A majority of the nodes must be running; otherwise see "leasehold recover". init
rewrites the kubeconfigs and lists those to copy to the clients. "leasehold
config deliver" revokes a removed node's certificates. If the only node of a
cluster is down, --replace prints how to restore a backup.

If pki/ is lost and has no backup, rerun init with --adopt and its original
--dir, --name, --no-package and --kubeadm. List only the hosts that are up.
"leasehold config deliver" then rebuilds pki/ from the hosts, without the CA
keys. Afterwards, replace the CAs with "leasehold pki rotate start --lost-keys".`,
		Example: `  # Create a cluster on three hosts that have the .deb or .rpm package installed
  leasehold init root@host1 root@host2 root@host3
  leasehold config deliver

  # Create a cluster on this machine, without the package or root
  leasehold init --no-package 127.0.0.1:7443 127.0.0.1:7444 127.0.0.1:7445

  # Replace the failed node on host3 with a node on host4
  leasehold init --join host4 --replace host3`,
		RunE: runE(&i.Dir, func(cmd *cobra.Command, hosts []string) error { return i.Run(cmd.Context(), hosts) }),
	}
	flags := command.Flags()
	settings.List(flags, &i.Balancers, "name", "NAME[:PORT] of a virtual IP or load balancer in front of the nodes (port 7493 if omitted). If you repeat this flag, kubeconfigs use the first name")
	flags.StringVar(&i.Kubeadm, "kubeadm", "", "prepare to migrate Leases from kubeadm's etcd; use --kubeadm=DIR for a non-default certificate directory")
	flags.Lookup("kubeadm").NoOptDefVal = pkidir.KubeadmPKI
	flags.BoolVar(&i.NoPackage, "no-package", false, "configure the nodes to run in any directory; the hosts then do not need the .deb or .rpm package, systemd or root")
	flags.BoolVar(&i.Join, "join", false, "add the hosts to the existing cluster in --dir")
	flags.BoolVar(&i.Adopt, "adopt", false, "rebuild a lost pki directory from the hosts of a running cluster")
	settings.List(flags, &i.Replace, "replace", "ID or host of one existing node to replace with the new HOST; implies --join")
	settings.List(flags, &i.Remove, "remove", "ID or host of a node to remove; its certificates are revoked. Also use it to cancel a --join")
	settings.List(flags, &i.Keep, "keep", "undo --remove for this node ID or host; works only until \"config deliver\" removes the node")
	registerAuthorities(&i.Place, flags)
	flags.IntVar(&i.Place.Days, "days", ca.CertificateDays, "validity of the node and admin certificates, in days")
	return command
}
