// Package kubeflags gives every client command the same --kubeconfig, --context and --output flags.
package kubeflags

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// Flags selects a kubeconfig and one of its contexts. The zero value selects the defaults and prints no warning.
type Flags struct {
	Path    string // "" for the default files
	Context string // "" for the current context

	command *cobra.Command // gets the warnings
}

// Add registers the flags.
func (f *Flags) Add(command *cobra.Command) {
	f.command = command
	command.Flags().StringVar(&f.Path, "kubeconfig", "", "path to the kubeconfig file "+kubeconfig.DefaultHelp)
	command.Flags().StringVar(&f.Context, "context", "", "name of the kubeconfig context to use (default the current context)")
}

// Load reads the kubeconfig. It does not choose between the development cluster's file and the user's own, because a
// command would then lock or change another cluster in one directory. If there is no kubeconfig, the error wraps
// kubeconfig.ErrNone and says how to select one.
func (f *Flags) Load() (*kubeconfig.Config, error) {
	if f.Path == "" && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == "" && hasTwoDefaults() {
		return nil, fmt.Errorf("two default kubeconfigs exist; add --kubeconfig %s for the development cluster, "+
			"or --kubeconfig %s, or set KUBECONFIG",
			kubeconfig.DevFile, printable.ShellWord(clientcmd.RecommendedHomeFile))
	}
	config, err := kubeconfig.Load(f.Path)
	if errors.Is(err, kubeconfig.ErrNone) {
		return nil, fmt.Errorf("%w; %s", err, advice())
	}
	return config, err
}

// InPod reports whether to use the Pod's service account after Load has returned err. That is so without any kubeconfig, as in kubectl, but
// not if the user named one: it is another cluster's.
func (f *Flags) InPod(err error) bool {
	return errors.Is(err, kubeconfig.ErrNone) && f.Context == "" && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == "" &&
		os.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

// ServiceAccount returns the only context of a command in a Pod.
func ServiceAccount() ([]kubeconfig.Context, error) {
	pod, err := kubeconfig.InCluster()
	if err != nil {
		return nil, fmt.Errorf("no kubeconfig found, and the pod's service account cannot be used: %w", err)
	}
	return []kubeconfig.Context{pod}, nil
}

// Warn prints a problem with a local file that the command can do without. err may be nil.
func (f *Flags) Warn(err error) {
	if err != nil && f.command != nil {
		fmt.Fprintf(f.command.ErrOrStderr(), "leasehold: warning: %s\n", printable.Line(err.Error()))
	}
}

// Instead returns the error for a local file that was to replace a missing kubeconfig. It also reports the missing kubeconfig if the user
// named one, or may not read the file.
func (f *Flags) Instead(err error) error {
	if errors.Is(err, os.ErrPermission) || os.Getenv(clientcmd.RecommendedConfigPathEnvVar) != "" {
		_, none := f.Load()
		return errors.Join(err, none)
	}
	return fmt.Errorf("%w\nfix this error, or select a cluster with --kubeconfig", err)
}

func hasTwoDefaults() bool {
	dev, devErr := os.Stat(kubeconfig.DevFile)
	home, homeErr := os.Stat(clientcmd.RecommendedHomeFile)
	return devErr == nil && homeErr == nil && !os.SameFile(dev, home)
}

// advice names the files that leasehold init and leasehold kubeconfig have left in the working directory.
func advice() string {
	found, _ := filepath.Glob("*.kubeconfig") // fails only for a bad pattern
	for i, name := range found {
		found[i] = printable.ShellWord(name)
	}
	switch len(found) {
	case 0:
		return "select one with --kubeconfig or KUBECONFIG (`leasehold init` writes admin.kubeconfig, and `leasehold dev` writes " + kubeconfig.DevFile + ")"
	case 1:
		return "to use the kubeconfig in this directory, add --kubeconfig " + found[0]
	}
	return "to use a kubeconfig in this directory, add --kubeconfig with one of " + strings.Join(found[:min(len(found), 5)], ", ")
}
