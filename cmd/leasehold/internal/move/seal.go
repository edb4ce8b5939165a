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
	leasehold *admin.Client
	etcd      etcdFlags
	target    backupfile.Target // without a File, nothing is saved
	dryRun    bool
}

func sealCommand() *cobra.Command {
	s := sealing{leasehold: new(admin.Client)}
	command := &cobra.Command{
		Use:   "seal FILE [--endpoints URL,...]",
		Short: "Back up the Leases left in etcd, and make them unusable there",
		Long: `Save the old Leases that a migration leaves in the Kubernetes cluster's main
etcd to FILE, and seal any that are still readable. A migration does not need
this command, because "leasehold move cut" seals them.

A seal is a value that kube-apiserver cannot decode. If a kube-apiserver loses
its --etcd-servers-overrides, it gets an error that explains the fix, instead of
electing a second leader. Seals from releases up to v0.3.1 lack this
explanation, and the command adds it.

Leases that are created after the cutover are not protected, because etcd has no
copy to seal. The kube-apiservers' identity Leases stay unsealed, so that
Leasehold can raise an alarm if one is renewed directly in etcd.` + staticpod.Help,
		Example: `  # Save the old Leases, on a control plane host with the static Pod
  leasehold move seal /var/backups/leasehold/leases.sealed

  # Save them with explicit connections to Leasehold and etcd
  leasehold move seal leases.sealed --kubeconfig admin.kubeconfig \
` + etcdFlagsExample,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s.target.File = args[0]
			if args[0] == "" || args[0] == backupfile.StandardStream || filekind.Of(args[0]) == filekind.Special {
				return errors.New("FILE must be a regular file")
			}
			if err := s.target.Check(); err != nil {
				return err
			}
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
	status, err := s.status(ctx)
	if err != nil {
		return err
	}
	client, err := openEtcd(&s.etcd)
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
		err = s.seal(cmd, client, status)
	} else {
		err = s.save(cmd, client, status.Gate, uint64(found.Now), nil, sealed)
	}
	if err != nil {
		return err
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
	switch err = askMove(ctx, s.leasehold, http.MethodGet, nil, &status); {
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
	if err := s.save(cmd, client, status.Gate, uint64(claim), readable, sealed); err != nil {
		return fmt.Errorf("nothing was overwritten: %w", err)
	}
	shown := &progress{to: cmd.ErrOrStderr()}
	objects := append(client.main.OutdatedSeals(sealed), readable...)
	if err := client.main.Seal(ctx, claim, objects, shown.count(len(objects), "sealed")); err != nil {
		return fmt.Errorf("%w\nSome objects may already be overwritten. To finish, run the command again", client.explain(err))
	}
	fmt.Fprintf(cmd.OutOrStdout(), "sealed %d objects; `leasehold move unseal` undoes this, even if Leasehold is down\n", len(readable))
	return nil
}

// save saves the readable objects, and the sealed ones whose values are in their seals or already in the same file.
func (s *sealing) save(cmd *cobra.Command, client *etcdClient, gate string, revision uint64, readable, sealed []*mvccpb.KeyValue) error {
	earlier := savedValues(client, nil, sealed)
	if s.target.File == "" || len(readable)+len(sealed) == 0 {
		return nil
	}
	state := fsm.New(fsm.Options{}).State()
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
	if lacking := len(sealed) - len(earlier); lacking > 0 && !s.target.Force {
		return fmt.Errorf("%s would lack %d objects that an earlier release sealed and saved to another file: name that file, or add --force if it is lost", s.target.File, lacking)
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

// savedValues returns the sealed objects whose values are known: from their seals, or else from a backup, which may be
// older. saved may be nil.
func savedValues(client *etcdClient, saved *fsm.State, sealed []*mvccpb.KeyValue) (found []*mvccpb.KeyValue) {
	for _, kv := range sealed {
		if original := etcd.Original(kv); original != nil {
			found = append(found, original)
			continue
		}
		if saved == nil {
			continue
		}
		key, _ := client.main.Parse(kv.Key, []string{"leasecandidates", "leases"})
		if o := saved.Get(key); o != nil {
			_, value, _ := client.keys.Encode(o)
			found = append(found, &mvccpb.KeyValue{Key: kv.Key, Value: value, ModRevision: kv.ModRevision, CreateRevision: kv.CreateRevision})
		}
	}
	return found
}

func unsealCommand() *cobra.Command {
	var flags etcdFlags
	command := &cobra.Command{
		Use:   "unseal [FILE] [--endpoints URL,...]",
		Short: "Make the old Leases in etcd readable again",
		Long: `Restore the value of each Lease that is still sealed in the main etcd. Leasehold
does not need to be running.

A seal contains the value that it replaced. Only seals from releases up to
v0.7.0 need FILE, which "leasehold move seal" saved.

The restored values date from the cutover. For newer values, use "leasehold move
back", or copy a Leasehold backup to etcd with "leasehold snapshot to-etcd".` + staticpod.Help,
		Example: `  # Restore the sealed Leases
  leasehold move unseal \
` + etcdFlagsExample,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var saved *fsm.State
			if len(args) > 0 {
				manifest, state, err := backupfile.Read(cmd, args[0])
				if err != nil {
					return err
				}
				if manifest.Node != backupfile.SealNode {
					return fmt.Errorf("%s was not saved by `leasehold move seal`: to write a regular backup to etcd, use `leasehold snapshot to-etcd`", args[0])
				}
				saved = state
			}
			client, err := openEtcd(&flags)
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
		return fmt.Errorf("%d objects are still sealed, because an earlier release saved their values only to a file. Run the command again with the file that `leasehold move seal` saved them to, or delete the objects from etcd", lacking)
	}
	return nil
}
