package pkidir

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/deliver"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/preview"
)

// round is one visit to the hosts. It builds their bundles for the state after its step, and implements deliver.Cluster.
type round struct {
	*Delivery
	previous  *round   // nil in the first
	files     []string // the bundles that the user has named, nil for all hosts
	onlyFirst bool     // all of them are for hosts without a node, as before a restore

	// prepare sets these.
	next     step
	needless bool // there is no step, and the previous round has delivered the same bundles
	dir      *Dir // its cluster is that of the bundles
	hosts    []*deliver.Host
	settings map[string]*bundle.Settings // of each host's bundle, by node ID
	leaving  []string                    // the retired nodes that stay members in this round
	kubeadm  bool
	veto     error // why no host may get more than revocations

	awaited []Node // must be ready before the next round
	missed  error  // a deliver.MissedError, or nil
	issued  map[rbacv1.Subject]bool
}

func (r *round) run(ctx context.Context) error {
	temporary, err := os.MkdirTemp("", "leasehold-delivery")
	if err != nil {
		return fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer os.RemoveAll(temporary)
	if err := r.update(func(dir *Dir) error { return r.prepare(dir, temporary) }); err != nil || r.needless {
		return err
	}
	visit := deliver.Delivery{Options: r.Options, Hosts: r.hosts, Remove: r.next.remove, Cluster: r, In: r.In, Out: r.Stdout}
	visit.Unrevoke = slices.Concat(r.Unrevoke, r.leaving) // a bundle that was installed by hand revokes them too early
	err = visit.Run(ctx)
	r.tried[r.next.remove] = true
	for _, h := range r.hosts {
		r.tried[h.ID] = r.tried[h.ID] || h.New
		catchesUp := r.members.responds(h.ID) && !r.members.settled(h.ID) && r.files == nil && r.Only == ""
		if h.Started() || catchesUp {
			r.awaited = append(r.awaited, *r.dir.cluster.node(h.ID))
		}
	}
	return err
}

// keptAccess returns an error if a node needs a restart before withdrawn access ends.
func (r *round) keptAccess(statuses []admin.Node) error {
	if r.Only != "" {
		return nil
	}
	var nodes, keys []string
	pending := r.pendingAccess(statuses)
	for _, h := range r.hosts {
		if own := slices.Concat(h.PendingAccess, pending[h.ID]); len(own) > 0 {
			nodes, keys = append(nodes, h.ID), append(keys, own...)
		}
	}
	if nodes == nil {
		return nil
	}
	slices.Sort(keys)
	return preview.KeepsAccess(nodes, slices.Compact(keys))
}

// askResponding returns the status of those members of the round that respond to the leader and to this machine.
func (r *round) askResponding(ctx context.Context) []admin.Node {
	nodes := slices.DeleteFunc(slices.Clone(r.dir.cluster.Nodes), func(node Node) bool { return !r.members.responds(node.ID) })
	statuses, _ := r.dir.askStatus(ctx, nodes) // the members were asked in the same way
	return slices.DeleteFunc(statuses, func(status admin.Node) bool { return status.Error != "" || r.settings[status.ID] == nil })
}

// pendingAccess returns, by node, the settings whose previous values may still grant access. A host with v0.7.0 does not report them, and
// its node names only the settings that await a restart. Of those, a token file is emptied, and a new issuer only adds access.
func (r *round) pendingAccess(statuses []admin.Node) map[string][]string {
	pending := map[string][]string{}
	for _, status := range statuses {
		id := status.ID
		pending[id] = status.PendingAccess
		if status.PendingAccess == nil {
			pending[id] = slices.DeleteFunc(status.PendingKeys, func(key string) bool {
				addsIssuer := (key == "authentication-config" || key == "jwks-file") && r.settings[id].Has(key)
				return !settings.Of(key).Access() || key == "token-auth-file" || addsIssuer
			})
		}
	}
	return pending
}

// prepare chooses the step, and writes the bundles into a directory.
func (r *round) prepare(dir *Dir, temporary string) error {
	r.dir, r.kubeadm = dir, dir.recallKubeadm("") != ""
	r.settings = map[string]*bundle.Settings{}
	if r.members != nil && !r.DryRun {
		dir.markInstalled()
	}
	if !r.DryRun && dir.Out.Has(dir.kept(dir.cluster.Nodes[0], "peer.key")) { // v0.7.0 wrote no rules
		if err := addRules(&dir.Out, dir.Place.Dir, dirRules); err != nil {
			return err
		}
	}
	wanted, difference := dir.cluster, dir.cluster.compare(r.members)
	r.chooseStep(difference)
	// A founding round gives every node the settings of a founder.
	refounds := r.previous != nil && r.previous.next.founds && slices.ContainsFunc(wanted.Nodes, func(node Node) bool { return node.Joined })
	if r.needless = r.previous != nil && !r.next.changes() && !refounds; r.needless {
		return nil
	}
	r.leaving = idsOf(without(difference.leaving, r.next.remove))
	dir.cluster = wanted.after(r.next, difference)
	if r.Only == "" {
		r.veto, dir.ignoresGitError = dir.git().err, true
		if dir.git().isDirty() && !r.DryRun {
			dir.note("warning: %s has uncommitted changes; commit and push them, or the hosts will reject later changes from other checkouts", dir.Place.Dir)
		}
	}
	files := r.files
	if files == nil {
		for _, node := range dir.cluster.Nodes {
			if !slices.Contains(r.leaving, node.ID) || r.members.responds(node.ID) {
				files = append(files, node.fileName(updateBundle))
			}
		}
	}
	for _, file := range files {
		if err := r.addHost(file, temporary); err != nil {
			return err
		}
	}
	order := func(h *deliver.Host) int { return slices.Index(r.next.add, h.ID) } // new nodes start last
	slices.SortStableFunc(r.hosts, func(a, b *deliver.Host) int { return order(a) - order(b) })
	return nil
}

func (r *round) chooseStep(d difference) {
	switch {
	case r.files != nil, r.Only != "":
	case r.next.founds:
		r.next.add = idsOf(r.dir.cluster.Nodes)
	default:
		r.next = r.dir.cluster.nextStep(d, r.tried, func(remaining []Node) error { return r.checkClients(d, remaining) })
	}
}

// checkClients returns an error if a client could reach none of the remaining nodes, unless the user says that it has a newer file.
func (r *round) checkClients(d difference, remaining []Node) error {
	records, err := r.dir.stranded(d, remaining)
	switch {
	case err != nil || len(records) == 0:
		return err
	case !r.ClientsUpdated:
		return r.dir.errStranded(records)
	case r.DryRun:
		return nil
	}
	return r.dir.recordUpdate(records)
}

// addHost builds and validates the bundle that has the name of a file.
func (r *round) addHost(file, temporary string) error {
	dir := r.dir
	node, _, err := dir.cluster.ownerOf(file)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(r.hosts, func(other *deliver.Host) bool { return other.ID == node.ID }) {
		return fmt.Errorf("%s is a duplicate bundle for node %s", file, node.ID)
	}
	b, data, err := dir.bundles().encode(node, updateBundle)
	if err != nil {
		return err
	}
	r.veto = cmp.Or(r.veto, dir.misplaced)
	if r.Only == "" && r.veto == nil && r.Validate != nil {
		_, r.veto = b.Check(r.Validate)
	}
	if r.settings[node.ID], err = b.Home.Settings(b.Content); err != nil {
		return err
	}
	h, err := dir.cluster.hostOf(node)
	if err != nil {
		return err
	}
	h.Bundle, h.Created, h.Digest = filepath.Join(temporary, file), b.Created, b.Digest(b.Content, r.Only)
	h.Voter, h.New = r.members.votes(node.ID), slices.Contains(r.next.add, node.ID)
	r.hosts = append(r.hosts, h)
	if h.New {
		r.addStart(h, node)
	} else if dir.hasEtcdPort(node) {
		h.After = renewEtcdClient
	}
	return os.WriteFile(h.Bundle, data, 0o600)
}

// addStart makes a host start its node, in place of any retired one.
func (r *round) addStart(h *deliver.Host, node Node) {
	stage := r.dir.cluster
	start := starter{r.dir, node.Joined, r.dir.recallKubeadm("")}
	h.After = start.deliveryCommand(node, h.Program)
	h.Required, h.Outside = r.next.founds, !r.members.has(node.ID)
	former, replaces := stage.occupant(node, stage.retired)
	if !replaces {
		return
	}
	if k := slices.IndexFunc(stage.retired, func(other Node) bool { return other.ID == r.next.remove }); k >= 0 {
		if _, same := stage.occupant(node, stage.retired[k:k+1]); same {
			former = stage.retired[k]
			h.Required = r.members.responds(former.ID)
		}
	}
	h.Replaces, h.Before = former.ID, start.displaceCommand(former, node, r.settings[node.ID].Value("data-dir"))
}

// hostOf returns how to reach a node's host. On this machine, the program is the running one.
func (s *Cluster) hostOf(node Node) (*deliver.Host, error) {
	h := &deliver.Host{ID: node.ID, Login: node.login(node.API.host), Home: node.home(), Program: "leasehold"}
	switch {
	case s.local(node):
		program, err := os.Executable()
		return &deliver.Host{ID: node.ID, Program: printable.ShellWord(program)}, err
	case !s.NoPackage:
		h.Program, h.Sudo = "sudo leasehold", true
	}
	return h, nil
}

// Check implements deliver.Cluster.
func (r *round) Check(reports map[string]*preview.Report) error {
	if r.veto != nil || r.Only != "" || r.onlyFirst {
		return r.veto
	}
	for _, h := range r.hosts {
		report := reports[h.ID]
		switch {
		case report == nil:
		case r.next.founds && (report.HasRun || r.isChanged(report)):
			return fmt.Errorf("the cluster does not serve, and %s has been installed before, so no new cluster is formed: %w\n"+
				"  - if the cluster has run, start its nodes or see docs/operations/disaster-recovery.md, and delete %s\n"+
				"  - otherwise, wipe the hosts, and repeat this command", h.ID, r.unasked, r.dir.installationFile())
		case h.New:
		case r.members.has(h.ID) && !r.members.responds(h.ID) && slices.Contains(report.Changes, preview.NewNode):
			node := r.dir.cluster.node(h.ID)
			return fmt.Errorf("%s is a member, but its host does not have its files\n"+
				"  - if the host was reinstalled, run: leasehold init%s --join %s --replace %[1]s\n  - if it still has its data, run: %[4]s %s",
				h.ID, r.dir.dirFlag(), printable.ShellWord(node.login(node.API.String())), r.dir.deliverCommand(), node.fileName(firstBundle))
		case r.members == nil && len(report.RevokedNodes) > 0: // revoking a voter can prevent the quorum for good
			return fmt.Errorf("removing %s requires a quorum: %w\nto keep the node, run: leasehold init%s --keep %[1]s",
				printable.Line(report.RevokedNodes[0]), r.unasked, r.dir.dirFlag())
		case r.members.responds(h.ID) && slices.Contains(report.Changes, preview.NewNode):
			return fmt.Errorf("%s is running, but its files are not where this command looks for them on %s\n"+
				"  - for nodes on this machine, run this command in the directory where you ran `leasehold init`\n"+
				"  - if the files are lost, run: %s %s", h.ID, cmp.Or(h.Login, "this machine"), r.dir.deliverCommand(), r.dir.cluster.node(h.ID).fileName(firstBundle))
		}
	}
	return nil
}

// isChanged reports whether a configured host would get another list of nodes. Its node would not bootstrap with the others.
func (r *round) isChanged(report *preview.Report) bool {
	return len(r.dir.cluster.retired) > 0 && len(report.Changes) > 0 && !slices.Contains(report.Changes, preview.NewNode)
}

// Remove implements deliver.Cluster.
func (r *round) Remove(ctx context.Context, id string, through []string) error {
	nodes := slices.DeleteFunc(slices.Clone(r.dir.cluster.Nodes), func(node Node) bool {
		return !slices.Contains(through, node.ID) || !r.members.has(node.ID)
	})
	// Clients will depend on the added nodes, and an earlier run may have failed to reach them.
	added := slices.DeleteFunc(slices.Clone(nodes), func(node Node) bool { return !node.Joined || !r.members.responds(node.ID) })
	if r.members.responds(id) {
		err := poll(ctx, r.Timeout, func() (bool, error) { return false, r.checkReady(ctx, r.dir, added) })
		if err != nil {
			return err
		}
	}
	return r.dir.removeMember(ctx, id, nodes)
}

// Issued implements deliver.Cluster.
func (r *round) Issued(subject rbacv1.Subject) bool {
	if r.issued != nil {
		return r.issued[subject]
	}
	r.issued = map[rbacv1.Subject]bool{}
	records, _ := r.dir.records() // without them there is one more warning
	_, revoked, _ := r.dir.revocations()
	for _, record := range records {
		if record.Kind() != revocation.User || record.Revoked(revoked) || time.Now().After(record.Chain[0].NotAfter) {
			continue
		}
		r.issued[rbacv1.Subject{Kind: rbacv1.UserKind, Name: record.Name()}] = true
		for _, group := range record.Chain[0].Subject.Organization {
			r.issued[rbacv1.Subject{Kind: rbacv1.GroupKind, Name: group}] = true
		}
	}
	return r.issued[subject]
}
