package leases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/dial"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

type options struct {
	filter
	kubeconfig, context, output string
	watch                       bool
}

// Command returns the command leases.
func Command() *cobra.Command {
	var o options
	command := &cobra.Command{
		Use:   "leases [[NAMESPACE/]NAME] [-n NAMESPACE] [-l SELECTOR] [--holder TEXT] [--expired] [--watch] [-o json]",
		Short: "Show who holds which Lease, since when, and who is about to lose it",
		Long: `Show who holds which Lease, since when, and who is about to lose it.

It works with Leasehold and with any Kubernetes cluster, and needs only the rights to list and watch Leases. The exit status is 0 if the
Leases could be read, whatever their state.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				if err := o.setName(args[0]); err != nil {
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
	flags := command.Flags()
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "file that names the server and the user "+kubeconfig.DefaultHelp)
	flags.StringVar(&o.context, "context", "", "context of the kubeconfig (default the current one)")
	flags.StringVarP(&o.namespace, "namespace", "n", "", "only this namespace (default all)")
	flags.StringVarP(&o.selector, "selector", "l", "", "only Leases with these labels, as in kubectl")
	flags.StringVar(&o.holder, "holder", "", "only Leases whose holder contains this text")
	flags.BoolVar(&o.expired, "expired", false, "only expired Leases")
	flags.StringVarP(&o.output, "output", "o", "table", "table or json")
	flags.BoolVarP(&o.watch, "watch", "w", false, "keep the table live until q or an interrupt; into a pipe or as JSON, print a line for each change")
	return command
}

// setName takes a name as the table prints it, with or without its namespace.
func (o *options) setName(text string) error {
	o.name = text
	if namespace, name, found := strings.Cut(text, "/"); found {
		if o.namespace != "" && o.namespace != namespace {
			return fmt.Errorf("--namespace: %q is not the namespace of %q", o.namespace, text)
		}
		o.namespace, o.name = namespace, name
	}
	if problems := validation.IsDNS1123Subdomain(o.name); len(problems) > 0 {
		return fmt.Errorf("%q is no name of a Lease: %s", o.name, problems[0])
	}
	return nil
}

func (o options) validate() error {
	if o.output != "table" && o.output != "json" {
		return fmt.Errorf("--output: %q is neither table nor json", o.output)
	}
	if problems := validation.IsDNS1123Label(o.namespace); o.namespace != "" && len(problems) > 0 {
		return fmt.Errorf("--namespace: %q is invalid: %s", o.namespace, problems[0])
	}
	if _, err := labels.Parse(o.selector); err != nil {
		return fmt.Errorf("--selector: %w", err)
	}
	return nil
}

func (o options) run(ctx context.Context, c *client, out, messages io.Writer) error {
	first, err := c.firstList(ctx)
	if o.watch && ctx.Err() != nil {
		return nil
	}
	if err != nil {
		if o.output == "table" && codeOf(err) == 0 {
			fmt.Fprintln(out, "NO ANSWER: the leases could not be read")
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
		text += "\nname a namespace that you may read: -n NS"
	}
	return errors.New(text)
}
