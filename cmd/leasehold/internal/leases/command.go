package leases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/leasehold/leasehold/cmd/internal/dial"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/leasename"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
)

type options struct {
	filter
	kube   *kubeflags.Flags
	output string
	watch  bool
}

// Command returns the command leases.
func Command() *cobra.Command {
	o := options{kube: &kubeflags.Flags{}}
	command := &cobra.Command{
		Use:   "leases [[NAMESPACE/]NAME]",
		Short: "Show who holds each Lease, and the result of its last job",
		Long: `Show who holds each Lease and for how long, and which Leases are about to
expire.

In the table, HELD is how long the holder has had the Lease, and RENEWAL says
whether the holder renews it on time. If NAME is a Lease that "leasehold lock"
uses, the output also shows the host, time and exit status of the last command
run under that lock.

The command works with Leasehold and with any Kubernetes cluster, and needs only
permission to list and watch Leases. For one NAME, get can replace list. In a
Pod without a kubeconfig, it uses the service account. It lists all namespaces
by default. The exit status is 0 if the Leases could be read, whatever their
state.`,
		Example: `  # List the Leases in all namespaces, starting with those about to expire
  leasehold leases

  # Did last night's job run, where, and did it succeed?
  leasehold leases backup

  # Watch the leader elections in one namespace
  leasehold leases -n kube-system --watch`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.allNamespaces { // it overrides --namespace, as in kubectl
				o.namespace = ""
			}
			if len(args) == 1 {
				if o.namespace, o.name, err = leasename.Parse(args[0], o.namespace); err != nil {
					return err
				}
			}
			if err := o.validate(); err != nil {
				return err
			}
			c, err := newClient(o)
			if err != nil {
				return err
			}
			defer c.disconnect()
			dial.ResolveAll(cmd.Context(), c.servers)
			return o.explain(o.run(cmd.Context(), c, cmd.OutOrStdout(), cmd.ErrOrStderr()))
		},
	}
	o.kube.Add(command)
	flags := command.Flags()
	flags.StringVarP(&o.namespace, "namespace", "n", "", "list only this namespace (default all)")
	flags.BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "list all Leases in all namespaces, including healthy node heartbeats, which are hidden by default")
	flags.StringVarP(&o.selector, "selector", "l", "", "label selector, as in kubectl")
	flags.StringVar(&o.holder, "holder", "", "list only Leases whose holder contains this text")
	flags.BoolVar(&o.expired, "expired", false, "list only expired Leases")
	flags.StringVarP(&o.output, "output", "o", "table", "output format: table or json")
	flags.BoolVarP(&o.watch, "watch", "w", false, "update the table until you press q or Ctrl-C; if the output is piped or JSON, print a line for each change instead")
	return command
}

func (o options) validate() error {
	if o.output != "table" && o.output != "json" {
		return fmt.Errorf("--output: must be table or json, not %q", o.output)
	}
	if _, err := labels.Parse(o.selector); err != nil {
		return fmt.Errorf("--selector: %w", err)
	}
	return leasename.CheckNamespace(o.namespace)
}

func (o options) run(ctx context.Context, c *client, out, messages io.Writer) error {
	first, err := c.firstList(ctx)
	if o.watch && ctx.Err() != nil {
		return nil
	}
	if err != nil {
		if o.output == "table" && codeOf(err) == 0 {
			fmt.Fprintln(out, "NO RESPONSE: the Leases could not be read")
		}
		return err
	}
	b := &board{filter: o.filter}
	b.filter.namespace = c.namespace
	b.apply(first)
	switch {
	case o.watch && o.output == "table" && terminalOf(out).width > 0:
		ctx, restore := process.UntilQuitKey(ctx, out)
		defer restore()
		return watch(ctx, c, b, screen{out})
	case o.watch:
		return watch(ctx, c, b, newChangeLog(b, out, messages, o.output == "json"))
	case o.output == "json":
		_, err = io.WriteString(out, jsonDocument(b, c.version))
	default:
		_, err = io.WriteString(out, table(b, terminalOf(out)))
	}
	return err
}

// explain escapes an error, which may quote the server, and adds a hint if there is one.
func (o options) explain(err error) error {
	if err == nil {
		return nil
	}
	text := printable.Line(err.Error())
	if codeOf(err) == http.StatusForbidden && o.namespace == "" {
		text += "\nuse -n to select a namespace that you have permission to read"
	}
	if codeOf(err) == http.StatusForbidden && o.name == "" {
		text += "\nif you have permission to read only your own Lease, specify its name: leasehold leases NAME"
	}
	return errors.New(text)
}
