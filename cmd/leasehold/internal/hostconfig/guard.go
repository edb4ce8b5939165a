package hostconfig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/revocation"
)

// guard returns an error if installing the bundle is probably a mistake.
func (i *installer) guard(ctx context.Context) error {
	peerCA, installed := i.next.Content[i.home.Name("peer-ca.crt")], i.host.Installed
	peer, hasPeer := i.current[i.home.Name("peer.crt")]
	switch {
	case i.host.Node == "":
		return nil
	case i.host.Node != i.next.Node && !i.hasData(i.hostSettings()):
		return nil // a replacement on the same host
	case i.host.Node != i.next.Node:
		return fmt.Errorf("the bundle is for node %q, but this host has the data of %q", i.next.Node, i.host.Node)
	case installed != nil && i.next.Created.Before(installed.Created):
		return fmt.Errorf("the bundle is older than the installed one, from %s; create a new one with leasehold config bundle, "+
			"or add --force if that time is wrong", installed.Created.Format(time.RFC3339))
	case hasPeer && !bundle.Trusts(peerCA, peer) && installed != nil && !slices.Contains(i.next.History, installed.ID()):
		return errors.New("the bundle has another peer CA than this node, and is for another cluster or from a copy of the directory " +
			"that predates a CA rotation; use the current copy")
	case hasPeer && !bundle.Trusts(peerCA, peer):
		return errors.New("the bundle has another peer CA than this node, so it may be for another cluster; add --force if this host has missed a CA rotation")
	}
	if err := i.guardEdits(); err != nil {
		return err
	}
	if err := i.guardRevocations(ctx); err != nil {
		return err
	}
	switch {
	case installed != nil && !installed.Precedes(i.next.History) && i.next.Adopted != i.host.State():
		return errors.New("the installed bundle is from another copy of the directory, so yours may be outdated; use that copy, " +
			"run leasehold config adopt to compare them, or add --force to overwrite its changes")
	case i.hasData(i.hostSettings()) && !i.hasData(i.settings):
		return fmt.Errorf("the bundle changes data-dir to %q, which has no data; stop the node and move its data there first", i.settings.Value("data-dir"))
	}
	return nil
}

func (i *installer) hasData(settings *bundle.Settings) bool {
	entries, _ := os.ReadDir(i.resolve(settings.Value("data-dir"))) // a missing directory has none
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" && e.Name()[0] != '.' })
}

func (i *installer) guardEdits() error {
	const remedy = "run leasehold config adopt where you ran leasehold init, or add --force to discard"
	inUse := slices.DeleteFunc(slices.Clone(i.edited), func(name string) bool {
		_, exists := i.current[name]
		_, used := i.host.Content[name]
		return exists && !used
	})
	switch {
	case len(inUse) == 0, i.next.Adopted == i.host.State():
		return nil
	case i.host.Installed == nil:
		return fmt.Errorf("the files of %s have not been adopted; %s its edits", i.next.Node, remedy)
	}
	return fmt.Errorf("%s has local edits in %s; to keep them, %s them", i.next.Node, i.short(inUse), remedy)
}

// guardRevocations protects against an outdated copy of the source, and against cutting off a voter that the quorum may need.
func (i *installer) guardRevocations(ctx context.Context) error {
	name := i.home.Name(bundle.RevokedFile)
	current, _ := revocation.Parse(i.current[name]) // nil if there is none
	next, _ := revocation.Parse(i.next.Content[name])
	for _, entry := range current.Entries() {
		if !next.Covers(entry) {
			return fmt.Errorf("the bundle lacks the revocation of %s, so it may be from an outdated copy of the directory; "+
				"run leasehold config adopt to keep the revocation, or add --force to undo it", entry)
		}
	}
	newlyRevoked := func(entry revocation.Entry) bool {
		return entry.Kind == revocation.Node && next.Covers(entry) && !current.Covers(entry)
	}
	if !slices.ContainsFunc(next.Entries(), newlyRevoked) {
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
			return fmt.Errorf("the bundle revokes %q, which is still a member; remove it with leasehold cluster remove or, "+
				"to keep it, delete its line \"retired: true\" and the entry of any replacement in cluster.yaml, and run leasehold config bundle", status.Members[k].ID)
		}
	}
}

// status returns that of the host's node, nil if it does not respond.
func (i *installer) status(ctx context.Context) *admin.Node {
	nodes, _ := admin.AskLocally(ctx, i.resolve(i.hostSettings().Value("data-dir")))
	if k := slices.IndexFunc(nodes, func(node admin.Node) bool { return node.ID == i.host.Node }); k >= 0 {
		return &nodes[k]
	}
	return nil
}
