package pkidir

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/deliver"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// Delivery is one run of config deliver.
type Delivery struct {
	Dir
	deliver.Options
	Add      []string // IDs of new nodes
	Validate bundle.Checker

	invalid error // why Validate has rejected a bundle
	resumes bool  // no argument or flag says what to deliver
}

// Run builds the named bundles, delivers them, and deletes them. Without names, it builds one for each node, and finishes what earlier
// commands have begun. It does not lock the directory while it waits for a host or the user.
func (d *Delivery) Run(ctx context.Context, files []string, stdin io.Reader, stdout, stderr io.Writer) (err error) {
	running := &runningCluster{Delivery: d, stdout: stdout}
	var finished, memberScripts []string // to delete after a success
	if d.resumes = len(files)+len(d.Add) == 0 && d.Only+d.Remove == "" && d.Timeout > 0; d.resumes {
		rebuilt, err := d.adoptPending(ctx, stdin, stdout, stderr)
		if err != nil {
			return err
		}
		if d.cluster, err = ReadCluster(d.Place.Dir); d.cluster == nil {
			return cmp.Or(err, errNoSite(d.Place.Dir))
		}
		memberScripts = running.takeMemberChanges(ctx)
		if finished = []string{d.installScript()}; len(memberScripts) > 0 || !d.Out.Has(d.previousSite()) { // see keepUnfinished
			finished = append(finished, d.script())
		}
		for _, node := range slices.Concat(d.cluster.Nodes, d.cluster.retired) {
			finished = append(finished, node.fileName(renewedBundle), node.fileName(updateBundle))
			data, _ := d.Out.Read(node.fileName(firstBundle))
			if _, err := bundle.Decode(data); err == nil { // the user may have another archive of that name
				finished = append(finished, node.fileName(firstBundle))
			}
		}
		if rebuilt { // the hosts have these files already
			removeAll(finished)
			return nil
		}
	}
	run := deliver.Delivery{Options: d.Options, In: stdin, Out: stdout, Cluster: running}
	err = d.Update(stdout, stderr, func() (err error) {
		if err := d.checkOptions(); err != nil {
			return err
		}
		if len(files) == 0 {
			for _, node := range d.cluster.Nodes {
				kind := updateBundle
				if d.Out.Has(node.fileName(renewedBundle)) { // pki renew has left it
					kind = renewedBundle
				}
				files = append(files, node.fileName(kind))
			}
		}
		if d.renewsUnadopted(files) {
			d.Only = bundle.OnlyCertificates
			run.Only = d.Only
		}
		d.onlyCertificates = d.Only != ""
		if d.git() != nil && d.git().Dirty && d.Only == "" && !d.DryRun {
			d.note("warning: %s has uncommitted changes; commit and push them, or the hosts will reject later changes from other checkouts", d.Place.Dir)
		}
		if err := d.bundles().refresh(files); err != nil {
			return err
		}
		for _, file := range files {
			host, err := d.host(file)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(run.Hosts, func(other *deliver.Host) bool { return other.ID == host.ID }) {
				return fmt.Errorf("%s is a duplicate bundle for node %s", file, host.ID)
			}
			run.Hosts = append(run.Hosts, host)
		}
		return nil
	})
	if err != nil {
		return err
	}
	running.onlyFirst = len(d.Add) == 0 && d.Remove == "" && !slices.ContainsFunc(files, func(file string) bool { _, kind, _ := d.cluster.ownerOf(file); return kind != firstBundle })
	if err := run.Run(ctx); err != nil || d.DryRun {
		return err
	}
	members, _ := running.members(ctx) // a delivery needs no quorum
	for _, member := range members {
		if !d.cluster.knows(member.ID) && member.Role != "awaited" {
			return fmt.Errorf("the member %s is not in %s, so it was NOT UPDATED; add the node to that file, or use an up-to-date copy of the pki directory", member.ID, siteFile)
		}
	}
	if former := d.former(); former != nil {
		files = append(files, former.fileName(updateBundle), former.fileName(renewedBundle))
	}
	if len(members) > 0 {
		finished = append(finished, d.installScript())
	}
	if removeAll(append(files, finished...)); len(memberScripts) == 0 {
		return nil
	}
	status := []string{"status", "--wait", "1m"}
	if d.Remove != "" && len(d.Add) > 0 { // other nodes may be lost too
		status = append(status, "--wait-for", d.Add[len(d.Add)-1])
	}
	out, err := running.asAdmin(ctx, status...)
	if fmt.Fprintf(stdout, "%s", out); err == nil { // otherwise, a repetition waits again
		removeAll(memberScripts)
	}
	return err
}

// renewsUnadopted reports whether a delivery is only a renewal from a directory that lacks the hosts' settings. Its bundles have the
// default settings, which must not replace those of the hosts.
func (d *Delivery) renewsUnadopted(files []string) bool {
	isOther := func(file string) bool { return !strings.HasSuffix(file, renewedBundle) }
	return !d.adopted() && len(d.Add) == 0 && d.Remove == "" && !slices.ContainsFunc(files, isOther)
}

// removeAll deletes bundles, which contain keys, and scripts. Some may not exist.
func removeAll(files []string) {
	for _, file := range files {
		_ = os.Remove(file)
	}
}

func (d *Delivery) checkOptions() error {
	switch {
	case d.cluster == nil:
		return errNoSite(d.Place.Dir)
	case d.Timeout <= 0:
		return errors.New("--timeout must be positive")
	case d.Only != "" && d.Only != bundle.OnlyCertificates:
		return fmt.Errorf("--only must be %s, not %q", bundle.OnlyCertificates, d.Only)
	case d.Only != "" && (d.Remove != "" || len(d.Add) > 0):
		return errors.New("--only cannot be used to add or remove a node")
	case d.Remove != "" && d.former() == nil:
		return fmt.Errorf("--remove: node %q is not marked as retired in %s\nif you have undone the node's removal, delete the members*.sh script in --dir that names this node", d.Remove, siteFile)
	}
	for _, id := range d.Add {
		if d.cluster.node(id) == nil {
			return fmt.Errorf("--add: node %q is retired or not in %s\nif you have replaced this node or undone adding it, find the members*.sh script in --dir that names the node, and delete that script", id, siteFile)
		}
	}
	return nil
}

// former returns the node that is removed, or nil.
func (d *Delivery) former() *Node {
	if k := slices.IndexFunc(d.cluster.retired, func(node Node) bool { return node.ID == d.Remove }); k >= 0 {
		return &d.cluster.retired[k]
	}
	return nil
}

// host returns the host of a bundle that has been built, and validates the bundle.
func (d *Delivery) host(file string) (*deliver.Host, error) {
	node, kind, err := d.cluster.ownerOf(file)
	if err != nil {
		return nil, err
	}
	h := &deliver.Host{ID: node.ID, Bundle: file, Sudo: !d.cluster.NoPackage, New: slices.Contains(d.Add, node.ID)}
	if !d.cluster.local(node) {
		h.Login, h.Home = node.login(node.API.host), node.home()
	}
	if kind == renewedBundle && d.hasEtcdPort(node) {
		h.After = renewEtcdClient
	}
	if kind != renewedBundle || d.Only == "" { // certificates do not depend on the settings
		if err := d.requireSource(); err != nil {
			return nil, err
		}
	}
	data, _ := d.Out.Read(file) // it was just added
	b, err := bundle.Decode(data)
	if err != nil {
		return nil, err
	}
	h.Created, h.Digest = b.Created, b.Digest(b.Content, d.Only)
	if d.Only == "" && d.invalid == nil && d.Validate != nil {
		_, d.invalid = b.Check(d.Validate)
	}
	h.Reuses = h.New && d.former() != nil && node.API.sameHost(d.former().API)
	if start := (starter{&d.Dir, node.Joined, d.recallKubeadm("")}); h.New && h.Sudo {
		h.After = start.startCommand()
	} else if h.New && d.resumes { // otherwise, it is a later step
		h.After = "{ " + start.startWithoutPackage(node) + "; }"
	}
	settings, err := b.Home.Settings(b.Content)
	if h.Reuses && h.Sudo && err == nil { // until the host has the new node's settings, its data is that of the former one
		h.Before = fmt.Sprintf(`sudo grep -Eqs "^id:[^a-z0-9]*%s\b" %s || { sudo systemctl stop leasehold && sudo mkdir -p -m 700 %[3]s && `+
			`if sudo test -d %[4]s; then sudo find %[4]s/ -mindepth 1 -maxdepth 1 -exec mv --backup=numbered -t %[3]s {} +; fi; }`,
			node.ID, b.Home.Resolve(bundle.SettingsFile), packageDataDir+"-"+d.Remove, printable.ShellWord(path.Clean(settings.Value("data-dir"))))
	}
	return h, err
}

// runningCluster implements deliver.Cluster with the commands that an administrator would use.
type runningCluster struct {
	*Delivery
	stdout io.Writer
	issued map[rbacv1.Subject]bool
	// onlyFirst is set if all bundles are for hosts without a node, as before a restore.
	onlyFirst bool
}

// Check stops a delivery if a removal has failed. config install checks that too, but only where the node runs.
func (c *runningCluster) Check(ctx context.Context) error {
	if c.invalid != nil || c.Only != "" || c.onlyFirst || len(c.cluster.retired) == 0 {
		return c.invalid
	}
	members, err := c.members(ctx)
	for _, member := range members {
		if member.ID != c.Delivery.Remove && c.cluster.knows(member.ID) && c.cluster.node(member.ID) == nil {
			return fmt.Errorf("node %s is marked as retired in %s but is still a member, so it gets no configuration updates or certificate revocations. Do one of the following:\n"+
				"  - rerun `leasehold config deliver`, which removes one retired node per run\n  - remove the node with `leasehold cluster remove`\n  - to keep the node, undo the `leasehold init` command (--remove or --replace) that retired it", member.ID, siteFile)
		}
	}
	unfinished := c.memberScripts()
	if fileset.Exists(c.previousSite()) {
		unfinished = append(unfinished, c.previousSite())
	}
	if err != nil && c.DryRun && c.Delivery.Remove != "" {
		return fmt.Errorf("removing a node requires a quorum: %w", err)
	}
	if err != nil && len(unfinished) > 0 && c.Delivery.Remove == "" { // otherwise a delivery needs no quorum
		return fmt.Errorf("failed to check whether a retired node is still a member: %w\nif the last membership change is complete, delete %s. Otherwise, undo the membership change",
			err, strings.Join(unfinished, " and "))
	}
	return nil
}

func (c *runningCluster) members(ctx context.Context) ([]cluster.MemberStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.Timeout)
	defer cancel()
	out, err := c.asAdmin(ctx, "cluster", "members", "-o", "json")
	var list admin.MemberList
	if err == nil {
		err = json.Unmarshal(out, &list)
	}
	return list.Members, err
}

func (c *runningCluster) Remove(ctx context.Context, id string) error {
	if _, err := c.asAdmin(ctx, "cluster", "remove", id, "--ignore-not-found"); err != nil {
		return fmt.Errorf("failed to remove %s: %w", id, err)
	}
	fmt.Fprintf(c.stdout, "%s: no longer a member of the cluster\n", id)
	return nil
}

// Responds counts a node as responding if the leader cannot be asked.
func (c *runningCluster) Responds(ctx context.Context, id string) bool {
	members, err := c.members(ctx)
	if err != nil || slices.ContainsFunc(members, func(m cluster.MemberStatus) bool { return m.ID == id && m.Responding }) {
		return true
	}
	conn, err := (&net.Dialer{Timeout: c.Timeout / 3}).DialContext(ctx, "tcp", cmp.Or(c.cluster.node(id), c.former()).API.String())
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func (c *runningCluster) Issued(subject rbacv1.Subject) bool {
	if c.issued == nil {
		c.issued = map[rbacv1.Subject]bool{}
		records, _ := c.records() // without them there is one more warning
		_, revoked, _ := c.revocations()
		for _, r := range records {
			if r.Kind() != revocation.User || r.Revoked(revoked) || time.Now().After(r.Chain[0].NotAfter) {
				continue
			}
			c.issued[rbacv1.Subject{Kind: rbacv1.UserKind, Name: r.Name()}] = true
			for _, group := range r.Chain[0].Subject.Organization {
				c.issued[rbacv1.Subject{Kind: rbacv1.GroupKind, Name: group}] = true
			}
		}
	}
	return c.issued[subject]
}

// asAdmin runs leasehold as the other steps do, and returns its output.
func (c *runningCluster) asAdmin(ctx context.Context, arguments ...string) ([]byte, error) {
	program, err := exec.LookPath("leasehold")
	if err != nil {
		program = os.Args[0]
	}
	out, err := exec.CommandContext(ctx, program, append(arguments, strings.Fields(c.adminFlag())...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = errors.New(strings.TrimPrefix(strings.TrimSpace(string(exit.Stderr)), "leasehold: "))
	}
	return out, err
}
