package move

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// The leader hands over after this many failed looks at the gate in a row: soon while calls may wait for it, and late in the phase Own,
// where a stall of etcd should not disturb Leasehold.
const blindLooks, blindLooksInOwn = 3, 10

// resignIfBlind hands the leadership to a member that can read the gate while this node cannot. Only the leader ends a pause, or sees a
// direct writer.
func (v *Mover) resignIfBlind(ctx context.Context) {
	for looks := 0; ctx.Err() == nil; controllers.Pause(ctx, tick) {
		state, patience := v.Node.State(), blindLooks
		phase := state.Move().Phase
		if phase == fsm.Own {
			patience = blindLooksInOwn
		}
		if phase == fsm.Away || phase == fsm.Own && (v.Etcd == nil || Unstarted(state)) {
			looks = 0
		} else if own, _ := v.report(ctx); own.sees(phase) {
			looks = 0
		} else if looks++; looks >= patience {
			v.resign(ctx, phase)
		}
	}
}

// sees reports whether a node could act on the gate. While the port relays, one that finds no gate may be looking at another etcd.
func (r report) sees(phase fsm.Phase) bool { return r.Problem == "" && (r.Found || phase != fsm.Relay) }

func (v *Mover) resign(ctx context.Context, phase fsm.Phase) {
	for id, theirs := range v.reports(ctx) {
		if !theirs.sees(phase) || !theirs.Ready || !theirs.Found && phase != fsm.Own {
			continue
		}
		own, _ := v.report(ctx)
		if own.sees(phase) {
			return // etcd has just returned for all
		}
		v.Logger.Warn("this node cannot read the migration's marker key in the main etcd; transferring leadership to a member that can", "to", id, "problem", own.Problem)
		handing, cancel := context.WithTimeout(ctx, logTimeout)
		_, err := v.Node.TransferLeadership(handing, id)
		if cancel(); err == nil {
			return
		}
	}
}
