package move

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/backupfile"
	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/fsm"
)

// FromEtcdCommand returns the command snapshot from-etcd.
func FromEtcdCommand() *cobra.Command {
	var flags etcdFlags
	var target backupfile.Target
	command := &cobra.Command{
		Use:   "from-etcd FILE [--endpoints URL,...]",
		Short: "Back up the Leases in a Kubernetes cluster's etcd",
		Long: `Read the Leases and LeaseCandidates of a running etcd at one revision, and save
them as a backup for "leasehold snapshot restore". FILE is the backup to write,
or "-" for standard output. The command does not read etcd snapshots, and
changes nothing in etcd.

Stop all kube-apiservers first, or the backup will miss their later writes. To
migrate without downtime, use "leasehold move" instead.

The objects keep their resourceVersions. The backup's revision is set far above
etcd's, so that informers relist the Leases after the migration.` +
			staticpod.Help,
		Example: `  # Back up the Leases of a kubeadm cluster
  leasehold snapshot from-etcd leases.backup \
` + etcdFlagsExample,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			target.File = args[0]
			if err := target.Check(); err != nil {
				return explainFromEtcd(err, target.File)
			}
			client, err := openEtcd(&flags)
			if err != nil {
				return err
			}
			defer client.Close()
			return saveFromEtcd(cmd, client, &target)
		},
	}
	flags.register(command.Flags())
	target.Register(command.Flags())
	return command
}

// explainFromEtcd adds to the refusal of a file, which the user may have taken for the command's input.
func explainFromEtcd(refusal error, file string) error {
	const reads = "FILE is the backup to write, not an input: this command reads the running etcd at --endpoints"
	if kind := filekind.Of(file); kind == filekind.EtcdSnapshot || kind == filekind.Bolt {
		return fmt.Errorf("%w\n%s; %s", refusal, reads, backupfile.FromEtcdSnapshot)
	}
	return fmt.Errorf("%w\n%s", refusal, reads)
}

func saveFromEtcd(cmd *cobra.Command, client *etcdClient, target *backupfile.Target) error {
	state, revision, err := readEtcdState(cmd.Context(), client)
	if err != nil {
		return fmt.Errorf("nothing was saved: %w", err)
	}
	if state.Count("leases", "", "") == 0 { // every Kubernetes cluster has some
		return fmt.Errorf("nothing was saved: etcd at %s has no Leases under %s. Check --endpoints and --etcd-prefix, "+
			"and whether kube-apiserver's --etcd-servers-overrides stores them elsewhere",
			printable.Line(client.endpoints), printable.Line(client.prefix+"leases/"))
	}
	manifest, tell, err := target.Save(cmd, func(w io.Writer) error {
		_, err := backup.WriteAt(w, state, revision+admin.RevisionBump, backup.Manifest{Version: version.Number, Saved: time.Now(), Node: "etcd"})
		return err
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(tell, "saved %s: %d objects at revision %d (etcd itself was at revision %d)\n", target.Name(), manifest.Objects, manifest.Revision, revision)
	return nil
}

// readEtcdState keeps each object's revision, so that a holder's next renewal does not conflict.
func readEtcdState(ctx context.Context, client *etcdClient) (*fsm.State, uint64, error) {
	state := fsm.New(fsm.Options{}).State()
	revision, err := client.list(ctx, func(kv *mvccpb.KeyValue) error {
		object, err := client.keys.Decode(kv.Key, kv.Value)
		if err != nil {
			return fmt.Errorf("etcd key %q: %w\nIn etcd, rewrite or delete this object and any others with the same problem", kv.Key, err)
		}
		object.Revision, object.Created = uint64(kv.ModRevision), uint64(kv.CreateRevision)
		state = state.With(object)
		return nil
	})
	return state, uint64(revision), err
}
