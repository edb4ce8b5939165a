package operate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/identity"
	"github.com/leasehold/leasehold/httpapi/media"
)

// etcdWriters is the number of concurrent transactions, which share etcd's syncs.
const etcdWriters = 128

func snapshotToEtcdCommand() *cobra.Command {
	var (
		flags etcdFlags
		scope etcdScope
		force bool
	)
	command := &cobra.Command{
		Use:   "to-etcd FILE --endpoints URL,...",
		Short: "Write the Leases of a backup (- for standard input) into a Kubernetes cluster's etcd",
		Long: `Write the Leases of a backup into a running etcd or kine, in place of those with the same names. The identity Leases of
Leasehold's nodes are left out. Give --lease-candidates if kube-apiserver kept its LeaseCandidates in Leasehold too. Without it
none is deleted, and only those are written whose version is above etcd's revision: the others may be old copies from this etcd.

No kube-apiserver may write Leases meanwhile. The objects get new resourceVersions from etcd. If those are lower than Leasehold's,
restart every client that watches Leases: it would wait for a revision that does not come. If the command fails, run it again.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, state, err := readBackup(cmd, args[0])
			if err != nil {
				return err
			}
			client, err := openEtcd(&flags)
			if err != nil {
				return err
			}
			defer client.Close()
			if !force {
				if scope.prune && state.Count("leases", "", "")+state.Count("leasecandidates", "", "") == 0 {
					return errors.New("nothing was changed: the backup has no Lease, so --prune would delete all of etcd's; if that is right, add --force")
				}
				if err := checkPrefix(cmd.Context(), cmd.ErrOrStderr(), client); err != nil {
					return fmt.Errorf("nothing was changed: %w", err)
				}
			}
			return copyToEtcd(cmd.Context(), cmd.OutOrStdout(), client, state, scope)
		},
	}
	flags.register(command.Flags())
	command.Flags().BoolVar(&scope.prune, "prune", false, "also delete the etcd's Leases that the backup lacks")
	command.Flags().BoolVar(&scope.candidates, "lease-candidates", false, "write and prune LeaseCandidates like Leases")
	command.Flags().BoolVar(&force, "force", false, "write even if the etcd has neither a namespace nor a Lease below --etcd-prefix, or --prune deletes all Leases")
	return command
}

// etcdScope says what to-etcd may change beside the Leases of the backup.
type etcdScope struct{ prune, candidates bool }

// checkPrefix returns an error if an etcd is in use, but not by a kube-apiserver with the client's prefix. An etcd for Leases alone has
// no namespaces.
func checkPrefix(ctx context.Context, warnings io.Writer, client *etcdClient) error {
	for _, prefix := range append(client.keys.Prefixes(), client.prefix+"namespaces/") {
		if key, err := client.sample(ctx, prefix); key != nil || err != nil {
			return err
		}
	}
	other, err := client.sample(ctx, "/")
	switch {
	case err != nil:
		return err
	case other != nil:
		return fmt.Errorf("this etcd has neither a namespace nor a Lease below %s, but keys such as %.200q: give kube-apiserver's --etcd-prefix "+
			"and check --endpoints; if both are right, add --force", client.prefix, other)
	}
	fmt.Fprintln(warnings, "warning: this etcd is empty, so nothing confirms --endpoints and --etcd-prefix")
	return nil
}

func copyToEtcd(ctx context.Context, out io.Writer, client *etcdClient, state *fsm.State, scope etcdScope) error {
	diff, err := compareWithEtcd(ctx, client, state, scope.candidates)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	changes := diff.puts
	if scope.prune {
		changes = append(changes, diff.deletes...)
	}
	if err := writeAll(ctx, client, changes); err != nil {
		return fmt.Errorf("%w; some objects may have been written: run the command again", err)
	}
	fmt.Fprintf(out, "wrote %d objects to etcd; %d were there already\n", len(diff.puts), diff.equal)
	if scope.prune {
		fmt.Fprintf(out, "deleted %d objects that the backup lacks\n", len(diff.deletes))
	} else if len(diff.deletes) > 0 {
		fmt.Fprintf(out, "kept %d objects that the backup lacks; --prune deletes them\n", len(diff.deletes))
	}
	if diff.leftCandidates > 0 {
		fmt.Fprintf(out, "left %d LeaseCandidates that differ from the backup; if they were moved to Leasehold too, add --lease-candidates\n", diff.leftCandidates)
	}
	if uint64(diff.revision) < state.Revision() {
		fmt.Fprintf(out, "etcd was at revision %d, below the backup's %d: after the switch, restart every client that watches Leases\n", diff.revision, state.Revision())
	}
	return nil
}

// etcdDiff holds the changes that make an etcd equal to a backup.
type etcdDiff struct {
	puts, deletes  []etcdChange
	equal          int   // objects that need no change
	leftCandidates int   // LeaseCandidates that differ, and stay so
	revision       int64 // of the etcd
}

func compareWithEtcd(ctx context.Context, client *etcdClient, state *fsm.State, candidates bool) (diff etcdDiff, err error) {
	stored := map[string]*mvccpb.KeyValue{}
	diff.revision, err = client.list(ctx, func(kv *mvccpb.KeyValue) error {
		stored[string(kv.Key)] = kv
		return nil
	})
	if err != nil {
		return diff, err
	}
	isLeft := func(key []byte) bool {
		return !candidates && bytes.HasPrefix(key, []byte(client.prefix+"leasecandidates/"))
	}
	for object := range state.All() {
		key, value, ok := client.keys.Encode(object)
		if !ok || isNodeIdentity(object) {
			continue // Kubernetes has its own Namespaces and Events
		}
		switch current := stored[string(key)]; {
		case bytes.Equal(current.GetValue(), value):
			diff.equal++
		case isLeft(key) && object.Revision <= uint64(diff.revision): // from-etcd copies LeaseCandidates, whether they move or not
			diff.leftCandidates++
		default:
			diff.puts = append(diff.puts, etcdChange{key, value, current.GetModRevision()})
		}
		delete(stored, string(key))
	}
	for _, kv := range stored {
		if isLeft(kv.Key) {
			diff.leftCandidates++
		} else {
			diff.deletes = append(diff.deletes, etcdChange{key: kv.Key, revision: kv.ModRevision})
		}
	}
	return diff, nil
}

// isNodeIdentity reports whether an object is the identity Lease of one of Leasehold's nodes.
func isNodeIdentity(o *fsm.Object) bool {
	return o.Key.Resource == "leases" && o.Key.Namespace == identity.Namespace &&
		media.Stored{Data: o.Data}.Labels().Get(identity.Label) == identity.Component
}

func writeAll(ctx context.Context, client *etcdClient, changes []etcdChange) error {
	group, ctx := errgroup.WithContext(ctx)
	for first := range etcdWriters {
		group.Go(func() (err error) {
			for i := first; i < len(changes) && err == nil; i += etcdWriters {
				err = client.write(ctx, changes[i])
			}
			return err
		})
	}
	return group.Wait()
}
