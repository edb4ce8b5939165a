package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
)

// ClusterCommand groups what an operator does with the members of a cluster.
func ClusterCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "cluster",
		Short: "List and change the members of a cluster",
		Long: `List and change the members of a cluster. These commands need a user with the
role leasehold:operator, such as the one in the admin.kubeconfig that "leasehold
init" writes.

To replace a dead node, while a majority of the nodes is still running:

  1. Find its ID with "leasehold cluster members".
  2. In the directory where you ran "leasehold init", run this command
     and the steps that it prints. HOST can be a new host or the old one:
       leasehold init --join HOST --replace ID
  3. Wait until "leasehold cluster members" shows the new node as a voter
     with 0 in the BEHIND column.

For static Pods, replace step 2 with "leasehold cluster remove ID" and then
"leasehold kubernetes manifest".

To add a node without replacing one, omit --replace.

If the host still works and only its data is lost or corrupt, use "leasehold
repair" instead. If a majority of the nodes is lost, use "leasehold recover" or
"leasehold snapshot restore".` + staticpod.Help,
		Example: `  # List the members
  leasehold cluster members --kubeconfig admin.kubeconfig

  # Replace the dead node n3 with a new node on host4
  leasehold init --join host4 --replace n3`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(membersCommand(), addCommand(), promoteCommand(), removeCommand(), transferLeaderCommand())
	return command
}

func membersCommand() *cobra.Command {
	var ask asking
	return ask.command(&cobra.Command{
		Use:   "members",
		Short: "List the members of the cluster",
		Long: `List the members as the leader sees them: ID, peer address, role, whether each
responds to the leader, and how many log entries it is behind. The role
"awaited" means that the member is registered but has not joined yet.

The PROMOTION column says how a non-voter becomes a voter: "automatic" (as soon
as it has caught up) or "by command" (when you run "leasehold cluster promote").

This command needs a quorum. To check the cluster's health, or if it has no
leader, use "leasehold status".`,
		Example: `  # List the members
  leasehold cluster members --kubeconfig admin.kubeconfig

  # List the members of another context's cluster as JSON
  leasehold cluster members --context staging -o json`,
		Args: cobra.NoArgs,
	}, func(cmd *cobra.Command, _ []string) error {
		return ask.members(cmd, http.MethodGet, admin.MembersPath, nil)
	})
}

func addCommand() *cobra.Command {
	var ask asking
	var member admin.NewMember
	command := ask.command(&cobra.Command{
		Use:   "add ID [--peer-address HOST:PORT] [--nonvoter]",
		Short: "Register a new member before its node starts",
		Long: `Register a new member before its node starts, for example to keep it a
non-voter. The member is listed as "awaited" until you start the node with
"leasehold serve --join". ID is the name in the node's peer certificate.

This step is optional, and it creates no certificates. To add a node, use
"leasehold init --join HOST": the node registers itself.`,
		Example: `  # Register n4 as a member that replicates but does not vote
  leasehold cluster add n4 --nonvoter --kubeconfig admin.kubeconfig`,
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, args []string) error {
		member.ID = args[0]
		return ask.members(cmd, http.MethodPost, admin.MembersPath, member)
	})
	command.Flags().StringVar(&member.PeerAddress, "peer-address", "",
		"host:port of the new node's peer port (default the address that the node advertises)")
	command.Flags().BoolVar(&member.Nonvoter, "nonvoter", false, `keep the node a non-voter until "leasehold cluster promote"`)
	return command
}

func promoteCommand() *cobra.Command {
	var ask asking
	return ask.command(&cobra.Command{
		Use:   "promote ID",
		Short: "Promote a non-voter to a voter",
		Long: `Promote a non-voter (a learner, in etcd's terms) to a voter. If the node is
behind, it is promoted as soon as it has caught up.

A node that joins is normally promoted automatically. Use this command after
"leasehold cluster add --nonvoter" or "leasehold serve --join-as-nonvoter".`,
		Example: `  # Promote n4
  leasehold cluster promote n4 --kubeconfig admin.kubeconfig`,
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, args []string) error {
		return ask.members(cmd, http.MethodPost, admin.MembersPath+"/"+url.PathEscape(args[0])+"/promote", nil)
	})
}

func removeCommand() *cobra.Command {
	var ask asking
	var force, ignoreNotFound bool
	command := ask.command(&cobra.Command{
		Use:   "remove ID [--force]",
		Short: "Remove a member from the cluster",
		Long: `Remove a running or dead member from the cluster. If the member is running, its
process exits. "leasehold cluster members" lists the IDs.

A majority of the remaining voters must respond; --force skips this check. The
last voter cannot be removed.

The node's certificate stays valid, so the node can join again with an empty
data directory. To revoke the certificate too, start with "leasehold init
--remove ID" or "leasehold init --join HOST --replace ID", and follow the steps
that it prints. If only the node's data is lost or corrupt, use "leasehold
repair".`,
		Example: `  # Remove n3
  leasehold cluster remove n3 --kubeconfig admin.kubeconfig`,
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, args []string) error {
		path := admin.MembersPath + "/" + url.PathEscape(args[0])
		if force {
			path += "?force=true"
		}
		err := ask.members(cmd, http.MethodDelete, path, nil)
		if failed, ok := errors.AsType[*admin.AnswerError](err); ok && failed.Code == http.StatusNotFound && ignoreNotFound {
			return ask.members(cmd, http.MethodGet, admin.MembersPath, nil) // fails if the 404 came from another kind of server
		}
		return err
	})
	command.Flags().BoolVar(&ignoreNotFound, "ignore-not-found", false, "succeed if the ID is not a member, for example after a recovery")
	command.Flags().BoolVar(&force, "force", false, "remove the member even if the remaining voters have no quorum; writes may then fail")
	return command
}

func transferLeaderCommand() *cobra.Command {
	var ask asking
	return ask.command(&cobra.Command{
		Use:   "transfer-leader [ID]",
		Short: "Transfer leadership to another voter",
		Long: `Transfer the cluster's leadership to another voter, for example before
maintenance of the leader's host, and print the ID of the new leader. Without an
ID, the most up-to-date voter is chosen.`,
		Example: `  # Make n2 the leader
  leasehold cluster transfer-leader n2 --kubeconfig admin.kubeconfig`,
		Args: cobra.MaximumNArgs(1),
	}, func(cmd *cobra.Command, args []string) error {
		var leader admin.NewLeader
		if err := ask.do(cmd.Context(), http.MethodPost, admin.TransferPath, admin.TransferTarget{To: strings.Join(args, "")}, &leader); err != nil {
			return err
		}
		return ask.print(cmd.OutOrStdout(), leader, func(out io.Writer) { fmt.Fprintln(out, printable.Line(leader.Leader)) })
	})
}

// asking holds the flags by which a command reaches the cluster and prints the answer.
type asking struct {
	client admin.Client
	output string
}

// command completes a command with run and the flags.
func (a *asking) command(command *cobra.Command, run func(*cobra.Command, []string) error) *cobra.Command {
	command.Long += staticpod.Help
	command.RunE = func(cmd *cobra.Command, args []string) error {
		if err := kubeflags.CheckOutput(a.output); err != nil {
			return err
		}
		return run(cmd, args)
	}
	a.client.Kubeconfig.Add(command)
	kubeflags.AddOutput(command, &a.output)
	return command
}

// members sends a request whose answer is the list of members, and prints the list.
func (a *asking) members(cmd *cobra.Command, method, path string, body any) error {
	var list admin.MemberList
	if err := a.do(cmd.Context(), method, path, body, &list); err != nil {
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
	fmt.Fprintln(out, "ID\tPEER ADDRESS\tROLE\tRESPONDING\tBEHIND\tPROMOTION")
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
