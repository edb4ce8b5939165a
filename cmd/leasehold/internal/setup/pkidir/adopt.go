package pkidir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// export is the configuration of one host, as items; see bundle.Home.Items.
type export struct {
	bundle.Host
	node     *Node
	settings *bundle.Settings // with relative paths
	items    bundle.Files
	// The digests of the items on the host, in the last bundle that it got, and in the bundle that it would get now.
	host, base, source bundle.Digests
}

// Run merges the exports. Without any, it adds the steps that fetch them.
func (a *Adoption) Run(exports []string) error {
	if a.cluster == nil {
		if err := a.rebuild(exports); err != nil {
			return err
		}
	}
	if a.Prefer != "" && a.Prefer != configDir {
		node, _, err := a.cluster.split(a.Prefer, a.Place.Dir)
		if a.Prefer = node.ID; err != nil {
			return fmt.Errorf("--prefer: %w", err)
		}
	}
	if len(exports) > 0 {
		return a.adopt(exports)
	}
	a.plan.addAdoptionSteps(a.cluster.Nodes, a.Prefer)
	a.plan.addDeliverySteps(updateBundle)
	return nil
}

// adopt merges the edits in the exports into --dir, and writes bundles that may replace the edited files.
func (a *Adoption) adopt(paths []string) error {
	a.first = a.rebuilds || !a.adopted()
	shared, err := a.sourceSettings("")
	if err != nil {
		return err
	}
	if a.first {
		a.putSettings("", shared)
	}
	for _, path := range paths {
		e, err := a.readExport(path)
		switch {
		case errors.Is(err, fs.ErrNotExist) && strings.Contains(path, "*"):
			return errors.New("no host has exported its settings; check that each host is reachable and has the same version of leasehold as this machine")
		case err != nil:
			return fmt.Errorf("%s: %w", path, err)
		case e == nil:
			continue
		case slices.ContainsFunc(a.exports, func(other *export) bool { return other.node == e.node }):
			return fmt.Errorf("%s: duplicate export for node %s", path, e.Node)
		case e.node.Adopted == e.State():
			continue
		}
		if e.node.Adopted = e.State(); a.rebuilds {
			e.Installed = nil
		}
		a.exports = append(a.exports, e)
	}
	if a.first && len(a.exports) == 0 {
		return errors.New("none of the exported files is from a current node of this cluster")
	}
	for _, e := range a.exports {
		if err := a.compare(e); err != nil {
			return err
		}
	}
	if err := a.merge(); err != nil {
		return err
	}
	if len(a.conflicts) > 0 {
		return fmt.Errorf("nothing was changed, because of conflicts:\n  %s\nuse --prefer ID to keep the version on node ID, or --prefer %s to keep the version in %s\n"+
			"run the following command with your choice, and then run `leasehold config deliver`:\n  leasehold config adopt%s --prefer ID ./*%s",
			printable.Lines(strings.Join(a.conflicts, "\n  ")), configDir, a.source(), a.dirFlag(), hostExport)
	}
	for _, e := range a.exports {
		for _, path := range e.DropIns {
			a.note("warning: the systemd drop-in %s on %s was not imported, and remains in effect; copy it to each new host yourself", path, e.Node)
		}
	}
	a.noteFormerNodes()
	// A node that was down when the directory was rebuilt has no certificates until the rotation starts.
	nodes := slices.DeleteFunc(slices.Clone(a.cluster.Nodes), func(node Node) bool { return !a.Out.Has(a.kept(node, "peer.crt")) })
	return errors.Join(a.addSite(), a.bundles().addBundles(updateBundle, nodes...))
}

func decodeExport(path string) (*export, error) {
	data, err := smallfile.ReadUpTo(path, bundle.Limit)
	if err != nil {
		return nil, err
	}
	e := &export{}
	if err := json.Unmarshal(data, &e.Host); err != nil || e.Node == "" {
		return nil, errors.New("invalid export: expected the complete output of `leasehold config export`")
	}
	if e.items, err = e.Home.Items(e.Content); err != nil {
		return nil, err
	}
	if e.settings, err = e.Home.Settings(e.Content); err != nil {
		return nil, err
	}
	e.settings.MapPaths(e.Home.Relative)
	return e, nil
}

// readExport returns nil for the export of a retired node, whose host may await its replacement.
func (a *Adoption) readExport(path string) (*export, error) {
	e, err := decodeExport(path)
	if err != nil {
		return nil, err
	}
	if e.node = a.cluster.node(e.Node); e.node == nil {
		if _, _, err := a.cluster.split(e.Node, a.Place.Dir); !a.cluster.knows(e.Node) {
			return nil, err
		}
		return nil, nil
	}
	for name := range e.Content {
		if e.Home != a.cluster.home(*e.node) || !e.Home.Owns(name) {
			return nil, fmt.Errorf("invalid export: the file %q does not belong to node %s", name, e.Node)
		}
	}
	peerCA, err := a.Out.Read(a.kept(*e.node, "peer-ca.crt"))
	if err != nil {
		return nil, err
	}
	if peer, ok := e.Content[e.Home.Name("peer.crt")]; ok && !bundle.Trusts(peerCA, peer) {
		return nil, fmt.Errorf("%s did not sign this node's peer certificate, so the node may belong to another cluster", a.kept(*e.node, "peer-ca.crt"))
	}
	return e, nil
}

// compare sets the digests of an export. A host without a manifest started from the defaults.
func (a *Adoption) compare(e *export) error {
	next, err := a.bundles().build(*e.node)
	if err != nil {
		return err
	}
	e.host, e.source = e.items.Digests(), next.Items
	for _, name := range next.MissingPairs() {
		delete(e.host, strings.TrimPrefix(name, string(e.Home)+"/"))
	}
	if e.Installed != nil {
		e.base = e.Installed.Items
		if next.History, err = a.bundles().builds(e.Node); err != nil || next.Follows(e.Installed) {
			delete(e.base, bundle.RevokedFile) // only --unrevoke undoes a revocation
			return err
		}
		return a.compareWithoutBase(e)
	}
	if env := string(e.Content[bundle.ProxyEnv]); strings.Contains(env, "--backends") && !strings.Contains(env, a.cluster.backends()+`"`) {
		a.note("note: from now on, the hosts' proxies get their backends from %s: %s", siteFile, a.cluster.backends())
	}
	defaults, err := a.bundles().defaults(*e.node)
	if err != nil {
		return err
	}
	items, err := e.Home.Items(defaults)
	e.base = items.Digests()
	return err
}

// compareWithoutBase is for a host whose bundle came from another copy of --dir. Either side may be newer, so every difference is a conflict.
func (a *Adoption) compareWithoutBase(e *export) error {
	for id, at := range e.settings.Pairs("initial-cluster") {
		if !a.cluster.knows(id) {
			return fmt.Errorf("according to the settings on %s, the cluster has a node %q at %q, but that node is missing from %s. To fix this:\n  1. add the missing node to that file with \"joined: true\"\n"+
				"  2. mark any removed node there with \"retired: true\"\n  3. run `leasehold pki node` for the added node\n  4. run `leasehold config adopt` again", e.Node, id, at, siteFile)
		}
	}
	e.base = maps.Clone(e.host)
	next, err := a.bundles().build(*e.node)
	if err != nil {
		return err
	}
	var added []byte // by a rotation that the host may not have yet
	for _, name := range []string{"new-ca.crt", "new-peer-ca.crt"} {
		data, _ := a.Out.Read(filepath.Join(a.Place.Dir, rotationDir, name)) // it exists only during a rotation
		added = ca.WithCAs(added, data)
	}
	for _, item := range bundle.Changed(e.host, e.source) {
		if before := ca.WithoutCAs(next.Content[e.Home.Name(item)], added); before == nil || !slices.Equal(before, e.items[item]) {
			e.base[item] = "unknown"
		}
	}
	return nil
}

// noteFormerNodes warns of certificates whose nodes were removed before removals revoked them.
func (a *Adoption) noteFormerNodes() {
	_, revoked, _ := a.revocations()      // building the bundles reports an error
	entries, _ := os.ReadDir(a.Place.Dir) // likewise
	for _, entry := range entries {
		path := filepath.Join(a.Place.Dir, entry.Name(), "peer.crt")
		data, _ := a.Out.Read(path)
		if chain := ca.CertificatesIn(data); len(chain) > 0 && !a.cluster.knows(entry.Name()) && revoked.CheckPeer(chain) == nil {
			a.note("warning: node %s is not in %s, but its peer certificate is not revoked, so the node can still join the cluster\nif the node is no longer a member, run: leasehold pki revoke%s %s",
				entry.Name(), siteFile, a.dirFlag(), printable.ShellWord(path))
		}
	}
}
