package changefeed

// AbortExpired aborts the readers that are still sending a state or changes which the history has forgotten, and returns how many. They
// alone keep those objects in memory, and would expire next.
func (d *Dispatcher) AbortExpired() (aborted int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	oldest := d.node.History().Oldest()
	for _, g := range d.groups {
		for _, r := range g.members {
			if holds := r.holds.Load(); holds != 0 && holds < oldest {
				r.abort()
				aborted++
			}
		}
	}
	return aborted
}
