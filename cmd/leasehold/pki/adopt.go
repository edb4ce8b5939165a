package pki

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

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
)

// export is the configuration of one host, as items; see bundle.Home.Items.
type export struct {
	bundle.Host
	node     *siteNode
	settings *bundle.Settings // with relative paths
	items    bundle.Files
	// The digests of the items on the host, in the last bundle that it got, and in the bundle that it would get now.
	host, base, source bundle.Digests
}

// adopt merges the edits in the exports into --dir, and writes bundles that may replace the edited files.
func (i *installation) adopt(paths []string) error {
	a := adoption{installation: i, first: !i.adopted()}
	shared, err := i.sourceSettings("")
	if err != nil {
		return err
	}
	if a.first {
		i.putSettings("", shared)
	}
	for _, path := range paths {
		e, err := i.readExport(path)
		switch {
		case errors.Is(err, fs.ErrNotExist) && strings.Contains(path, "*"):
			return errors.New("no host has exported its settings; each host needs this version of leasehold")
		case err != nil:
			return fmt.Errorf("%s: %w", path, err)
		case e == nil || e.node.Adopted == e.State():
			continue
		case slices.ContainsFunc(a.exports, func(other *export) bool { return other.node == e.node }):
			return fmt.Errorf("%s: a second export of node %s", path, e.Node)
		}
		a.exports = append(a.exports, e)
	}
	if a.first && len(a.exports) == 0 {
		return errors.New("none of the exports is from a current node")
	}
	for _, e := range a.exports {
		if err := i.compare(e); err != nil {
			return err
		}
	}
	if err := a.merge(); err != nil {
		return err
	}
	if len(a.conflicts) > 0 {
		return fmt.Errorf("nothing was changed, because of conflicts:\n  %s\nto choose the versions of one node, or with --prefer %s those in %s, "+
			"run this and then repeat the steps:\n  leasehold config adopt%s --prefer ID ./*%s",
			printable.Lines(strings.Join(a.conflicts, "\n  ")), configDir, i.source(), i.dirFlag(), hostExport)
	}
	for _, e := range a.exports {
		e.node.Adopted = e.State()
		for _, path := range e.DropIns {
			i.note("warning: %s stays on %s, but bundles do not carry it; copy it to each new host", path, e.Node)
		}
	}
	i.noteFormerNodes()
	return errors.Join(i.addSite(), i.addBundles(updateBundle, i.site.Nodes...))
}

// readExport returns nil for the export of a retired node, whose host may await its replacement.
func (i *installation) readExport(path string) (*export, error) {
	data, err := smallfile.ReadUpTo(path, bundle.Limit)
	if err != nil {
		return nil, err
	}
	e := &export{}
	if err := json.Unmarshal(data, &e.Host); err != nil || e.Node == "" {
		return nil, errors.New("not the complete output of leasehold config export")
	}
	if e.node = i.site.node(e.Node); e.node == nil {
		if _, _, err := i.site.split(e.Node, i.place.dir); !i.site.knows(e.Node) {
			return nil, err
		}
		return nil, nil
	}
	for name := range e.Content {
		if e.Home != i.site.home(*e.node) || !e.Home.Owns(name) {
			return nil, fmt.Errorf("%q is not a file of node %s", name, e.Node)
		}
	}
	peerCA, err := i.out.read(i.kept(*e.node, "peer-ca.crt"))
	if err != nil {
		return nil, err
	}
	if peer, ok := e.Content[e.Home.Name("peer.crt")]; ok && !bundle.Trusts(peerCA, peer) {
		return nil, fmt.Errorf("%s did not sign this node's peer certificate, so it may belong to another cluster", i.kept(*e.node, "peer-ca.crt"))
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

// compare sets the digests of an export. A host without a manifest started from the defaults.
func (i *installation) compare(e *export) error {
	next, err := i.build(*e.node)
	if err != nil {
		return err
	}
	e.host, e.source = e.items.Digests(), next.Items
	if e.Installed != nil {
		e.base = e.Installed.Items
		if built, err := i.builds(e.Node); err != nil || e.Installed.Precedes(built) {
			delete(e.base, bundle.RevokedFile) // only config install --force undoes a revocation
			return err
		}
		return i.compareWithoutBase(e)
	}
	if env := string(e.Content[bundle.ProxyEnv]); strings.Contains(env, "--backends") && !strings.Contains(env, i.site.backends()+`"`) {
		i.note("note: from now on, the hosts' proxies get their backends from %s: %s", siteFile, i.site.backends())
	}
	defaults, err := i.defaults(*e.node)
	if err != nil {
		return err
	}
	items, err := e.Home.Items(defaults)
	e.base = items.Digests()
	return err
}

// compareWithoutBase is for a host whose bundle came from another copy of --dir. Either side may be newer, so every difference is a conflict.
func (i *installation) compareWithoutBase(e *export) error {
	for id, at := range e.settings.Pairs("initial-cluster") {
		if !i.site.knows(id) {
			return fmt.Errorf("%s knows the node %q at %q, which %s lacks; add it there with \"joined: true\", mark any removed node with \"retired: true\", "+
				"run leasehold pki node for the new one, and then run leasehold config adopt again", e.Node, id, at, siteFile)
		}
	}
	e.base = maps.Clone(e.host)
	next, err := i.build(*e.node)
	if err != nil {
		return err
	}
	var added []byte // by a rotation that the host may not have yet
	for _, name := range []string{"new-ca.crt", "new-peer-ca.crt"} {
		data, _ := i.out.read(filepath.Join(i.place.dir, rotationDir, name)) // it exists only during a rotation
		added = withCAs(added, data)
	}
	for _, item := range bundle.Changed(e.host, e.source) {
		if before := withoutCAs(next.Content[e.Home.Name(item)], added); before == nil || !slices.Equal(before, e.items[item]) {
			e.base[item] = "unknown"
		}
	}
	return nil
}

// noteFormerNodes warns of certificates whose nodes were removed before removals revoked them.
func (i *installation) noteFormerNodes() {
	_, revoked, _ := i.revocations()      // building the bundles reports an error
	entries, _ := os.ReadDir(i.place.dir) // likewise
	for _, entry := range entries {
		path := filepath.Join(i.place.dir, entry.Name(), "peer.crt")
		data, _ := i.out.read(path)
		if chain := certificatesIn(data); len(chain) > 0 && !i.site.knows(entry.Name()) && revoked.CheckPeer(chain) == nil {
			i.note("warning: %s is not in %s, but can still join; if it is no longer a member, run: leasehold pki revoke%s %s",
				entry.Name(), siteFile, i.dirFlag(), printable.ShellWord(path))
		}
	}
}
