package operate

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// statusFlags select the nodes that leasehold status asks.
type statusFlags struct {
	kubeconfig, dataDir, config string

	node NodeFlags
}

// NodeFlags returns new flags of a node, which its environment and the YAML file of the flag config can set. One is data-dir.
type NodeFlags func() *pflag.FlagSet

// statusSource asks for the status of all nodes.
type statusSource func(context.Context) ([]admin.Node, error)

// source returns the source that the flags name. Without flags it uses a kubeconfig, or else the server's environment or usualConfig:
// in the server's container, and on a machine that was set up by the manual, no flag is needed.
func (f statusFlags) source() (statusSource, error) {
	if f.dataDir != "" || f.config != "" {
		if f.kubeconfig != "" {
			return nil, errors.New("--kubeconfig: give either this or --data-dir or --config")
		}
		return f.local()
	}
	if pod := admin.StaticPod(f.kubeconfig); pod != nil {
		return askPod(pod.DataDir), nil
	}
	contexts, err := admin.Contexts(f.kubeconfig)
	if errors.Is(err, kubeconfig.ErrNone) {
		if local, failed := f.local(); failed == nil {
			return local, nil
		}
		return nil, fmt.Errorf("%w; on a node's own machine none is needed: run `leasehold status --data-dir DIR` as the user that runs the server, or with the package `sudo leasehold status`", err)
	}
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	return func(ctx context.Context) ([]admin.Node, error) { return admin.AskNodes(ctx, contexts), nil }, nil
}

// askPod asks the static Pod's node, which knows all members. While that is down, it asks the hosts that its manifest names.
func askPod(dataDir string) statusSource {
	return func(ctx context.Context) ([]admin.Node, error) {
		if nodes, err := admin.AskLocally(ctx, dataDir); err == nil {
			return nodes, nil
		}
		contexts, err := admin.Contexts("")
		if err != nil {
			return nil, err
		}
		return admin.AskNodes(ctx, contexts), nil
	}
}

// usualConfig is the YAML file of a systemd service in docs/operations/install.md.
const usualConfig = "/etc/leasehold/serve.yaml"

// local asks the node of a data directory, which is found as `leasehold serve` finds it.
func (f statusFlags) local() (statusSource, error) {
	if f.dataDir == "" {
		flags := f.node()
		if f.config == "" && os.Getenv(setting.Variable("config")) == "" && os.Getenv(setting.Variable("data-dir")) == "" {
			f.config = usualConfig
		}
		if f.config != "" {
			_ = flags.Set("config", f.config) // a string takes anything
		}
		if err := setting.Fill(flags, os.LookupEnv); err != nil {
			return nil, err
		}
		if f.dataDir = flags.Lookup("data-dir").Value.String(); f.dataDir == "" {
			return nil, fmt.Errorf("%s names no data-dir: give --data-dir", f.config)
		}
	}
	return func(ctx context.Context) ([]admin.Node, error) { return admin.AskLocally(ctx, f.dataDir) }, nil
}
