package cluster

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/placement"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// addresses finds the members' peer ports (see of). The node at the other end proves its ID, so a wrong address costs an attempt.
type addresses struct {
	given     map[string]string    // Config.Initial; never changes
	placement placement.Record     // set by settle, before the node starts
	node      atomic.Pointer[Node] // nil until there is one

	mu    sync.Mutex                   // guards what follows
	shown map[string]string            // what each member has sent for itself in this run
	kept  map[string]string            // what is stored under raftstore.KeyAddresses
	heard map[string]map[string]string // what each other member has sent last
}

func newAddresses(given map[string]string) *addresses {
	return &addresses{given: given, shown: make(map[string]string), heard: make(map[string]map[string]string)}
}

// show records the address that an authenticated member sends for itself.
func (a *addresses) show(id, address string) {
	if address == "" {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.shown[id] = address
}

// hear records the addresses that a member sends for all members.
func (a *addresses) hear(from string, all map[string]string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.heard[from] = all
}

// of returns the addresses at which a member may be, the likeliest first.
func (a *addresses) of(id string) []string {
	recorded := ""
	if n := a.node.Load(); n != nil {
		if id == n.config.ID && n.config.Advertise != "" {
			return []string{n.config.Advertise}
		}
		if member, _ := n.machine.Member(id); a.placement.State() == placement.Settled {
			recorded = member.Address
		}
		if at := a.given[id]; at != "" && n.config.Advertise == "" {
			return []string{at}
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	given := a.given[id]
	if given == a.placement.Ignored[id] {
		given = ""
	}
	// The stored address comes before flags and snapshots, which may be older. So only the member itself replaces it.
	candidates := []string{a.shown[id], a.kept[id], given, recorded}
	for _, from := range slices.Sorted(maps.Keys(a.heard)) {
		candidates = append(candidates, a.heard[from][id])
	}
	return nonEmpty(candidates...)
}

// nonEmpty returns the candidates without empty and repeated ones.
func nonEmpty(candidates ...string) (all []string) {
	for _, address := range candidates {
		if address != "" && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// first returns the likeliest address of a member, "" if none is known.
func (a *addresses) first(id string) string {
	if all := a.of(id); len(all) > 0 {
		return all[0]
	}
	return ""
}

// shownBy returns the address that a member has sent for itself in this run, "" if none.
func (a *addresses) shownBy(id string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.shown[id]
}

// forget drops the address that a removed member has sent for itself.
func (a *addresses) forget(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.shown, id)
	delete(a.heard, id)
}

// known returns the likeliest address of each member that this node knows of, "" where it knows none.
func (a *addresses) known() map[string]string {
	ids := make(map[string]bool)
	n := a.node.Load()
	if n != nil {
		for id := range n.machine.Members() {
			ids[id] = true
		}
		for _, server := range n.servers() {
			ids[string(server.ID)] = true
		}
	}
	if len(ids) == 0 || n.admission.Load() != 0 { // nothing has been applied yet, or only an early part of the log
		a.mu.Lock()
		for _, source := range []map[string]string{a.kept, a.given} {
			for id := range source {
				ids[id] = true
			}
		}
		a.mu.Unlock()
	}
	all := make(map[string]string)
	for id := range ids {
		all[id] = a.first(id)
	}
	return all
}

// load reads the addresses that an earlier run stored.
func (a *addresses) load(stable raft.StableStore) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return loadJSON(stable, raftstore.KeyAddresses, &a.kept)
}

// keep stores all, unless it is stored already.
func (a *addresses) keep(stable raft.StableStore, all map[string]string) error {
	a.mu.Lock()
	same := maps.Equal(a.kept, all)
	a.mu.Unlock()
	if same {
		return nil
	}
	if err := stable.Set([]byte(raftstore.KeyAddresses), encodeJSON(all)); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.kept = all
	return nil
}

// member reports whether a node belongs to the cluster, as far as this node knows. Once the machine knows the members,
// they and the nodes in Raft's configuration belong to it. Before that, the nodes in given and kept do too.
func (a *addresses) member(id string) bool {
	n := a.node.Load()
	if n != nil {
		if _, known := n.machine.Member(id); known || n.configured(id) {
			return true
		}
		if n.formed() {
			return false
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	_, given := a.given[id]
	_, kept := a.kept[id]
	return given || kept
}
