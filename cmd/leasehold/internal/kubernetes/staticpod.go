package kubernetes

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
)

func staticPodCommand() *cobra.Command {
	pod := staticpod.Default()
	command := &cobra.Command{
		Use:   "manifest --address HOST [--hosts HOST,...] [--init]",
		Short: "Static Pod: print the Pod that runs Leasehold on a kubeadm host",
		Long: `Print the static Pod that runs Leasehold on one kubeadm control plane host, next
to its stacked etcd. The Pod uses kubeadm's etcd peer certificate, so "leasehold
init" is not needed.

Save the output as ` + staticpod.ManifestFile + `.

Use --init on the first host only; the others join through --hosts. The command
only prints text and reads no files, so it can run anywhere, including in the
container image.

For a running cluster, continue with "leasehold move --help". See
docs/migrate/kubeadm.md for all steps. To register Leasehold as an aggregated
API instead, use "leasehold kubernetes manifests" (plural).`,
		Example: `  # Print the Pod for the first host
  leasehold kubernetes manifest --address 10.0.0.1 --init \
    --hosts 10.0.0.1,10.0.0.2,10.0.0.3

  # Print the Pod for the second host
  leasehold kubernetes manifest --address 10.0.0.2 \
    --hosts 10.0.0.1,10.0.0.2,10.0.0.3`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := pod.Manifest()
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
	flags := command.Flags()
	flags.StringVar(&pod.Address, "address", "", "name or IP address at which the other control plane hosts reach this one")
	settings.List(flags, &pod.Hosts, "hosts", "names or IP addresses of the control plane hosts; the node contacts them to join the Leasehold cluster")
	flags.BoolVar(&pod.Init, "init", false, "bootstrap a new Leasehold cluster; use on the first host only")
	flags.StringVar(&pod.Image, "image", pod.Image, "container image")
	flags.StringVar(&pod.CertDir, "cert-dir", pod.CertDir, "directory on the host with kubeadm's certificates (certificatesDir in the kubeadm configuration)")
	flags.StringVar(&pod.DataDir, "data-dir", pod.DataDir, "data directory on the host")
	flags.StringVar(&pod.BackupDir, "backup-dir", pod.BackupDir, "directory on the host for hourly backups")
	flags.StringVar(&pod.RevocationFile, "revocation-file", "", "existing file on the host that lists revoked client certificates (see \"leasehold serve --revocation-file\"); keep it in a dedicated directory, because the Pod mounts the whole directory")
	settings.List(flags, &pod.EtcdEndpoints, "move-etcd-endpoints", "client URLs of the etcd to migrate Leases from or roll back to (default https://127.0.0.1:2379 and https://[::1]:2379)")
	flags.StringVar(&pod.EtcdPrefix, "etcd-prefix", pod.EtcdPrefix, "key prefix in etcd; must match kube-apiserver's --etcd-prefix")
	return command
}
