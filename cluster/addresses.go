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

// addresses resolves member IDs to peer addresses. TLS authenticates each peer's ID, so a wrong address only causes a failed dial.
type addresses struct {
	initial   map[string]string    // Config.Initial; never changes
	placement placement.Record     // whether the data directory was moved or copied to this address; set by detectRelocation at startup
	node      atomic.Pointer[Node] // nil until the Node has been created

	mu         sync.Mutex        // guards what follows
	advertised map[string]string // member ID -> the address that this member has advertised for itself since the local process started
	stored     map[string]string // member ID -> last known address; persisted under raftstore.KeyAddresses
	// reported[a][b] is the address of member b, as member a has last reported it.
	reported map[string]map[string]string
}

func newAddresses(initial map[string]string) *addresses {
	return &addresses{initial: initial, advertised: make(map[string]string), reported: make(map[string]map[string]string)}
}

func (a *addresses) setAdvertised(id, address string) {
	if address == "" {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advertised[id] = address
}

// setReported records the peer addresses of all members, as one member has reported them. The parameter from is that member's ID.
func (a *addresses) setReported(from string, all map[string]string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reported[from] = all
}

// resolve returns the addresses at which a member may be reachable, the most likely first.
func (a *addresses) resolve(id string) []string {
	fromStateMachine := ""
	if n := a.node.Load(); n != nil {
		if id == n.config.ID && n.config.Advertise != "" {
			return []string{n.config.Advertise}
		}
		if member, _ := n.machine.Member(id); a.placement.State() == placement.Settled {
			fromStateMachine = member.Address
		}
		if address := a.initial[id]; address != "" && n.config.Advertise == "" {
			return []string{address}
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	initial := a.initial[id]
	if initial == a.placement.Ignored[id] {
		initial = ""
	}
	// The stored address ranks above those from Config.Initial and the state machine, because those two may be out of date.
	candidates := []string{a.advertised[id], a.stored[id], initial, fromStateMachine}
	for _, from := range slices.Sorted(maps.Keys(a.reported)) {
		candidates = append(candidates, a.reported[from][id])
	}
	return distinct(candidates...)
}

// distinct returns the candidates in order, without empty strings and duplicates.
func distinct(candidates ...string) (all []string) {
	for _, address := range candidates {
		if address != "" && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// mostLikely returns the address at which a member is most likely to be reachable, or "".
func (a *addresses) mostLikely(id string) string {
	if all := a.resolve(id); len(all) > 0 {
		return all[0]
	}
	return ""
}

// advertisedBy returns the address that a member has advertised since this process started, or "".
func (a *addresses) advertisedBy(id string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.advertised[id]
}

// forget drops the addresses that a removed member has advertised or reported.
func (a *addresses) forget(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.advertised, id)
	delete(a.reported, id)
}

// known returns the most likely address of each known member, by ID. The value is "" for a member without a known address.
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
	if len(ids) == 0 || n.joinIndex.Load() != 0 { // the member list is empty, or may be outdated after a join, so add the stored and initial members
		a.mu.Lock()
		for _, source := range []map[string]string{a.stored, a.initial} {
			for id := range source {
				ids[id] = true
			}
		}
		a.mu.Unlock()
	}
	all := make(map[string]string)
	for id := range ids {
		all[id] = a.mostLikely(id)
	}
	return all
}

func (a *addresses) load(stable raft.StableStore) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return loadJSON(stable, raftstore.KeyAddresses, &a.stored)
}

func (a *addresses) store(stable raft.StableStore, all map[string]string) error {
	a.mu.Lock()
	same := maps.Equal(a.stored, all)
	a.mu.Unlock()
	if same {
		return nil
	}
	if err := stable.Set([]byte(raftstore.KeyAddresses), encodeJSON(all)); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stored = all
	return nil
}

// isMember reports whether node id is listed in the state machine or in Raft's configuration. Until the state machine lists the local node,
// it also accepts the IDs in Config.Initial and those with a persisted address.
func (a *addresses) isMember(id string) bool {
	n := a.node.Load()
	if n != nil {
		if _, known := n.machine.Member(id); known || n.inConfiguration(id) {
			return true
		}
		if n.isRecordedMember() {
			return false
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	_, initial := a.initial[id]
	_, stored := a.stored[id]
	return initial || stored
}
