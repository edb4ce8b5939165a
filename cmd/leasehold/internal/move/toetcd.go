package move

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/cmd/internal/backupfile"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/identity"
	"github.com/leasehold/leasehold/httpapi/media"
)

// etcdWriters is the number of concurrent transactions, which share etcd's syncs.
const etcdWriters = 128

// ToEtcdCommand returns the command snapshot to-etcd.
func ToEtcdCommand() *cobra.Command {
	var (
		flags etcdFlags
		scope etcdScope
		force bool
	)
	command := &cobra.Command{
		Use:   "to-etcd FILE [--endpoints URL,...]",
		Short: "Restore the Leases of a backup to a Kubernetes cluster's etcd",
		Long: `Copy the Leases from the backup FILE ("-" for standard input) to a running etcd
or kine. They replace Leases with the same names. The identity Leases of
Leasehold's nodes are skipped. If the command fails, run it again.

Stop all kube-apiservers first. To roll back without downtime, use "leasehold
move back" instead.

The objects get new resourceVersions from etcd. If those are lower than
Leasehold's, restart every client that watches Leases, or it will receive no
more events.

If kube-apiserver stored LeaseCandidates in Leasehold too, add
--lease-candidates to treat them like Leases. Without the flag, the command
deletes no LeaseCandidate, and copies only those whose resourceVersion is above
etcd's current revision.` + staticpod.Help,
		Example: `  # Replace the Leases of a kubeadm cluster with those of a backup
  leasehold snapshot to-etcd leases.backup --prune \
` + etcdFlagsExample,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, state, err := backupfile.Read(cmd, args[0])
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
					return errors.New("nothing was changed: the backup has no Leases, so --prune would delete all Leases in etcd; if you intend that, add --force")
				}
				if err := checkPrefix(cmd.Context(), client); err != nil {
					return fmt.Errorf("nothing was changed: %w", err)
				}
			}
			return copyToEtcd(cmd.Context(), cmd.OutOrStdout(), client, state, scope)
		},
	}
	flags.register(command.Flags())
	command.Flags().BoolVar(&scope.prune, "prune", false, "also delete Leases in etcd that are not in the backup")
	command.Flags().BoolVar(&scope.candidates, "lease-candidates", false, "also write the backup's LeaseCandidates to etcd; --prune then also deletes LeaseCandidates that are not in the backup")
	command.Flags().BoolVar(&force, "force", false, "write even if --etcd-prefix looks wrong (no namespaces or Leases under it), or if --prune would delete all Leases")
	return command
}

// etcdScope says what to-etcd may change beside the Leases of the backup.
type etcdScope struct{ prune, candidates bool }

// checkPrefix returns an error unless a kube-apiserver with the client's prefix has used the etcd. An etcd for Leases alone has
// no namespaces.
func checkPrefix(ctx context.Context, client *etcdClient) error {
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
		return fmt.Errorf("this etcd has no namespaces or Leases under %s, but has keys such as %.200q. Check --endpoints, and set --etcd-prefix to the value that kube-apiserver uses. If both are right, add --force", client.prefix, other)
	}
	return errors.New("this etcd is empty, so it may not be the Kubernetes cluster's. Check --endpoints and --etcd-prefix. If both are right, add --force")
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
		return fmt.Errorf("%w\nSome objects may not have been copied to etcd. To finish, run the command again", err)
	}
	fmt.Fprintf(out, "wrote %d objects to etcd; %d were already up to date\n", len(diff.puts), diff.equal)
	if scope.prune {
		fmt.Fprintf(out, "deleted %d objects that are not in the backup\n", len(diff.deletes))
	} else if len(diff.deletes) > 0 {
		fmt.Fprintf(out, "kept %d objects that are not in the backup; --prune deletes them\n", len(diff.deletes))
	}
	if diff.leftCandidates > 0 {
		fmt.Fprintf(out, "skipped %d LeaseCandidates that differ between etcd and the backup. If kube-apiserver used Leasehold for LeaseCandidates as well as Leases, add --lease-candidates\n", diff.leftCandidates)
	}
	if uint64(diff.revision) < state.Revision() {
		fmt.Fprintf(out, "etcd was at revision %d, below the backup's %d, so resourceVersions have decreased. Once kube-apiserver uses etcd again, restart every client that watches Leases\n", diff.revision, state.Revision())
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
