package operate

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// ClusterCommand groups what an operator does with the members of a cluster.
func ClusterCommand(node NodeFlags) *cobra.Command {
	var ask asking
	command := &cobra.Command{
		Use:   "cluster",
		Short: "List and change the members of a cluster",
		Args:  cobra.NoArgs,
	}
	add := ask.command("add ID [--peer-address HOST:PORT] [--nonvoter]", "Announce a node that will join: it is then started with --join", 1,
		func(ctx context.Context, cmd *cobra.Command, args []string) error {
			address, _ := cmd.Flags().GetString("peer-address")
			nonvoter, _ := cmd.Flags().GetBool("nonvoter")
			return ask.members(ctx, cmd, http.MethodPost, admin.MembersPath, admin.NewMember{ID: args[0], PeerAddress: address, Nonvoter: nonvoter})
		})
	add.Flags().String("peer-address", "", "host:port of the new node's peer port (default the address that the node advertises)")
	add.Flags().Bool("nonvoter", false, "keep the node a non-voter until leasehold cluster promote")
	remove := ask.command("remove ID [--force]", "Remove a member from the cluster; its process then exits", 1,
		func(ctx context.Context, cmd *cobra.Command, args []string) error {
			path := admin.MembersPath + "/" + url.PathEscape(args[0])
			if force, _ := cmd.Flags().GetBool("force"); force {
				path += "?force=true"
			}
			return ask.members(ctx, cmd, http.MethodDelete, path, nil)
		})
	remove.Flags().Bool("force", false, "remove the member even if the remaining reachable voters are no quorum; writes may then fail")
	command.AddCommand(
		StatusCommand(node),
		ask.command("members", "List the members, as the leader sees them", 0,
			func(ctx context.Context, cmd *cobra.Command, _ []string) error {
				return ask.members(ctx, cmd, http.MethodGet, admin.MembersPath, nil)
			}),
		add,
		ask.command("promote ID", "Let a non-voter vote, at once or as soon as it has caught up", 1,
			func(ctx context.Context, cmd *cobra.Command, args []string) error {
				return ask.members(ctx, cmd, http.MethodPost, admin.MembersPath+"/"+url.PathEscape(args[0])+"/promote", nil)
			}),
		remove,
		ask.command("transfer-leader [ID]", "Transfer the leadership to the given voter, or to the most up-to-date one", -1,
			func(ctx context.Context, cmd *cobra.Command, args []string) error {
				var leader admin.NewLeader
				if err := ask.do(ctx, http.MethodPost, admin.TransferPath, admin.TransferTarget{To: strings.Join(args, "")}, &leader); err != nil {
					return err
				}
				return ask.print(cmd.OutOrStdout(), leader, func(out io.Writer) { fmt.Fprintln(out, printable.Line(leader.Leader)) })
			}),
	)
	return command
}

// asking holds the flags by which a command reaches the cluster and prints the answer.
type asking struct {
	client admin.Client
	output string
}

// command makes a subcommand that takes exactly that number of arguments, or at most one if arguments is -1.
func (a *asking) command(use, short string, arguments int, run func(context.Context, *cobra.Command, []string) error) *cobra.Command {
	check := cobra.ExactArgs(arguments)
	if arguments < 0 {
		check = cobra.MaximumNArgs(1)
	}
	command := &cobra.Command{
		Use: use, Short: short, Args: check,
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.output != "table" && a.output != "json" {
				return fmt.Errorf("--output: %q is neither table nor json", a.output)
			}
			return run(cmd.Context(), cmd, args)
		},
	}
	command.Flags().StringVar(&a.client.Kubeconfig, "kubeconfig", "", "file whose contexts node-* are the nodes; one that is ready is asked "+kubeconfig.DefaultHelp)
	command.Flags().StringVarP(&a.output, "output", "o", "table", "table or json")
	return command
}

// members sends a request whose answer is the list of members, and prints the list.
func (a *asking) members(ctx context.Context, cmd *cobra.Command, method, path string, body any) error {
	var list admin.MemberList
	if err := a.do(ctx, method, path, body, &list); err != nil {
		return err
	}
	return a.print(cmd.OutOrStdout(), list, func(out io.Writer) { printMembers(out, list.Members) })
}

// do sends a request to a node that is ready, or else to one node after the other until one answers, and decodes the answer.
func (a *asking) do(ctx context.Context, method, path string, body, into any) error {
	return a.client.Request(ctx, method, path, body, into)
}

// print writes a value as JSON or as a table.
func (a *asking) print(out io.Writer, value any, table func(io.Writer)) error {
	if a.output == "json" {
		return printable.WriteJSON(out, value)
	}
	aligned := tabwriter.NewWriter(out, 0, 8, 3, ' ', 0)
	table(aligned)
	return aligned.Flush()
}

func printMembers(out io.Writer, members []cluster.MemberStatus) {
	fmt.Fprintln(out, "ID\tPEER ADDRESS\tROLE\tANSWERS\tBEHIND\tPROMOTION")
	for _, m := range printable.Fields(members) {
		answers := "no"
		if m.Responding {
			answers = "yes"
		}
		fmt.Fprintf(out, "%s\t%s\t%s\t%s\t%d\t%s\n", m.ID, dash(m.Address), m.Role, answers, m.Behind, dash(m.Promotion))
	}
}

func dash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}
