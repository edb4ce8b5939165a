package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// balancer is where the package's leasehold-etcd-proxy.service listens, and the static Pod's etcd port.
const balancer = "https://127.0.0.1:7642"

// probesPatch is a strategic merge patch. It names no flag, since such a patch would replace the container's whole command.
// kube-apiserver numbers the checks in the order of its overrides, and Leasehold's is the first.
const probesPatch = `# The kubelet must not restart kube-apiserver, or take it out of service, while Leasehold is down.
spec:
  containers:
  - name: kube-apiserver
    livenessProbe:
      httpGet:
        path: /livez?exclude=etcd-override-0
    readinessProbe:
      httpGet:
        path: /readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0
    startupProbe:
      httpGet:
        path: /livez?exclude=etcd-override-0
`

// override says where a kube-apiserver keeps its Leases.
type override struct {
	addresses  []string
	candidates bool
	watchCache bool
	undo       bool
	replace    bool
}

// listFlag is a flag of kube-apiserver that takes a list.
type listFlag struct {
	name string
	edit func(current []string) ([]string, error)
}

func patchCommand() *cobra.Command {
	var o override
	command := &cobra.Command{
		Use:   "patch {config | probes | flags}",
		Short: "Print the kube-apiserver changes that store Leases in Leasehold",
		Long: `Print the changes that make kube-apiserver store its Leases in Leasehold,
through Leasehold's etcd port.

  config   read the ConfigMap kubeadm-config from standard input, and
           print it with kube-apiserver's new flags added
  probes   print a patch for kubeadm's --patches that makes
           kube-apiserver's probes ignore Leasehold
  flags    print the flags, one per line, for a kube-apiserver that
           kubeadm does not manage

"config" puts Leasehold's entry first in --etcd-servers-overrides and keeps the
other entries. Each run replaces the flags from the previous run, so specify all
options each time.

To replace an entry that stores Leases in another etcd, add --replace-override.
--undo restores that entry.

The changes do not migrate existing Leases. On a running cluster, apply them
only as a step of "leasehold move".`,
		Example: `  # Add the override to kubeadm's configuration
  kubectl -n kube-system get configmap kubeadm-config -o yaml |
    leasehold kubernetes patch config | kubectl replace -f -

  # Make kube-apiserver's probes ignore Leasehold
  leasehold kubernetes patch probes \
    > /etc/kubernetes/patches/kube-apiserver-leasehold.yaml

  # Print the flags to apply before moving the Leases back to etcd
  leasehold kubernetes patch flags --watch-cache=false`,
		ValidArgs: []string{"config", "probes", "flags"},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || !slices.Contains(cmd.ValidArgs, args[0]) {
				return errors.New("specify what to print: config, probes or flags")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := o.render(args[0], cmd.InOrStdin())
			if err != nil {
				return err
			}
			_, err = io.WriteString(cmd.OutOrStdout(), text)
			return err
		},
	}
	flags := command.Flags()
	settings.List(flags, &o.addresses, "address", "URL at which kube-apiserver reaches Leasehold's etcd port (default "+balancer+", where the static Pod or a local load balancer listens)")
	flags.BoolVar(&o.candidates, "lease-candidates", false, "store LeaseCandidates in Leasehold too")
	flags.BoolVar(&o.watchCache, "watch-cache", true, "enable kube-apiserver's watch cache for Leases; set to false before a rollback with \"leasehold move back\"")
	flags.BoolVar(&o.undo, "undo", false, "remove Leasehold's flags from kube-apiserver, and restore any entry that --replace-override replaced. Only for \"patch config\"")
	flags.BoolVar(&o.replace, "replace-override", false, "if --etcd-servers-overrides already sends Leases to another etcd, point it at Leasehold; run \"leasehold move start\" first. Only for \"patch config\"")
	return command
}

func (o override) render(what string, input io.Reader) (string, error) {
	notes := make(map[string]string)
	flags, err := o.flags(notes)
	switch {
	case err != nil:
		return "", err
	case what == "config":
		return editKubeadmConfig(input, flags, notes)
	case o.undo:
		return "", errors.New("--undo works only with `patch config`. If you do not use kubeadm, remove the flags from kube-apiserver manually. The output of `patch probes` does not need to be undone")
	case o.replace:
		return "", errors.New("--replace-override works only with `patch config`")
	case what == "probes":
		return probesPatch, nil
	}
	var text strings.Builder
	for _, flag := range flags {
		value, err := flag.merge()
		if err != nil {
			return "", err
		}
		if value != "" {
			fmt.Fprintf(&text, "--%s=%s\n", flag.name, value)
		}
	}
	return text.String(), nil
}

// flags returns both flags. Their edits use and update notes, the annotations of kubeadm-config.
func (o override) flags(notes map[string]string) ([]listFlag, error) {
	servers, err := o.servers()
	return []listFlag{
		{"etcd-servers-overrides", func(current []string) ([]string, error) { return o.editOverrides(current, servers, notes) }},
		{"watch-cache-sizes", func(current []string) ([]string, error) { return o.editCaches(current), nil }},
	}, err
}

// entry returns Leasehold's entry of --etcd-servers-overrides.
func (o override) entry(servers string) string {
	if o.candidates {
		return wholeGroup + "#" + servers
	}
	return leases + "#" + servers
}

// editCaches returns the entries of --watch-cache-sizes: Leasehold's first, then those about other resources.
func (o override) editCaches(current []string) []string {
	others := slices.DeleteFunc(current, func(entry string) bool { return strings.Contains(entry, ".coordination.k8s.io#") })
	if o.undo || o.watchCache {
		return others
	}
	uncached := []string{"leases.coordination.k8s.io#0"}
	if o.candidates {
		uncached = append(uncached, "leasecandidates.coordination.k8s.io#0")
	}
	return append(uncached, others...)
}

func (o override) servers() (string, error) {
	if len(o.addresses) == 0 {
		return balancer, nil
	}
	for _, address := range o.addresses {
		u, err := url.Parse(address)
		if err != nil || u.Hostname() == "" || u.Port() == "" || strings.ContainsAny(address, ";,") || printable.Line(address) != address ||
			(address != "https://"+u.Host && address != "http://"+u.Host) {
			return "", fmt.Errorf("--address %q: must be https://HOST:PORT", address)
		}
	}
	return strings.Join(o.addresses, ";"), nil
}

// merge returns the flag's value, given its present ones.
func (f listFlag) merge(current ...string) (string, error) {
	next, err := f.edit(entriesOf(current...))
	return strings.Join(next, ","), err
}
