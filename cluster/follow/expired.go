package follow

// AbortExpired aborts the readers that are still sending a state or changes which the history has forgotten, and returns how many. They
// alone keep those objects in memory, and would expire next.
func (f *Follower) AbortExpired() (aborted int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	oldest := f.node.History().Oldest()
	for _, g := range f.groups {
		for _, r := range g.members {
			if holds := r.holds.Load(); holds != 0 && holds < oldest {
				r.abort()
				aborted++
			}
		}
	}
	return aborted
}
