package status

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// statusEvery is the pause between two screens of --watch.
const statusEvery = 2 * time.Second

// watchStatus prints the status every statusEvery until ctx ends. JSON is one document each time; a table replaces the one before on
// the screen.
func watchStatus(ctx context.Context, out io.Writer, ask source, output string) error {
	for {
		nodes, err := ask(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if output != "json" {
			fmt.Fprintf(out, "\x1b[H\x1b[2J%s\n", time.Now().UTC().Format("2006-01-02 15:04:05 MST"))
		}
		if err := printStatus(out, nodes, output); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(statusEvery):
		}
	}
}

// at names a node and where it was asked.
func at(n admin.Node) string {
	if n.URL == "" {
		return n.ID
	}
	return n.ID + " at " + n.URL
}

// printUnanswered prints one line for each node instead of a table, which would be empty.
func printUnanswered(out io.Writer, nodes []admin.Node, needed []caution) error {
	var lines strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&lines, "%s: %s\n", at(n), cause(n))
	}
	for _, c := range needed {
		fmt.Fprintf(&lines, "\n%s\n", c.detail)
	}
	_, err := io.WriteString(out, lines.String())
	return err
}

// cause returns a node's error without the address, which at shows.
func cause(n admin.Node) string {
	return strings.TrimPrefix(n.Error, "dial tcp "+strings.TrimPrefix(n.URL, "https://")+": connect: ")
}

// printStatus prints the nodes' status. A table also has the nodes' cautions, after the given ones.
func printStatus(out io.Writer, nodes []admin.Node, output string, given ...caution) error {
	if output == "json" {
		return printable.WriteJSON(out, markRecoverySource(queried(nodes)))
	}
	nodes = printable.Fields(nodes)
	sentence, good := verdict(nodes)
	needed := slices.Concat(given, cautions(nodes, time.Now()))
	if good {
		sentence = withCautions(sentence, needed)
	}
	fmt.Fprintf(out, "%s\n\n", sentence)
	if len(answered(nodes)) == 0 {
		return printUnanswered(out, nodes, needed)
	}
	table := tabwriter.NewWriter(out, 0, 8, 3, ' ', 0)
	fmt.Fprintln(table, "ID\tROLE\tTERM\tREVISION\tAPPLIED\tLAG\tVERSION\tREADY")
	var reasons strings.Builder // below the table, which must fit into 80 columns
	for _, n := range nodes {
		if isReport(n) && hasID(queried(nodes), n.ID) { // it has a row already
			fmt.Fprintf(&reasons, "\n%s: %s\n", n.ID, n.Error)
			continue
		}
		if n.Error != "" {
			ready := "no"
			if n.Barred != nil && n.Barred != errSilent || hasReport(nodes, n.ID, errResponds) {
				ready = "-"
			}
			fmt.Fprintf(table, "%s\t%s\t-\t-\t-\t-\t-\t%s\n", n.ID, cmp.Or(n.Role, "unknown"), ready)
			fmt.Fprintf(&reasons, "\n%s: %s\n", at(n), cause(n))
			continue
		}
		ready := "yes"
		if !n.Ready {
			ready = "no"
			fmt.Fprintf(&reasons, "\n%s: %s\n", at(n), n.NotReady)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%d\t%d\t%s\t%s\n", n.ID, shownRole(n), n.Term, shownRevision(n), n.AppliedIndex, lag(n, nodes), n.Version, ready)
	}
	if ids := clusterIDs(nodes); len(ids) == 1 {
		fmt.Fprintf(&reasons, "\ncluster ID: %s\n", ids[0])
	}
	if line := usageLine(nodes); line != "" {
		fmt.Fprintf(&reasons, "\n%s\n", line)
	}
	for _, c := range needed {
		fmt.Fprintf(&reasons, "\n%s\n", c.detail)
	}
	if _, remedy := split(nodes); remedy != "" {
		fmt.Fprintf(&reasons, "\n%s\n", remedy)
	}
	if _, advice := recoveryAdvice(nodes); advice != "" {
		fmt.Fprintf(&reasons, "\n%s\n", advice)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(out, reasons.String())
	return err
}

// shownRole returns a node's role in Raft, unless a recovery or restore keeps the node from serving. Such a node may still elect itself.
func shownRole(n admin.Node) string {
	switch {
	case n.YieldedTo != "":
		return "excluded"
	case n.ReplacedBy != "":
		return "replaced"
	case len(n.FormerAwaited) > 0:
		return "waiting"
	}
	return n.Role
}

// shownRevision returns "-" for a node that has yet to load its data. Its revision is that of an empty store, whatever its disk holds.
func shownRevision(n admin.Node) string {
	if n.AppliedIndex == 0 {
		return "-"
	}
	return strconv.FormatUint(n.Revision, 10)
}

// lag returns how many committed entries of its own cluster a node has not applied.
func lag(n admin.Node, nodes []admin.Node) uint64 {
	newest := n.AppliedIndex
	for _, other := range nodes {
		if other.Cluster == n.Cluster || other.Cluster == "" || n.Cluster == "" {
			newest = max(newest, other.CommitIndex)
		}
	}
	return newest - n.AppliedIndex
}
