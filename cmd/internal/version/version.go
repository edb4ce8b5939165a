package version

import (
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi/discovery"
)

const (
	// Number is the version of this program. Commits after a release keep its version until the next one is set.
	Number = "v0.8.0"
	// kubernetesVersion is the release of kube-apiserver whose behaviour is imitated.
	kubernetesVersion = discovery.KubernetesVersion
)

func Command() *cobra.Command {
	var output string
	command := &cobra.Command{
		Use:   "version [-o json]",
		Short: "Print the version of this binary",
		Long: `Print the version of this binary and of the Kubernetes API that it serves.

The command does not contact a cluster. To check running nodes, use "leasehold
status".`,
		Example: `  # Print the version
  leasehold version

  # Print it as JSON
  leasehold version -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "text" && output != "json" {
				return fmt.Errorf("--output: invalid value %q; must be text or json", output)
			}
			return printVersion(cmd.OutOrStdout(), thisBuild(), output)
		},
	}
	command.Flags().StringVarP(&output, "output", "o", "text", "output format: text or json")
	return command
}

// build describes a binary.
type build struct {
	Version      string `json:"version"`
	Commit       string `json:"commit,omitempty"`
	Kubernetes   string `json:"kubernetes"`
	Go           string `json:"go"`
	Platform     string `json:"platform"`
	Instrumented bool   `json:"instrumented,omitempty"` // for the chaos harness: never to be trusted with data
}

func thisBuild() build {
	return build{
		Version:      Number,
		Commit:       buildCommit(),
		Kubernetes:   kubernetesVersion,
		Go:           runtime.Version(),
		Platform:     runtime.GOOS + "/" + runtime.GOARCH,
		Instrumented: seeded.Instrumented,
	}
}

// Collector shows on /metrics which build runs, so that an upgrade can be followed node by node.
func Collector() prometheus.Collector {
	b := thisBuild()
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "leasehold_build_info", Help: "Always 1; the labels identify the build.",
		ConstLabels: prometheus.Labels{"version": b.Version, "commit": b.Commit, "go_version": b.Go},
	}, func() float64 { return 1 })
}

func printVersion(out io.Writer, b build, output string) error {
	if output == "json" {
		return json.NewEncoder(out).Encode(b)
	}
	lines := []string{"leasehold " + b.Version}
	if b.Commit != "" {
		lines = append(lines, "commit "+b.Commit)
	}
	if b.Instrumented {
		lines = append(lines, "instrumented build: for fault injection tests only")
	}
	lines = append(lines, "Kubernetes API "+b.Kubernetes, b.Go+" "+b.Platform)
	_, err := fmt.Fprintln(out, strings.Join(lines, "\n"))
	return err
}

// buildCommit returns the commit that the Go tool stamped into the binary, or "" when it stamped none.
func buildCommit() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	commit := ""
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			commit = setting.Value + commit
		case setting.Key == "vcs.modified" && setting.Value == "true":
			commit += " with local changes"
		}
	}
	return commit
}
