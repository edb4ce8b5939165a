package kubernetes

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// Command returns the command kubernetes.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "kubernetes",
		Short: "Connect Leasehold to a Kubernetes cluster",
	}
	command.AddCommand(staticPodCommand(), manifestsCommand(), patchCommand())
	return command
}

func manifestsCommand() *cobra.Command {
	api, undo := DefaultAPI(), false
	command := &cobra.Command{
		Use:   "manifests {--address HOST:PORT... --ca-file FILE | --undo}",
		Short: "Print the objects that make kube-apiserver forward requests about Leases to Leasehold",
		Long: `Print the objects that make Leasehold the aggregated API for coordination.k8s.io, for kubectl apply -f -.

The nodes need the --requestheader-* flags, and server certificates with the name SERVICE.NAMESPACE.svc.
Give kube-apiserver --runtime-config=coordination.k8s.io/v1=false, or it serves Leases from its etcd for a moment at each start.
The objects move no Lease: see snapshot from-etcd and snapshot to-etcd. docs/aggregated-api.md has the steps.
For the static Pod of a kubeadm cluster, see leasehold kubernetes manifest.`,
		Example: `  leasehold kubernetes manifests --address leases.example.com:7443 --ca-file pki/ca.crt | kubectl apply -f -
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
	setting.List(flags, &api.Addresses, "address", "host:port at which kube-apiserver reaches Leasehold's API: one name, or one or more IP addresses")
	flags.StringVar(&api.CAFile, "ca-file", "", "authority of the nodes' server certificates, PEM")
	flags.StringVar(&api.Service, "service", api.Service, "name of the Service")
	flags.StringVar(&api.Namespace, "namespace", api.Namespace, "namespace of the Service, which must exist")
	flags.BoolVar(&api.Candidates, "lease-candidates", api.Candidates, "include the API versions of LeaseCandidates")
	flags.StringVar(&api.AuthorizationUser, "authorization-user", "", "user of the nodes' --authorization-kubeconfig, who gets the right to create SubjectAccessReviews, and priority for them")
	flags.BoolVar(&undo, "undo", false, "print the objects that make kube-apiserver serve the group itself again")
	return command
}
