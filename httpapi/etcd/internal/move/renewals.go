package move

import (
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

const (
	// silentAfter is four missed renewals. The alert LeaseholdKubeAPIServerSilent has the same limit.
	silentAfter = 4 * renewal
	// maxServers bounds the kube-apiservers in the status and in the metrics.
	maxServers = 100
)

// lastRenewal is the age of a kube-apiserver's identity Lease. It rises while that server cannot write Leases, whatever the cause.
type lastRenewal struct {
	Server
	age time.Duration
}

// lastRenewals returns nothing unless this node is a ready leader, whose Leases are current.
func (v *Mover) lastRenewals() (all []lastRenewal) {
	node, state := v.Node.Summary(), v.Node.State()
	if m := state.Move(); !node.Ready || node.Leader != node.ID || m.Phase != fsm.Own && (m.Phase != fsm.Relay || m.Cursor == 0) {
		return nil
	}
	for o := range identities(state) {
		var lease coordinationv1.Lease
		if lease.Unmarshal(o.Data) != nil || lease.Labels[identityLabel] != "kube-apiserver" || lease.Spec.RenewTime == nil {
			continue
		}
		all = append(all, lastRenewal{Server{Name: o.Key.Name, Host: lease.Labels[hostLabel]}, wallclock.Now().Sub(lease.Spec.RenewTime.Time)})
		if len(all) == maxServers {
			break
		}
	}
	return all
}

// SilentServers returns a warning for each kube-apiserver that has stopped renewing its identity Lease. Only the leader has any.
func (v *Mover) SilentServers() (warnings []string) {
	for _, last := range v.lastRenewals() {
		if last.age > silentAfter {
			warnings = append(warnings, fmt.Sprintf("the kube-apiserver %.300s has not renewed its identity Lease for %s. If that kube-apiserver is running, its Lease requests are failing: "+
				"check leasehold-etcd-proxy or the Leasehold Pod on that host. If the kube-apiserver was retired, run `kubectl -n kube-system delete lease %.300q`",
				last.Server, last.age.Round(time.Second), last.Name))
		}
	}
	return warnings
}
