package move

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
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
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// sealing is the command move seal.
type sealing struct {
	leasehold admin.Client
	etcd      etcdFlags
	target    backupfile.Target
	dryRun    bool
}

func sealCommand() *cobra.Command {
	var s sealing
	command := &cobra.Command{
		Use:   "seal FILE [--endpoints URL,...]",
		Short: "Save etcd's old Leases to a file, then make them unreadable",
		Long: `Seal the old Leases that a migration leaves in the Kubernetes cluster's main
etcd. The command saves them to FILE, then overwrites them with a value that
kube-apiserver cannot decode. Run it after "leasehold move cut", and keep FILE:
"leasehold move unseal" needs it to undo the seal.

Sealing prevents a second leader: if a kube-apiserver loses its
--etcd-servers-overrides, it gets an error instead of etcd's old Leases. The
error explains the fix. Seals from older releases lack this explanation; run the
command again to add it.

Leases that are created after the cutover are not protected, because etcd has no
copy to seal. The kube-apiservers' identity Leases stay unsealed, so that
Leasehold can raise an alarm if one is renewed directly in etcd.` + staticpod.Help,
		Example: `  # Seal the old Leases, on a control plane host with the static Pod
  leasehold move seal /var/backups/leasehold/leases.sealed

  # Seal them with explicit connections to Leasehold and etcd
  leasehold move seal leases.sealed --kubeconfig admin.kubeconfig \
` + etcdFlagsExample,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s.target.File = args[0]
			return s.run(cmd)
		},
	}
	s.leasehold.Kubeconfig.Add(command)
	s.etcd.register(command.Flags())
	s.target.Register(command.Flags())
	command.Flags().BoolVar(&s.dryRun, "dry-run", false, "only print what would be overwritten")
	return command
}

func (s *sealing) run(cmd *cobra.Command) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	if kind := filekind.Of(s.target.File); s.target.File == backupfile.StandardStream || kind == filekind.Special {
		return errors.New("FILE must be a regular file, because `leasehold move unseal` needs it later")
	}
	if err := s.target.Check(); err != nil {
		return err
	}
	status, err := s.status(ctx)
	if err != nil {
		return err
	}
	client, err := openEtcd(&s.etcd, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer client.Close()
	found, err := client.main.Look(ctx)
	if err != nil {
		return client.explain(err)
	}
	if string(found.Gate) != status.Gate {
		return fmt.Errorf("rejected: etcd at %s may not be the etcd that the Leases were migrated from. Its migration state key %s has the value %q, but Leasehold expects %q. Check --endpoints and --etcd-prefix",
			client.endpoints, client.main.GateKey(), found.Gate, status.Gate)
	}
	readable, sealed, err := client.main.Survey(ctx, status.Candidates, found.Now)
	if err != nil {
		return client.explain(err)
	}
	fmt.Fprintf(out, "to overwrite in etcd at %s: %d objects under %s; another %d are already sealed (made unreadable)\n",
		printable.Line(client.endpoints), len(readable), printable.Line(sealedRange(client, status)), len(sealed))
	if s.dryRun {
		return nil
	}
	if len(readable) > 0 || !found.Sealed || len(client.main.OutdatedSeals(sealed)) > 0 {
		if err := s.seal(cmd, client, status); err != nil {
			return err
		}
	}
	if status, err = s.status(ctx); err != nil {
		return err
	}
	return tellNext(out, status)
}

func sealedRange(client *etcdClient, status etcd.MoveStatus) string {
	if status.Candidates {
		return client.main.Prefix("leasecandidates") + " and " + client.main.Prefix("leases")
	}
	return client.main.Prefix("leases")
}

// status returns Leasehold's status if it has taken over by a cut.
func (s *sealing) status(ctx context.Context) (status etcd.MoveStatus, err error) {
	switch err = askMove(ctx, &s.leasehold, http.MethodGet, nil, &status); {
	case err != nil:
	case status.Phase != fsm.Own.String() || !etcd.Gate(status.Gate).IsClosed():
		err = fmt.Errorf("rejected: the main etcd has no record of a cutover to this Leasehold cluster (`leasehold move cut`). The Leases are in %s.\nnext: %s", status.Store, status.Next)
	}
	return status, err
}

// seal saves and overwrites the objects. Its claim in etcd aborts any rollback in progress, and a later rollback's claim aborts the seal.
func (s *sealing) seal(cmd *cobra.Command, client *etcdClient, status etcd.MoveStatus) error {
	ctx := cmd.Context()
	claim, err := client.main.Claim(ctx, etcd.Gate(status.Gate))
	if err != nil {
		return fmt.Errorf("nothing was overwritten: %w", client.explain(err))
	}
	readable, sealed, err := client.main.Survey(ctx, status.Candidates, int64(claim))
	if err != nil {
		return fmt.Errorf("nothing was overwritten: %w", client.explain(err))
	}
	if len(readable) > 0 {
		if err := s.save(cmd, client, status.Gate, uint64(claim), readable, sealed); err != nil {
			return fmt.Errorf("nothing was overwritten: %w", err)
		}
	}
	shown := &progress{to: cmd.ErrOrStderr()}
	objects := append(client.main.OutdatedSeals(sealed), readable...)
	if err := client.main.Seal(ctx, claim, objects, shown.count(len(objects), "sealed")); err != nil {
		return fmt.Errorf("%w\nSome objects may already be overwritten. To finish, run the command again with the same file", client.explain(err))
	}
	fmt.Fprintf(cmd.OutOrStdout(), "sealed %d objects; `leasehold move unseal %s` undoes this, even if Leasehold is down\n", len(readable), printable.ShellWord(s.target.File))
	return nil
}

// save saves the readable objects, and keeps those of the sealed ones that an earlier run has saved to the same file.
func (s *sealing) save(cmd *cobra.Command, client *etcdClient, gate string, revision uint64, readable, sealed []*mvccpb.KeyValue) error {
	state := fsm.New(fsm.Options{}).State()
	var earlier []*mvccpb.KeyValue
	if filekind.Of(s.target.File) == filekind.Backup {
		manifest, saved, err := backup.Read(s.target.File)
		switch {
		case !s.target.Force && err != nil:
			return fmt.Errorf("%s is an existing backup that cannot be read: %w\nchoose another file, or add --force to overwrite it", s.target.File, err)
		case !s.target.Force && manifest.Node != backupfile.SealNode:
			return fmt.Errorf("%s is an existing backup that was not saved by `leasehold move seal`: choose another file, or add --force to overwrite it", s.target.File)
		case err == nil && manifest.Node == backupfile.SealNode:
			earlier = savedValues(client, saved, sealed)
		}
	}
	if lacking := len(sealed) - len(earlier); lacking > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %d objects were sealed by an earlier run and saved to another file; keep that file to unseal them\n", lacking)
	}
	for _, kv := range append(earlier, readable...) {
		object, err := client.keys.Decode(kv.Key, kv.Value)
		if err != nil {
			return fmt.Errorf("the etcd key %q cannot be saved: %w\nDelete that key from the main etcd, and run the command again", kv.Key, err)
		}
		object.Revision, object.Created = uint64(kv.ModRevision), uint64(kv.CreateRevision)
		state = state.With(object)
	}
	manifest, tell, err := s.target.Save(cmd, func(w io.Writer) error {
		_, err := backup.WriteAt(w, state, max(revision, state.Revision()), backup.Manifest{Version: version.Number, Saved: time.Now(), Node: backupfile.SealNode, Cluster: gate})
		return err
	})
	if err == nil {
		fmt.Fprintf(tell, "saved %s: %d objects\n", s.target.Name(), manifest.Objects)
	}
	return err
}

// savedValues returns those of the sealed objects that a backup has, with its values.
func savedValues(client *etcdClient, saved *fsm.State, sealed []*mvccpb.KeyValue) (found []*mvccpb.KeyValue) {
	for _, kv := range sealed {
		key, _ := client.main.Parse(kv.Key, []string{"leasecandidates", "leases"})
		if o := saved.Get(key); o != nil {
			_, value, _ := client.keys.Encode(o)
			found = append(found, &mvccpb.KeyValue{Key: kv.Key, Value: value, ModRevision: int64(o.Revision), CreateRevision: int64(o.Created)})
		}
	}
	return found
}

func unsealCommand() *cobra.Command {
	var flags etcdFlags
	command := &cobra.Command{
		Use:   "unseal FILE [--endpoints URL,...]",
		Short: "Undo \"move seal\": make the old Leases in etcd readable again",
		Long: `Undo "leasehold move seal": for each Lease that is still sealed in the main
etcd, restore the value from FILE. Leasehold does not need to be running.

The restored values date from the cutover. For newer values, use "leasehold move
back", or copy a Leasehold backup to etcd with "leasehold snapshot to-etcd".` + staticpod.Help,
		Example: `  # Restore the sealed Leases
  leasehold move unseal leases.sealed \
` + etcdFlagsExample,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			manifest, saved, err := backupfile.Read(cmd, args[0])
			if err != nil {
				return err
			}
			if manifest.Node != backupfile.SealNode {
				return fmt.Errorf("%s was not saved by `leasehold move seal`: to write a regular backup to etcd, use `leasehold snapshot to-etcd`", args[0])
			}
			client, err := openEtcd(&flags, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			defer client.Close()
			return unseal(cmd, client, saved)
		},
	}
	flags.register(command.Flags())
	return command
}

func unseal(cmd *cobra.Command, client *etcdClient, saved *fsm.State) error {
	ctx := cmd.Context()
	found, err := client.main.Look(ctx)
	if err != nil {
		return client.explain(err)
	}
	readable, sealed, err := client.main.Survey(ctx, true, found.Now)
	if err != nil {
		return client.explain(err)
	}
	if found.Gate == "" && len(readable)+len(sealed) == 0 {
		return fmt.Errorf("etcd at %s has no record of a migration and no keys under %s: check --endpoints and --etcd-prefix", client.endpoints, client.main.Prefix("leases"))
	}
	values, shown := savedValues(client, saved, sealed), &progress{to: cmd.ErrOrStderr()}
	if len(values) > 0 {
		if err := client.main.Unseal(ctx, values, shown.count(len(values), "unsealed")); err != nil {
			return fmt.Errorf("%w; run the command again", client.explain(err))
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), "unsealed %d objects\n", len(values))
	if lacking := len(sealed) - len(values); lacking > 0 {
		return fmt.Errorf("%d objects are still sealed, because they are not in this file. Run the command again with the file that `leasehold move seal` saved them to, or delete the objects from etcd", lacking)
	}
	return nil
}
