package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
)

// sourceFlags select the nodes that leasehold status asks.
type sourceFlags struct {
	kube            kubeflags.Flags
	dataDir, config string
	waits           bool // for all nodes

	node NodeFlags
}

// NodeFlags returns new flags of a node, which its environment and the YAML file of the flag config can set. One is data-dir.
type NodeFlags func() *pflag.FlagSet

// source asks for the status of all nodes.
type source func(context.Context) ([]admin.Node, error)

// source returns the source that the flags name. Without flags it uses a kubeconfig, or else the server's environment or settings.UsualFile:
// in the server's container, and on a machine that was set up by the manual, no flag is needed.
func (f sourceFlags) source(ctx context.Context) (source, error) {
	if f.dataDir != "" || f.config != "" {
		if f.kube.Path != "" || f.kube.Context != "" {
			return nil, errors.New("--kubeconfig and --context cannot be used with --data-dir or --config")
		}
		return f.local()
	}
	pod, problem := admin.StaticPod(&f.kube)
	if pod != nil {
		f.warnOfFlags(ctx, pod)
		return askPod(pod), nil
	}
	config, err := f.kube.Load()
	if errors.Is(err, kubeconfig.ErrNone) {
		if f.kube.Context != "" {
			return nil, err
		}
		local, failed := f.local()
		if failed == nil {
			if !errors.Is(problem, os.ErrPermission) { // the manifest may not exist
				f.kube.Warn(problem)
			}
			return local, nil
		}
		if hasNodeVariables() || !smallfile.Absent(settings.UsualFile) {
			problem = errors.Join(problem, fmt.Errorf("cannot use this host's node configuration: %w", failed))
		}
		if errors.Is(failed, os.ErrPermission) {
			problem = fmt.Errorf("%w (run `sudo leasehold status`)", problem)
		}
		if problem != nil {
			return nil, f.kube.Instead(problem)
		}
		return nil, fmt.Errorf("%w\non a node's host, no kubeconfig is needed: run `leasehold status --data-dir DIR` as the user that runs the server. If Leasehold was installed from the deb or rpm package, run `sudo leasehold status`", err)
	}
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	contexts, err := nodeContexts(config, f.kube.Context)
	if err != nil {
		return nil, err
	}
	balancer := admin.Balancer(config, contexts)
	return func(ctx context.Context) ([]admin.Node, error) {
		if settings.InPod() && f.kube.Path+f.kube.Context == "" {
			if nodes := f.askFromPod(ctx); nodes != nil {
				return nodes, nil
			}
		}
		nodes := admin.AskNodes(ctx, contexts)
		if len(answered(nodes)) == 0 && balancer != nil {
			return withLeaderReports(ctx, admin.AskNodes(ctx, balancer), balancer), nil
		}
		return withLeaderReports(ctx, nodes, contexts), nil
	}, nil
}

// askFromPod asks the Pod's node, which knows new members before the kubelet has updated the kubeconfig. Only the kubeconfig lists a Pod
// that has yet to join, but also one that was just deleted. The result is nil if the node knows no members.
func (f sourceFlags) askFromPod(ctx context.Context) []admin.Node {
	members, _ := admin.AskLocally(ctx, os.Getenv(settings.Variable("data-dir")))
	if !slices.ContainsFunc(members, func(n admin.Node) bool { return len(n.Members) > 0 }) {
		return nil
	}
	if config, err := f.kube.Load(); err == nil {
		if contexts, _ := config.Nodes(); len(contexts) > len(members) {
			pods := admin.AskNodes(ctx, contexts)
			running := slices.DeleteFunc(slices.Clone(pods), func(n admin.Node) bool { return n.Error != "" && !n.Waits })
			if f.waits || len(running) > len(members) {
				return pods
			}
		}
	}
	return members
}

// nodeContexts returns one context for each node, of the cluster of the named context if there is one.
func nodeContexts(config *kubeconfig.Config, name string) ([]kubeconfig.Context, error) {
	if name == "" {
		all, err := config.Nodes()
		if err != nil {
			return nil, fmt.Errorf("--kubeconfig: %w", err)
		}
		return all, nil
	}
	all, err := admin.ClusterOf(config, name)
	if err == nil && len(all) > 1 && !strings.HasPrefix(name, "node-") {
		all, err = config.SameCluster(all[1].Name) // a load balancer would count one node twice
	}
	if err != nil {
		return nil, fmt.Errorf("--context: %w", err)
	}
	slices.SortFunc(all, func(a, b kubeconfig.Context) int {
		return cmp.Or(len(a.Name)-len(b.Name), strings.Compare(a.Name, b.Name))
	})
	return all, nil
}

// warnOfFlags names an invalid flag in the manifest, unless the node runs: its image may have another version.
func (f sourceFlags) warnOfFlags(ctx context.Context, pod *staticpod.Local) {
	if f.node == nil {
		return
	}
	if invalid := pod.CheckFlags(f.node()); invalid != nil {
		if _, down := admin.AskLocally(ctx, pod.DataDir); down != nil {
			f.kube.Warn(invalid)
		}
	}
}

// askPod asks the static Pod's node, which knows all members. While that is down, it asks the hosts that its manifest names.
func askPod(pod *staticpod.Local) source {
	return func(ctx context.Context) ([]admin.Node, error) {
		if nodes, err := admin.AskLocally(ctx, pod.DataDir); err == nil {
			return nodes, nil
		}
		contexts, err := pod.Nodes()
		if err != nil {
			return nil, err
		}
		return withLeaderReports(ctx, admin.AskNodes(ctx, contexts), contexts), nil
	}
}

func hasNodeVariables() bool {
	return os.Getenv(settings.Variable("config")) != "" || os.Getenv(settings.Variable("data-dir")) != ""
}

// local asks the node of a data directory, which is found as `leasehold serve` finds it.
func (f sourceFlags) local() (source, error) {
	if f.dataDir == "" {
		flags := f.node()
		if f.config == "" && !hasNodeVariables() {
			f.config = settings.UsualFile
		}
		if f.config != "" {
			_ = flags.Set("config", f.config) // a string takes anything
		}
		if err := settings.Fill(flags, os.LookupEnv); err != nil {
			return nil, err
		}
		if f.dataDir = flags.Lookup("data-dir").Value.String(); f.dataDir == "" {
			return nil, fmt.Errorf("%s does not set data-dir: use --data-dir", printable.Line(cmp.Or(f.config, "the configuration")))
		}
	}
	return func(ctx context.Context) ([]admin.Node, error) { return admin.AskLocally(ctx, f.dataDir) }, nil
}
