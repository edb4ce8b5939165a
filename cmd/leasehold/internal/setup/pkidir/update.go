package pkidir

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// Bundle adds the bundles of all hosts and the steps that install them, or only the named bundles.
func Bundle(d *Dir, files []string) error {
	if err := d.requireSource(); err != nil {
		return err
	}
	var err error
	switch {
	case len(files) > 0:
		err = d.bundles().refresh(files)
	case d.git().err != nil:
		err = d.git().err
	default:
		err = d.plan.deliver(updateBundle)
	}
	return cmp.Or(err, d.misplaced)
}

func (d builder) refresh(files []string) error {
	d.Out.Force = true
	for _, file := range files {
		node, kind, err := d.cluster.ownerOf(file)
		if err == nil {
			err = d.addBundles(kind, node)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ownerOf returns the node and the kind of a bundle's file.
func (s *Cluster) ownerOf(file string) (Node, string, error) {
	for _, node := range s.Nodes {
		for _, kind := range []string{firstBundle, renewedBundle, updateBundle} {
			if node.fileName(kind) == file {
				return node, kind, nil
			}
		}
	}
	return Node{}, "", fmt.Errorf("invalid bundle name %q: must be the bundle of a node listed in %s, such as %s", file, siteFile, s.Nodes[0].fileName(updateBundle))
}

// Rebundle adds the first bundle of a node again, and the steps that start it.
func Rebundle(ctx context.Context, d *Dir, id string, join bool) error {
	if d.cluster == nil {
		return errNoSite(d.Place.Dir)
	}
	node, others, err := d.cluster.split(id, d.Place.Dir)
	if err != nil {
		return err
	}
	if join && len(others) == 0 {
		return fmt.Errorf("--join: %s is the only node, so there is no cluster to join; omit --join", id)
	}
	if _, err := checkNotOutdated(ctx, d, others); err != nil {
		return err
	}
	node.Joined = join || node.Joined
	d.note("wrote %s, with the keys of node %s", node.fileName(firstBundle), node.ID)
	if !d.adopted() {
		if _, err := d.askMembers(ctx); err == nil {
			return d.requireSource()
		}
		d.noteDefaultSettings(node)
	}
	starter{d, node.Joined, d.recallKubeadm("")}.addStartSteps([]Node{node})
	return d.bundles().addBundles(firstBundle, node)
}

// noteDefaultSettings is for a first bundle that is needed although the hosts, which alone have the settings, do not respond.
func (d *Dir) noteDefaultSettings(node Node) {
	d.note("%s has no copy of the hosts' configuration, so %s contains the default settings and RBAC rules", d.Place.Dir, node.fileName(firstBundle))
}

// checkNotOutdated returns an error if a node has a revocation that the directory lacks. unknown says why no node could be asked.
func checkNotOutdated(ctx context.Context, d *Dir, nodes []Node) (unknown, err error) {
	_, own, err := d.revocations()
	if err != nil || len(nodes) == 0 {
		return nil, err
	}
	defer func(all *Cluster) { d.cluster = all }(d.cluster)
	d.cluster = &Cluster{Nodes: nodes}
	theirs, unknown := askRevocations(ctx, d, d.currentCA())
	if lacking := slices.DeleteFunc(theirs.Entries(), own.Covers); len(lacking) > 0 {
		return nil, fmt.Errorf("nothing was changed, because %s lacks the revocation of %s. The nodes already have that revocation\nuse an up-to-date copy of the pki directory, or run `leasehold config adopt` to import the nodes' revocations", d.Place.Dir, lacking[0])
	}
	return unknown, nil
}
