package pki

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// KubeconfigCommand returns the command kubeconfig, which makes a client certificate and writes it into a new kubeconfig.
func KubeconfigCommand() *cobra.Command {
	var (
		place   = pkiPlace{withoutPeers: true}
		who     person
		servers []string
		file    string
	)
	command := &cobra.Command{
		Use:   "kubeconfig --user NAME --group GROUP... --server URL...",
		Short: "Write a kubeconfig with a new client certificate in it",
		Long: `Write a kubeconfig with a new client certificate in it, signed by the authority that pki init made.

The current context, cluster, is the first server. If there are several, each also has a context of its own, node-1 and so
on, which leasehold status asks.`,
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
			contexts := former.servers
			if len(servers) > 0 || len(contexts) == 0 {
				var err error
				if contexts, err = serverContexts(servers); err != nil {
					return err
				}
			}
			cert, key, by, err := place.issueTo(&who, former.cert, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			data, err := kubeconfig.EncodeCertificate(contexts, by.pem, who.user, cert, key)
			if err != nil {
				return err
			}
			out := output{force: place.force, files: []outputFile{{file, data, 0o600}}}
			return out.tell(cmd)
		},
	}
	who.register(command.Flags())
	setting.List(command.Flags(), &servers, "server", "https URL of the balancer or of a node's API; the first is the current context's (default, with --force, those of the file that is replaced)")
	command.Flags().StringVar(&file, "out", "", "file to write (default NAME.kubeconfig)")
	place.register(command.Flags(), certificateDays)
	return command
}

func serverContexts(servers []string) ([]kubeconfig.Server, error) {
	if len(servers) == 0 {
		return nil, errors.New("--server: is required")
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
