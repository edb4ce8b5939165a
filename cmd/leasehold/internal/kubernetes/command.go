package kubernetes

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// Command returns the command kubernetes.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "kubernetes",
		Short: "Print manifests and patches for a Kubernetes cluster",
		Long: `Print the manifests and patches that connect Leasehold to a Kubernetes cluster.
These commands do not contact or change a cluster.

The usual setup stores kube-apiserver's Leases in Leasehold through
--etcd-servers-overrides. "manifest" (singular) prints the static Pod that runs
Leasehold on a kubeadm control plane host, and "patch" prints the changes to
kube-apiserver. To migrate the Leases of a running cluster, follow "leasehold
move --help".

The alternative setup is an aggregated API. "manifests" (plural) prints the
Service and APIServices that register a running Leasehold cluster.`,
		Example: `  # Print the static Pod for the first control plane host
  leasehold kubernetes manifest --address 10.0.0.1 --init \
    --hosts 10.0.0.1,10.0.0.2,10.0.0.3

  # Print the flags for kube-apiserver
  leasehold kubernetes patch flags`,
	}
	command.AddCommand(staticPodCommand(), manifestsCommand(), patchCommand())
	return command
}

func manifestsCommand() *cobra.Command {
	api, undo := DefaultAPI(), false
	command := &cobra.Command{
		Use:   "manifests {--address HOST:PORT... --ca-file FILE | --undo}",
		Short: "Aggregated API: print the APIServices that point to Leasehold",
		Long: `Print the Service and APIServices that register Leasehold as the aggregated API
for coordination.k8s.io, so that kube-apiserver forwards Lease requests to it.
These objects do not run Leasehold. To run it as a static Pod, use "leasehold
kubernetes manifest" (singular).

The nodes need the --requestheader-* flags, and serving certificates with the
name SERVICE.NAMESPACE.svc. Start kube-apiserver with
--runtime-config=coordination.k8s.io/v1=false; otherwise it briefly serves
Leases from etcd each time it starts.

The objects do not migrate existing Leases: use "leasehold snapshot from-etcd"
and "leasehold snapshot to-etcd". For the steps, see "Aggregated API" in
docs/migrate/offline-migration.md.`,
		Example: `  # Register Leasehold as the aggregated API
  leasehold kubernetes manifests --address leases.example.com:7443 \
    --ca-file pki/ca.crt | kubectl apply -f -

  # Let kube-apiserver serve Leases itself again
  leasehold kubernetes manifests --undo | kubectl apply -f -`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			render := api.Manifests
			if undo {
				render = api.undoManifests
			}
			text, err := render()
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
	flags := command.Flags()
	settings.List(flags, &api.Addresses, "address", "host:port at which kube-apiserver reaches Leasehold's API; specify one DNS name, or one or more IP addresses")
	flags.StringVar(&api.CAFile, "ca-file", "", "CA file that verifies the nodes' serving certificates")
	flags.StringVar(&api.Service, "service", api.Service, "name of the Service")
	flags.StringVarP(&api.Namespace, "namespace", "n", api.Namespace, "namespace of the Service, which must exist")
	flags.BoolVar(&api.Candidates, "lease-candidates", api.Candidates, "include the API versions of LeaseCandidates")
	flags.StringVar(&api.AuthorizationUser, "authorization-user", "",
		"name of the user in the nodes' --authorization-kubeconfig; adds a ClusterRoleBinding and a FlowSchema so that this user can send SubjectAccessReviews")
	flags.BoolVar(&undo, "undo", false, "print the objects that make kube-apiserver serve Leases itself again")
	return command
}
