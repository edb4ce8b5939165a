package hostconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

// override is also read in the output of a delivery, which has no such flag.
const override = "run `leasehold config install` on this host and add --force"

// problems returns every reason to reject a valid bundle, so that the user knows all that --force overrides.
func (i *installer) problems(ctx context.Context) (warnings string, all []error) {
	warnings, err := i.checkStart(ctx)
	if i.next.Overridden = ""; err != nil {
		i.next.Overridden = err.Error()
		err = fmt.Errorf("a service of node %s could not start with this bundle:\n%w", i.next.Node, err)
	}
	if err != nil && i.host.Installed != nil && i.host.Installed.Overridden == i.next.Overridden { // the unit may have a setting that the check lacks
		warnings, err = warnings+"\nwarning: ignoring this error, because an earlier --force already overrode it: "+strings.ReplaceAll(err.Error(), "\n", " "), nil
	}
	all = []error{i.invalid, i.guardIdentity(), i.guardDisplaced(), err}
	if i.host.Node == i.next.Node {
		all = append(all, i.guardAge(), i.guardUnversioned(), i.guardEdits(), i.revoked.guard(i.next.Git != nil), i.guardMembers(ctx), i.guardData())
	}
	return warnings, slices.DeleteFunc(all, func(err error) bool { return err == nil })
}

// guardIdentity returns an error if the bundle is for another node or cluster.
func (i *installer) guardIdentity() error {
	peerCA, installed := i.next.Content[i.home.Name("peer-ca.crt")], i.host.Installed
	peer, hasPeer := i.current[i.home.Name("peer.crt")]
	switch {
	case i.host.Node == "":
		return nil
	case i.host.Node != i.next.Node && !i.hasData(i.hostSettings()):
		return nil
	case i.host.Node != i.next.Node && i.replacesHostsNode() && bundle.Trusts(peerCA, peer):
		return nil
	case i.host.Node != i.next.Node && hasPeer && !bundle.Trusts(peerCA, peer):
		return fmt.Errorf("the bundle is for node %q, but this host has the data of node %q, which has a different peer CA", i.next.Node, i.host.Node)
	case i.host.Node != i.next.Node:
		return fmt.Errorf("the bundle is for node %q, but this host has the data of node %q", i.next.Node, i.host.Node)
	case !hasPeer || bundle.Trusts(peerCA, peer):
		return nil
	case installed != nil && !slices.Contains(i.next.History, installed.ID()):
		return errors.New("the bundle has a different peer CA than this node. The bundle is for another cluster, " +
			"or from a copy of the pki directory that predates a CA rotation. Create the bundle from an up-to-date copy or, if the host is to join a new cluster, wipe it")
	}
	return errors.New("the bundle has a different peer CA than this node, so it may be for another cluster; if this host has missed a CA rotation, " + override)
}

// guardDisplaced returns an error if a new node without the package would displace another cluster's node. The delivery stops the
// retired node by the name of its directory, and IDs repeat between clusters.
func (i *installer) guardDisplaced() error {
	if i.removed == "" || i.home.Packaged() || i.hasData(i.settings) {
		return nil
	}
	former := bundle.HomeOf(i.removed, false)
	peer, err := os.ReadFile(i.path(former.Name("peer.crt")))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && !bundle.Trusts(i.next.Content[i.home.Name("peer-ca.crt")], peer) {
		return fmt.Errorf("%s on this host has a different peer CA, so it may belong to another cluster; use another host, or stop that node and delete its directory", former)
	}
	return err
}

// replacesHostsNode reports whether the host's node is retired, and the delivery sets its data aside before the installation.
func (i *installer) replacesHostsNode() bool {
	revoked, _ := revocation.Parse(i.next.Content[i.home.Name(bundle.RevokedFile)]) // validate reports an error
	return i.removed != "" && (i.removed == i.host.Node || revoked.Covers(revocation.Entry{Kind: revocation.Node, Name: i.host.Node}))
}

// keepFormerCAs returns an error if the bundle trusts a CA again without knowing that a rotation has removed it.
func (i *installer) keepFormerCAs() error {
	if i.host.Installed == nil {
		return nil
	}
	unknown := slices.DeleteFunc(slices.Clone(i.host.Installed.FormerCAs), func(former string) bool { return slices.Contains(i.next.FormerCAs, former) })
	i.next.FormerCAs = append(i.next.FormerCAs, unknown...)
	for _, name := range []string{i.home.Name("ca.crt"), i.home.Name("peer-ca.crt")} {
		for _, ca := range bundle.Certificates(i.next.Content[name]) {
			if slices.Contains(unknown, revocation.Fingerprint(ca)) && !slices.ContainsFunc(bundle.Certificates(i.current[name]), ca.Equal) {
				return fmt.Errorf("the bundle is from an outdated copy of the pki directory: it trusts the CA %q, which was rotated out\n"+
					"use an up-to-date copy. If you still need the old CA, add it to config/%s in that copy", ca.Subject, filepath.Base(name))
			}
		}
	}
	return nil
}

// guardAge returns an error if the bundle may undo changes that its source has never had.
func (i *installer) guardAge() error {
	switch installed := i.host.Installed; {
	case installed == nil:
	case i.next.Created.Before(installed.Created):
		return fmt.Errorf("the bundle is older than the installed one, which was created at %s\n"+
			"run `leasehold config deliver` to install a new bundle. If the installed bundle's timestamp is wrong, "+override, installed.Created.Format(time.RFC3339))
	case i.next.Follows(installed), i.next.Adopted == i.host.State():
	case i.next.Git == nil:
		return errors.New("the installed bundle is from another copy of the pki directory, so your copy may be outdated. Do one of the following:\n" +
			"  - use the other copy\n  - run `leasehold config adopt` to compare your copy with the hosts\n  - to overwrite the other copy's changes, " + override)
	case installed.Git == nil:
		return errors.New("the installed bundle is from a copy of the pki directory that was not in git, so your checkout may lack its changes\n" +
			"  - to keep them, commit and push that copy, and run `leasehold config deliver` there once\n  - to compare your checkout with the hosts, run `leasehold config adopt`")
	case installed.Git.Dirty:
		return errors.New("the installed bundle has changes that were not committed to git\n" +
			"  - to keep the changes, commit and push them from the checkout that made them, then run `git pull` in your checkout\n" +
			"  - if they are already pushed, run `leasehold config deliver` again from the checkout that made them\n  - to discard them, run `leasehold config adopt --prefer config`")
	default:
		return fmt.Errorf("the installed bundle is from a git history, last changed at %s, with a commit that your checkout lacks\n"+
			"  - to keep the commit, push it from the checkout that has it, then run `git pull` in your checkout\n  - if the commit was discarded, run `leasehold config adopt --prefer config`", installed.Git.Head.Format(time.RFC3339))
	}
	return nil
}

// guardUnversioned returns an error if the bundle may undo a change of a file that git ignores.
func (i *installer) guardUnversioned() error {
	if i.host.Installed == nil || i.next.Adopted == i.host.State() {
		return nil
	}
	if unseen := i.received.Unseen(i.host.Installed, i.changed); len(unseen) > 0 {
		return fmt.Errorf("git does not track %s, and your checkout lacks the installed version\n"+
			"  - to change such a file, deliver from the copy of the pki directory that has the keys, and give other checkouts the same file\n"+
			"  - if this is that copy, run `leasehold config adopt` to compare it with the hosts", i.short(unseen))
	}
	return nil
}

func (i *installer) guardData() error {
	if i.hasData(i.hostSettings()) && !i.hasData(i.settings) {
		return fmt.Errorf("the bundle changes data-dir to %q, which has no data; stop the node and move its data there first", i.settings.Value("data-dir"))
	}
	return nil
}

func (i *installer) hasData(settings *bundle.Settings) bool {
	entries, _ := os.ReadDir(i.resolve(settings.Value("data-dir"))) // a missing directory has none
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" && e.Name()[0] != '.' })
}

// hasRun reports whether the data directory has more than that of a node which still waits for its cluster.
func (i *installer) hasRun() bool {
	dir := i.resolve(i.hostSettings().Value("data-dir"))
	snapshots, _ := os.ReadDir(filepath.Join(dir, "snapshots")) // a missing directory has none
	return len(snapshots) > 0 || durable.Exists(filepath.Join(dir, "applied")) || durable.Exists(filepath.Join(dir, "members"))
}

func (i *installer) guardEdits() error {
	const remedy = "run `leasehold config adopt` where you ran `leasehold init`. To discard the edits, " + override
	inUse := slices.DeleteFunc(slices.Clone(i.edited), func(name string) bool {
		_, exists := i.current[name]
		_, used := i.host.Content[name]
		return exists && !used
	})
	switch {
	case len(inUse) == 0, i.next.Adopted == i.host.State():
		return nil
	case i.host.Installed == nil:
		return fmt.Errorf("%s may have local edits: its files have not been adopted (imported) into the pki directory\nto keep the edits, %s", i.next.Node, remedy)
	}
	return fmt.Errorf("%s has local edits in %s\nto keep them, %s", i.next.Node, i.short(inUse), remedy)
}

// guardMembers protects against cutting off a voter that the quorum may need.
func (i *installer) guardMembers(ctx context.Context) error {
	newlyRevoked := func(entry revocation.Entry) bool {
		return entry.Kind == revocation.Node && entry.Name != i.removed && slices.Contains(i.revoked.added, entry)
	}
	if !slices.ContainsFunc(i.revoked.added, newlyRevoked) {
		return nil
	}
	for deadline := time.Now().Add(3 * time.Second); ; time.Sleep(100 * time.Millisecond) { // a follower applies a removal after the leader
		status := i.status(ctx)
		if status == nil || status.ReplacedBy != "" { // after a recovery, its list of members is outdated
			return ctx.Err()
		}
		k := slices.IndexFunc(status.Members, func(m cluster.Member) bool { return newlyRevoked(revocation.Entry{Kind: revocation.Node, Name: m.ID}) })
		if k < 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the bundle revokes %q, which is still a member of the cluster\n"+
				"  - to remove that node, run `leasehold config deliver` without arguments, or `leasehold cluster remove`\n"+
				"  - to keep it, run `leasehold init --keep %[1]s`", status.Members[k].ID)
		}
	}
}

// status returns that of the host's node, nil if it does not respond.
func (i *installer) status(ctx context.Context) *admin.Node {
	nodes, _ := admin.AskLocally(ctx, i.resolve(cmp.Or(i.hostSettings().Value("data-dir"), i.settings.Value("data-dir"))))
	if k := slices.IndexFunc(nodes, func(node admin.Node) bool { return node.ID == i.host.Node }); k >= 0 {
		return &nodes[k]
	}
	return nil
}
