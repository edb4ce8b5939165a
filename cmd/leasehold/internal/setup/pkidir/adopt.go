package pkidir

import (
	"encoding/json"
	"errors"
	"fmt"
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

// exportFile is the output of config export.
type exportFile struct {
	name string
	data []byte
}

// Run merges the exports in these files. Without any, it asks the next delivery to fetch them.
func (a *Adoption) Run(paths []string) error {
	if len(paths) == 0 {
		return a.requestImport()
	}
	var files []exportFile
	for _, path := range paths {
		data, err := smallfile.ReadUpTo(path, bundle.Limit)
		if err != nil {
			return err
		}
		files = append(files, exportFile{path, data})
	}
	return a.importAll(files)
}

func (a *Adoption) requestImport() error {
	if a.cluster == nil { // only the hosts know the IDs of their nodes, so the import checks --prefer
		if _, err := a.hostsToAdopt(); err != nil {
			return err
		}
	} else if err := a.resolvePrefer(); err != nil {
		return err
	}
	a.request(pendingAdoption, a.Prefer)
	a.plan.askForDelivery()
	return nil
}

// resolvePrefer turns a host in Prefer into an ID.
func (a *Adoption) resolvePrefer() error {
	if a.Prefer == "" || a.Prefer == configDir {
		return nil
	}
	node, _, err := a.cluster.split(a.Prefer, a.Place.Dir)
	if err != nil {
		return fmt.Errorf("--prefer: %w", err)
	}
	a.Prefer = node.ID
	return nil
}

// importAll merges the edits in the exports into --dir, and writes bundles that may replace the edited files.
func (a *Adoption) importAll(files []exportFile) error {
	if a.cluster == nil {
		if err := a.rebuild(files); err != nil {
			return err
		}
	}
	if err := a.resolvePrefer(); err != nil {
		return err
	}
	a.Out.Remove(a.pendingPath(pendingAdoption)) // or a later delivery would overrule newer changes on the hosts
	a.first = a.rebuilds || !a.adopted()
	shared, err := a.sourceSettings("")
	if err != nil {
		return err
	}
	if a.first {
		a.putSettings("", shared)
	}
	for _, file := range files {
		path := file.name
		e, err := a.readExport(file.data)
		switch {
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
			"repeat `leasehold config adopt%s` with your choice, and then run `leasehold config deliver`",
			printable.Lines(strings.Join(a.conflicts, "\n  ")), configDir, a.source(), a.dirFlag())
	}
	for _, e := range a.exports {
		for _, path := range e.DropIns {
			a.note("warning: the systemd drop-in %s on %s was not imported, and remains in effect; copy it to each new host yourself", path, e.Node)
		}
	}
	if err := a.checkFormerNodes(); err != nil {
		return err
	}
	// A node that was down when the directory was rebuilt has no certificates until the rotation starts.
	nodes := slices.DeleteFunc(slices.Clone(a.cluster.Nodes), func(node Node) bool { return !a.Out.Has(a.kept(node, "peer.crt")) })
	return errors.Join(a.addSite(), a.bundles().addBundles(updateBundle, nodes...))
}

func decodeExport(data []byte) (e *export, err error) {
	e = &export{}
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
func (a *Adoption) readExport(data []byte) (*export, error) {
	e, err := decodeExport(data)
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
			for _, name := range next.Unseen(e.Installed, bundle.Changed(e.Content.Digests(), next.Files)) {
				e.base[e.Home.Item(name)] = "unknown" // either side may be newer
			}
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

// checkFormerNodes returns an error for a node that was removed before removals revoked it, or that is a member without being listed.
func (a *Adoption) checkFormerNodes() error {
	_, revoked, _ := a.revocations()      // building the bundles reports an error
	entries, _ := os.ReadDir(a.Place.Dir) // likewise
	for _, entry := range entries {
		path := filepath.Join(a.Place.Dir, entry.Name(), "peer.crt")
		data, _ := a.Out.Read(path)
		if chain := ca.CertificatesIn(data); len(chain) > 0 && !a.cluster.knows(entry.Name()) && revoked.CheckPeer(chain) == nil {
			return fmt.Errorf("nothing was changed, because node %s is not in %s, but its peer certificate is not revoked\n"+
				"  - if the node is a member, add it to that file\n  - otherwise, it could join the cluster again; run: leasehold pki revoke%s %s",
				printable.Line(entry.Name()), siteFile, a.dirFlag(), printable.ShellWord(path))
		}
	}
	return nil
}
