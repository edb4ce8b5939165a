package pkidir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/deliver"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/preview"
)

// joinLimit is how long new nodes may take to join, in multiples of Options.Timeout.
const joinLimit = 6

// Delivery is one run of config deliver. It compares the directory with the hosts and the members, and removes the difference in rounds.
// Each round updates all hosts, and takes one step. It does not lock the directory while it waits for a host or the user.
type Delivery struct {
	deliver.Options
	Place          ca.Place
	Validate       bundle.Checker
	ClientsUpdated bool // the user confirms that the clients have their current files

	In             io.Reader
	Stdout, Stderr io.Writer

	members members         // as last seen
	unasked error           // why members is nil
	tried   map[string]bool // the nodes that a round was to add or remove
	noted   []string        // the notes that were printed
}

// Run returns nil only if all hosts have their files, the members are the nodes of cluster.yaml, and the cluster has a quorum. With
// files, it only installs those bundles.
func (d *Delivery) Run(ctx context.Context, files []string) error {
	switch {
	case d.Timeout <= 0:
		return errors.New("--timeout must be positive")
	case d.Only != "" && d.Only != bundle.OnlyCertificates:
		return fmt.Errorf("--only must be %s, not %q", bundle.OnlyCertificates, d.Only)
	}
	if len(files) == 0 && d.Only == "" && !d.DryRun {
		rebuilt, err := d.adopt(ctx)
		if rebuilt || err != nil { // the hosts have these files already
			return err
		}
	}
	dir, err := d.read()
	if err != nil {
		return err
	}
	if d.Only == "" && !dir.adopted() && dir.onlyRenews(files) {
		d.Only = bundle.OnlyCertificates // the bundles have the default settings, which must not replace those of the hosts
	}
	if d.Only == "" {
		if err := dir.requireSource(); err != nil {
			return err
		}
	}
	d.tried = map[string]bool{}
	if len(files) > 0 {
		return d.deliverFiles(ctx, dir, files)
	}
	if err := d.converge(ctx, dir); err != nil || d.DryRun || d.Only != "" {
		return err
	}
	ended, err := endRotation(ctx, d.Place.Dir, d.Stderr)
	if !ended {
		return err
	}
	return d.Run(ctx, nil)
}

// read opens the directory without locking it.
func (d *Delivery) read() (dir *Dir, err error) {
	dir = &Dir{Place: d.Place}
	dir.cluster, err = ReadCluster(d.Place.Dir)
	if dir.cluster == nil && err == nil {
		return nil, errNoSite(d.Place.Dir)
	}
	return dir, err
}

// update is Dir.Update. It prints each note only once in a delivery.
func (d *Delivery) update(prepare func(*Dir) error) error {
	dir := &Dir{Place: d.Place, onlyCertificates: d.Only != ""}
	return dir.Update(io.Discard, d.Stderr, func() error {
		if dir.cluster == nil {
			return errNoSite(d.Place.Dir)
		}
		err := prepare(dir)
		dir.notes = slices.DeleteFunc(dir.notes, func(note string) bool { return slices.Contains(d.noted, note) })
		d.noted = append(d.noted, dir.notes...)
		return err
	})
}

// onlyRenews reports whether the named bundles, or else those in the working directory, are all from pki renew.
func (d *Dir) onlyRenews(files []string) bool {
	if len(files) > 0 {
		return !slices.ContainsFunc(files, func(file string) bool { return !strings.HasSuffix(file, renewedBundle) })
	}
	return !slices.ContainsFunc(d.cluster.Nodes, func(node Node) bool { return !d.Out.Has(node.fileName(renewedBundle)) })
}

// deliverFiles installs the named bundles. It starts no node and changes no member, so it works before a restore.
func (d *Delivery) deliverFiles(ctx context.Context, dir *Dir, files []string) error {
	r := &round{Delivery: d, files: files}
	isUpdate := func(file string) bool { _, kind, _ := dir.cluster.ownerOf(file); return kind != firstBundle }
	r.onlyFirst = !slices.ContainsFunc(files, isUpdate)
	if !r.onlyFirst && d.Only == "" {
		d.members, d.unasked = dir.askMembers(ctx)
	}
	if err := r.run(ctx); err != nil || d.DryRun {
		return err
	}
	err := d.update(func(dir *Dir) error {
		for _, file := range files {
			if dir.isOwnBundle(file) {
				dir.Out.Remove(file)
			}
		}
		return nil
	})
	return cmp.Or(err, r.keptAccess(r.askResponding(ctx)))
}

func (d *Delivery) converge(ctx context.Context, dir *Dir) error {
	d.members, d.unasked = dir.askMembers(ctx)
	founds, err := d.isNewCluster(ctx, dir)
	if err != nil {
		return err
	}
	changes := dir.cluster.compare(d.members).String()
	if changes != "" && d.Only == "" {
		fmt.Fprintln(d.Stdout, "changes of the members:", changes)
	}
	var last *round // the latest that has run
	for {
		r := &round{Delivery: d, previous: last, next: step{founds: founds && last == nil}}
		err := r.run(ctx)
		if r.needless {
			return d.finish(ctx, last, r)
		}
		if d.DryRun {
			return d.verdict(err, dir, r)
		}
		if _, missed := errors.AsType[*deliver.MissedError](err); err != nil && (!missed || r.next.founds) {
			return errors.Join(err, d.stillMembers(ctx, dir))
		}
		r.missed, last = err, r
		if r.next.founds && r.kubeadm {
			fmt.Fprintln(d.Stdout, "the nodes are not started yet; continue with docs/migrate/live-migration.md")
			return d.update(func(dir *Dir) error { dir.removeBundles(dir.cluster.Nodes, firstBundle); return nil })
		}
		err = d.await(ctx, r)
		if ctx.Err() != nil {
			return deliver.Interruption("the hosts are updated, but the cluster was not checked")
		}
		if err != nil {
			return errors.Join(r.missed, err, d.stillMembers(ctx, dir))
		}
	}
}

// isNewCluster reports whether the nodes are to form the cluster now.
func (d *Delivery) isNewCluster(ctx context.Context, dir *Dir) (bool, error) {
	if !dir.awaitsInstallation() || d.members != nil || d.Only != "" {
		return false, nil
	}
	nodes, _ := dir.askStatus(ctx, slices.Concat(dir.cluster.Nodes, dir.cluster.retired)) // the hosts are asked too
	if slices.ContainsFunc(nodes, func(node admin.Node) bool { return node.CommitIndex > 0 }) {
		return false, nil
	}
	if !slices.ContainsFunc(dir.cluster.Nodes, func(node Node) bool { return !node.Joined }) { // no host could tell that it has formed
		return false, fmt.Errorf("no node responds, and %s has none of the original nodes, so nothing was changed: %w\n"+
			"  - if the cluster has run before, start it, or see \"Restore on a new host\" in docs/operations/disaster-recovery.md\n"+
			"  - if it has never run, delete %s and %s, and run `leasehold init` with all hosts", siteFile, d.unasked, d.Place.Dir, adminFile)
	}
	return true, nil
}

// verdict returns the result of a dry run, which checks only the first round. err is the result of that round.
func (d *Delivery) verdict(err error, dir *Dir, r *round) error {
	now := dir.cluster.compare(d.members)
	if len(now.unknown)+len(now.missing) > 0 {
		return fmt.Errorf("dry run: %w", difference{unknown: now.unknown, missing: now.missing}.check(dir))
	}
	if r.next.held != nil {
		fmt.Fprintln(d.Stdout, "a delivery would stop:", printable.Lines(r.next.held.Error()))
	}
	if d.members == nil && !r.next.founds {
		fmt.Fprintln(d.Stdout, "the members were not checked:", printable.Lines(d.unasked.Error()))
	}
	if err == nil && (now.String() != "" && d.Only == "" || r.next.founds) {
		return preview.Verdict(&preview.Report{Changes: []string{now.String()}})
	}
	return err
}

// stillMembers returns an error that names the retired nodes which a failed delivery leaves in the cluster.
func (d *Delivery) stillMembers(ctx context.Context, dir *Dir) error {
	if len(dir.cluster.compare(d.members).leaving) == 0 || ctx.Err() != nil {
		return nil
	}
	list, _ := dir.askMembers(ctx) // the delivery fails anyway
	if ids := idsOf(dir.cluster.compare(list).leaving); len(ids) > 0 {
		return fmt.Errorf("NOT REMOVED: %s", strings.Join(ids, " "))
	}
	return nil
}

// await waits until the cluster has a quorum, and the new nodes of a round have joined. It sets members.
func (d *Delivery) await(ctx context.Context, r *round) error {
	limit := d.Timeout
	if len(r.awaited) > 0 {
		limit *= joinLimit
		fmt.Fprintf(d.Stdout, "waiting for %s to be ready\n", strings.Join(idsOf(r.awaited), ", "))
	}
	dir, err := d.read()
	if err != nil {
		return err
	}
	if r.missed != nil && len(r.awaited) == 0 { // the delivery fails anyway
		limit = 0
	}
	return poll(ctx, limit, func() (final bool, err error) {
		d.members, d.unasked = dir.askMembers(ctx)
		switch {
		case errors.Is(d.unasked, errNoCredentials):
			return true, fmt.Errorf("the cluster could not be checked: %w", d.unasked)
		case len(r.awaited) > 0:
			return false, d.checkReady(ctx, dir, r.awaited)
		case d.unasked != nil:
			return false, fmt.Errorf("the cluster does not serve: %w\nrun `leasehold status` for the cause. If a majority of the nodes is lost, see docs/operations/disaster-recovery.md", d.unasked)
		}
		return true, nil
	})
}

// poll repeats a check until it succeeds, its error is final, or the time is up.
func poll(ctx context.Context, limit time.Duration, check func() (final bool, err error)) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(200 * time.Millisecond) {
		final, err := check()
		if err == nil || final || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

// checkReady returns an error unless the nodes are members that serve this machine.
func (d *Delivery) checkReady(ctx context.Context, dir *Dir, nodes []Node) error {
	all, err := dir.askStatus(ctx, nodes)
	if err != nil {
		return err
	}
	var reasons []string
	for k, status := range all {
		reason := ""
		switch id := nodes[k].ID; {
		case status.Error != "":
			reason = status.Error
		case status.ID != id:
			reason = fmt.Sprintf("the node at %s is %s", nodes[k].API, status.ID)
		case !status.Ready:
			reason = status.NotReady
		case d.unasked != nil:
			reason = d.unasked.Error()
		case !d.members.settled(id):
			reason = "it has not finished joining"
		default:
			continue
		}
		reasons = append(reasons, fmt.Sprintf("NOT READY: %s: %s\n  its log: %s", nodes[k].ID, printable.Line(reason), dir.cluster.logCommand(nodes[k])))
	}
	if len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("not all nodes are ready\n%s\n"+
		"check that this machine can reach each node's API port, and that the nodes can reach each other's peer port (%d). Then repeat this command",
		strings.Join(reasons, "\n"), nodes[0].peer().port)
}

// finish checks the result, once a round has found no further step. last is the round before that one.
func (d *Delivery) finish(ctx context.Context, last, r *round) error {
	var mismatch error
	err := d.update(func(dir *Dir) error {
		dir.markInstalled()
		mismatch = errors.Join(last.missed, r.next.held, dir.cluster.compare(d.members).check(dir))
		if d.Only != "" {
			if mismatch == nil {
				dir.removeBundles(dir.cluster.Nodes, renewedBundle)
			}
			return nil
		}
		if mismatch == nil {
			dir.removeBundles(slices.Concat(dir.cluster.Nodes, dir.cluster.retired), firstBundle, renewedBundle, updateBundle)
			dir.removeFormerScripts()
		}
		return dir.followMembers(ctx, d.members)
	})
	if err := errors.Join(mismatch, err); err != nil {
		return err
	}
	statuses := last.askResponding(ctx)
	if err := cmp.Or(checkOneCluster(statuses), last.keptAccess(statuses)); err != nil {
		return err
	}
	if d.Only != "" {
		fmt.Fprintln(d.Stdout, "the nodes have their certificates, and the cluster serves")
		return nil
	}
	var names []string
	for _, member := range d.members {
		if d.members.responds(member.ID) {
			names = append(names, member.ID)
		} else if d.members.has(member.ID) {
			names = append(names, member.ID+" (NOT RESPONDING)")
		}
	}
	fmt.Fprintf(d.Stdout, "the cluster matches %s and serves; its members are %s\n", printable.Line(d.Place.Dir), printable.Line(strings.Join(names, ", ")))
	return nil
}

// checkOneCluster returns an error if a node has found a second cluster, or a member with another history.
func checkOneCluster(statuses []admin.Node) error {
	for _, status := range statuses {
		if status.YieldedTo != "" {
			return fmt.Errorf("%s has the data of another cluster than %s; run `leasehold status` for the remedy", printable.Line(status.ID), printable.Line(status.YieldedTo))
		}
		if len(status.FormerServing)+len(status.Conflicts) > 0 {
			return fmt.Errorf("%s reports that another cluster serves at %s; run `leasehold status` for the remedy",
				printable.Line(status.ID), printable.Line(strings.Join(slices.Concat(status.FormerServing, status.Conflicts), ", ")))
		}
	}
	return nil
}

// keepFlags returns the flags of init that cancel the removal of the nodes that still work, each after a space.
func (d difference) keepFlags() (flags string) {
	for _, node := range d.leaving {
		if d.members.responds(node.ID) {
			flags += " --keep " + node.ID
		}
	}
	return flags
}

// check returns an error for each difference that remains.
func (d difference) check(dir *Dir) error {
	var all []error
	for _, id := range d.unknown {
		all = append(all, fmt.Errorf("the member %s is not in %s, so it was NOT UPDATED; add the node to that file, or use an up-to-date copy of the pki directory",
			printable.Line(id), siteFile))
	}
	for _, node := range slices.Concat(d.missing, d.joining) {
		all = append(all, fmt.Errorf("%s (%s) is in %s, but has not joined the cluster\n"+
			"  - to use another host, run: leasehold init%s --join HOST --replace %[1]s\n  - to do without it, run: leasehold init%[4]s --remove %[1]s%[5]s",
			node.ID, node.API, siteFile, dir.dirFlag(), d.keepFlags()))
	}
	if len(d.missing)+len(d.joining) > 0 {
		all = append(all, errors.New("if this follows a recovery or a restore, see \"Bring back the other hosts\" in docs/operations/disaster-recovery.md"))
	}
	if len(d.leaving) > 0 {
		all = append(all, fmt.Errorf("NOT REMOVED: %s", strings.Join(idsOf(d.leaving), " ")))
	}
	return errors.Join(all...)
}
