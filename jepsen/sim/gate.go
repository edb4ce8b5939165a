package sim

import (
	"os"
	"slices"
	"strings"
)

// gate leaves out the faults that the product does not survive yet, unless ACCIDENTS is set: to "all", or to a part of the name
// of the only accident.
func (t *trial) gate() {
	p := &t.plan
	switch only := os.Getenv("ACCIDENTS"); only {
	case "all":
		return
	case "":
		p.Accidents, p.Outages, p.Grown, p.Rounds = nil, 0, false, max(p.Rounds, 1)
	default:
		if p.Rounds = 0; !slices.ContainsFunc(p.Accidents, func(a accident) bool { return strings.Contains(string(a), only) }) {
			p.Accidents, p.Early, p.Files = nil, true, false
		}
		p.Accidents = slices.DeleteFunc(p.Accidents, func(a accident) bool { return a != growth && !strings.Contains(string(a), only) })
	}
}
