package pkidir

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// Adoption is a three-way merge, item by item, of the hosts' edits and the source.
type Adoption struct {
	Dir
	Prefer string // ID of the node whose version wins a conflict, or configDir

	first     bool // the source had no settings before
	rebuilds  bool // the source was lost, so the last bundles are no base for the merge
	exports   []*export
	conflicts []string
}

func (e *export) edited(item string) bool { return e.host[item] != e.base[item] }

func (a *Adoption) merge() error {
	var items []string
	for _, e := range a.exports {
		if err := a.adoptMembership(e); err != nil {
			return err
		}
		for _, item := range bundle.Changed(e.host, e.source) {
			if !e.edited(item) {
				if e.Installed == nil && !a.first && a.isAccess(item) { // a host that missed the first adoption may lack it on purpose
					items = append(items, item)
				}
				continue
			}
			if done, err := a.adoptOwn(e, item); err != nil {
				return fmt.Errorf("%s of %s: %w", item, e.Node, err)
			} else if !done {
				items = append(items, item)
			}
		}
	}
	slices.Sort(items)
	for _, item := range slices.Compact(items) {
		if err := a.adoptItem(item); err != nil {
			return fmt.Errorf("%s: %w", item, err)
		}
	}
	return nil
}

// adoptMembership records what bundles need to derive the host's list of members.
func (a *Adoption) adoptMembership(e *export) error {
	if e.settings.Value("join") != "" && e.edited(bundle.KeyPrefix+"join") {
		e.node.Joined = true
	}
	if !e.edited(bundle.KeyPrefix+"peer-advertise") && !e.edited(bundle.KeyPrefix+"initial-cluster") {
		return nil
	}
	if e.settings.PeerAddress() == "none" { // behind NAT, each node has its own list
		for _, key := range []string{"peer-advertise", "initial-cluster", "join"} {
			if err := a.store(e.Node, bundle.KeyPrefix+key, e); err != nil {
				return err
			}
		}
		return nil
	}
	if at, err := parseAddress(e.settings.PeerAddress(), 0); err == nil && at != e.node.peer() {
		e.node.Peer = &at
		a.note("adopted the peer address %s of node %s", at, e.Node)
	}
	if founders := e.settings.Pairs("initial-cluster"); len(founders) > 0 {
		for k := range a.cluster.Nodes {
			a.cluster.Nodes[k].Joined = a.cluster.Nodes[k].Joined || founders[a.cluster.Nodes[k].ID] == ""
		}
	}
	return nil
}

// adoptOwn handles the items that do not come from configDir. It returns false for the others.
func (a *Adoption) adoptOwn(e *export, item string) (done bool, err error) {
	key, isKey := strings.CutPrefix(item, bundle.KeyPrefix)
	data, exists := e.items[item]
	switch pair := e.Home.PairOf(e.Home.Name(item)); {
	case isKey && bundle.IsMembership(key), item == path.Base(bundle.EtcdProxyEnv) && e.source[item] == "":
	case isKey && key == "revocation-file" && exists:
		return true, fmt.Errorf("cannot import a revocation-file setting that has a custom path: on the host, move the revocation list to %s, and set revocation-file to that path", e.Home.Resolve(bundle.RevokedFile))
	case item == bundle.RevokedFile && exists:
		list, err := revocation.Parse(data)
		if err != nil {
			return true, err
		}
		return true, a.addRevocations(list.Entries(), "from "+e.Node)
	case pair != "" && e.source[item] != "":
		base := strings.TrimSuffix(item, path.Ext(item))
		kept, err := a.Out.Read(a.kept(*e.node, base+".crt"))
		if err == nil && !bundle.Renews(kept, e.Content[pair]) {
			a.Out.Put(a.kept(*e.node, base+".key"), e.items[base+".key"], 0o600)
			a.Out.Put(a.kept(*e.node, base+".crt"), e.Content[pair], 0o644)
			a.note("adopted %s.crt and its key from node %s", base, e.Node)
		}
		return true, err
	case !exists && (isCAFile(item) || item == "server-ca.crt" || item == "etcd/ca.crt"): // the settings do not use it
	case exists && e.source[item] != "" && (item == "etcd/ca.crt" || item == "server-ca.crt" || item == "../"+bundle.ProxyCA):
		name := strings.Replace(item, "../"+bundle.ProxyCA, "server-ca.crt", 1)
		a.Out.Put(a.kept(*e.node, name), data, 0o644)
		a.note("adopted %s from node %s as %s", strings.TrimPrefix(item, "../"), e.Node, a.kept(*e.node, name))
	case isKey && (key == "id" || key == "revocation-file"), item == bundle.RevokedFile, item == proxyKubeconfig, strings.HasPrefix(item, "../"):
		a.note("%s is a generated file, so `leasehold config deliver` will replace it on node %s, which keeps a copy", strings.TrimPrefix(item, "../"), e.Node)
	default:
		return false, nil
	}
	return true, nil
}

func (a *Adoption) adoptItem(item string) error {
	access := a.isAccess(item)
	// Without a manifest, a missing file may have been deleted on purpose, so that host has a say too.
	voters := slices.DeleteFunc(slices.Clone(a.exports), func(e *export) bool { return !e.edited(item) && e.Installed != nil })
	conflict := slices.ContainsFunc(voters, func(e *export) bool {
		bothChanged := e.edited(item) && e.source[item] != e.base[item] && e.source[item] != e.host[item]
		return bothChanged || access && (e.host[item] != voters[0].host[item] || e.Installed == nil && !a.first)
	})
	preferred := slices.IndexFunc(a.exports, func(e *export) bool { return e.Node == a.Prefer })
	switch {
	case conflict && a.Prefer == configDir:
		a.note("conflict in %s: kept the version in %s", item, a.source())
		return nil
	case conflict && preferred < 0:
		a.conflicts = append(a.conflicts, a.describe(item))
		return nil
	case conflict && access:
		return a.store("", item, a.exports[preferred])
	case access:
		return a.store("", item, voters[0])
	}
	shared := a.majority(item, voters)
	if shared != nil {
		if err := a.store("", item, shared); err != nil {
			return err
		}
	}
	for _, e := range a.exports {
		if shared == nil && e.edited(item) || shared != nil && e.host[item] != shared.host[item] {
			if err := a.store(e.Node, item, e); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *Adoption) isAccess(item string) bool {
	if key, isKey := strings.CutPrefix(item, bundle.KeyPrefix); isKey {
		return a.isAccessKey(key)
	}
	for _, e := range a.exports {
		for key, file := range e.settings.Paths() {
			if a.isAccessKey(key) && (item == file || path.Dir(item) == file) {
				return true
			}
		}
	}
	return false
}

// isAccessKey reports whether a setting and its files must be adopted for all nodes, or not at all.
func (a *Adoption) isAccessKey(key string) bool {
	allHave := func(key string) bool {
		return !slices.ContainsFunc(a.exports, func(e *export) bool { return e.settings.Value(key) == "" })
	}
	switch class := settings.Of(key); {
	case !class.Access(), key == "revocation-file": // adoptOwn merges the lists
		return false
	case class.Presence():
		return !allHave(key)
	}
	return !strings.HasPrefix(key, "etcd-") || allHave("etcd-listen") // a node without that port rejects its settings
}

// majority returns an export whose edit most hosts share, nil if there is none or the item belongs to one host.
func (a *Adoption) majority(item string, voters []*export) *export {
	key, hosts := strings.TrimPrefix(item, bundle.KeyPrefix), len(a.cluster.Nodes)
	if a.first {
		hosts = len(a.exports) // the others may be lost
	}
	for _, e := range voters {
		same := slices.DeleteFunc(slices.Clone(a.exports), func(other *export) bool { return other.host[item] != e.host[item] })
		own := settings.Of(key).Local() || len(same) == 1 && settings.Of(key).Listener()
		own = own || key == "data-dir" && len(same) < len(a.cluster.Nodes) // another node would start without its data
		if e.edited(item) && 2*len(same) > hosts && !own {
			return e
		}
	}
	return nil
}

// describe says which hosts have which version of an item.
func (a *Adoption) describe(item string) string {
	versions, places := []string{""}, [][]string{nil}
	add := func(digest, place string) {
		if !slices.Contains(versions, digest) {
			versions, places = append(versions, digest), append(places, nil)
		}
		k := slices.Index(versions, digest)
		places[k] = append(places[k], place)
	}
	for _, e := range a.exports {
		add(e.host[item], e.Node)
	}
	if source := a.exports[0].source[item]; !a.first || source != "" {
		add(source, a.source())
	}
	var parts []string
	for k := 1; k < len(places); k++ {
		parts = append(parts, fmt.Sprintf("version %d in %s", k, strings.Join(places[k], ", ")))
	}
	if places[0] != nil {
		parts = append(parts, "missing in "+strings.Join(places[0], ", "))
	}
	return item + ": " + strings.Join(parts, "; ")
}

// store puts a host's version of an item into the source of one node, or with "" of all nodes.
func (a *Adoption) store(id, item string, e *export) error {
	data, exists := e.items[item]
	what, whom := item, "all nodes"
	if !exists {
		what = "the removal of " + item
	}
	if id != "" {
		whom = id + " only"
	}
	a.note("adopted %s for %s", what, whom)
	var overridden []string // nodes whose own version would hide the shared one
	for _, other := range a.exports {
		if id == "" && (other.edited(item) || a.isAccess(item)) {
			overridden = append(overridden, other.Node)
		}
	}
	if key, isKey := strings.CutPrefix(item, bundle.KeyPrefix); isKey {
		return a.storeKey(id, key, e, overridden)
	}
	for _, other := range overridden {
		a.Out.Remove(a.source(other, item))
	}
	switch {
	case isCAFile(item):
		own, err := a.Out.Read(a.kept(*e.node, item))
		if err != nil {
			return err
		}
		if ca.WithoutCAs(own, data) != nil {
			return fmt.Errorf("node %s does not trust a CA that is in %s (the local copy of the node's CA file)\nif you removed the CA from the host on purpose, also remove it from each node's CA file under %s", e.Node, a.kept(*e.node, item), a.Place.Dir)
		}
		data = ca.WithoutCAs(ca.WithoutCAs(data, own), a.removedCAs())
		exists = data != nil
	case path.Ext(item) == ".env" && exists:
		usual := a.cluster.listenFlag(path.Join(bundle.ProxyDir, item)) + " "
		data = bundle.EditProxyFlags(data, func(flags string) string { return strings.TrimPrefix(flags+" ", usual) })
	}
	if exists {
		a.Out.Put(a.source(id, item), data, 0o600)
	} else {
		a.Out.Remove(a.source(id, item))
	}
	return nil
}

func (a *Adoption) storeKey(id, key string, e *export, overridden []string) error {
	for _, layer := range append(overridden, id) {
		settings, err := a.sourceSettings(layer)
		switch {
		case err != nil:
			return err
		case layer == id:
			settings.Copy(e.settings, key)
		case !settings.Has(key):
			continue
		default:
			settings.Delete(key)
		}
		a.putSettings(layer, settings)
	}
	return nil
}
