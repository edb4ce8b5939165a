package operate

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/dial"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/internal/statefulset"
)

// configOr adds --config to a command that works on a stopped node. The other flags are required without it, and rejected with it.
func configOr(command *cobra.Command, config *string, others ...string) {
	command.Flags().StringVar(config, "config", "", "the node's configuration file, as given to \"leasehold serve\"")
	command.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch given := slices.IndexFunc(others, cmd.Flags().Changed); {
		case given >= 0 && *config != "":
			return fmt.Errorf("--%s cannot be used with --config", others[given])
		case given >= 0:
			for _, name := range others {
				_ = cmd.MarkFlagRequired(name) // fails for a flag that is not there
			}
		case *config == "":
			return fmt.Errorf("--config is required, such as %s; see %q", settings.UsualFile, cmd.CommandPath()+" --help")
		}
		return nil
	}
}

// stoppedNode is configuredNode, and also stops the node if the command runs in its Pod.
func stoppedNode(cmd *cobra.Command, config string) (cluster.Directory, error) {
	node, err := configuredNode(cmd, config)
	if err == nil && settings.InPod() {
		err = statefulset.Pause(cmd.Context(), node.Dir, node.ID)
	}
	return node, err
}

// configuredNode reads a node's settings from its YAML file and the environment, with the flags of the program's serve command.
func configuredNode(cmd *cobra.Command, config string) (node cluster.Directory, err error) {
	serve, _, err := cmd.Root().Find([]string{"serve"})
	if err != nil || serve.Name() != "serve" {
		return node, errors.New("--config: this program has no serve command")
	}
	flags := serve.Flags()
	if err := errors.Join(flags.Set("config", config), settings.Fill(flags, os.LookupEnv)); err != nil {
		return node, err
	}
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	for _, name := range []string{"id", "data-dir", "peer-cert-file", "peer-key-file", "peer-ca-file"} {
		if value(name) == "" {
			return node, fmt.Errorf("--config: %s does not set %s. If the node gets this setting as a flag, pass the same value in the environment variable %s", config, name, settings.Variable(name))
		}
	}
	node.Config = cluster.Config{ID: value("id"), Dir: value("data-dir"), Logger: hclog.NewNullLogger()}
	var lists pflag.FlagSet
	settings.Pairs(&lists, &node.Initial, "initial-cluster", "")
	settings.List(&lists, &node.Join, "join", "")
	lists.VisitAll(func(list *pflag.Flag) { err = errors.Join(err, list.Value.Set(value(list.Name))) })
	if err != nil {
		return node, err
	}
	pair, _, err := certfile.ReadPair(value("peer-cert-file"), value("peer-key-file"))
	if err != nil {
		return node, fmt.Errorf("--config: %w", err)
	}
	roots, err := certfile.ReadAuthorities(value("peer-ca-file"))
	if err != nil {
		return node, fmt.Errorf("--config: %w", err)
	}
	node.Certificate, node.Roots, node.DialPeer = func() *tls.Certificate { return pair }, roots.Pool, new(dial.Dialer).DialContext
	if path := value("revocation-file"); path != "" {
		list, err := readRevocations(path)
		if err != nil {
			return node, fmt.Errorf("--config: revocation-file: %w", err)
		}
		node.Revoked = list.CheckPeer
		if value("shared-ca") == "true" {
			node.Revoked = func(chain []*x509.Certificate) error { return cmp.Or(list.CheckPeer(chain), list.CheckClient(chain)) }
		}
	}
	return node, nil
}

func readRevocations(path string) (*revocation.List, error) {
	data, err := smallfile.Read(path)
	if err != nil {
		return nil, err
	}
	return revocation.Parse(data)
}

// giveBack only warns, because the command's work is done: root in a container may lack the right to give files away.
func giveBack(borrowed *process.Borrowed, cmd *cobra.Command) {
	if err := borrowed.GiveBack(); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", printable.Lines(err.Error()))
	}
}
