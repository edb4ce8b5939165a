package move

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// Settle is how long the watch caches should stay off after the way back: twice client-go's longest back-off, so that every informer
// has been told to list anew.
const Settle = 2 * time.Minute

// Status describes a move.
type Status struct {
	Phase      string `json:"phase"`
	Epoch      uint64 `json:"epoch"`
	Store      string `json:"store"` // that holds the Leases, in words
	Leases     int    `json:"leases"`
	Candidates bool   `json:"leaseCandidates"`
	// Gate is the value in the main etcd if it fits the phase.
	Gate   string `json:"gate,omitempty"`
	Sealed bool   `json:"sealed"`

	// Copied is set in the phase Relay while the leader follows a complete copy, LagSeconds behind etcd.
	Copied     bool     `json:"copied"`
	LagSeconds float64  `json:"lagSeconds,omitempty"`
	Servers    []Server `json:"kubeAPIServers,omitempty"`
	Members    []Member `json:"members"`

	Alarms   []string `json:"alarms,omitempty"`
	Progress string   `json:"progress,omitempty"`
	Problem  string   `json:"problem,omitempty"` // the leader's last error, which it retries
	// ReturnedSeconds is the time since etcd took the Leases back, 0 if they never left.
	ReturnedSeconds float64 `json:"returnedSeconds,omitempty"`
	Next            string  `json:"next"`

	// Waiting says what a command waits for. It is done once the answer to its repetition has none.
	Waiting string `json:"waiting,omitempty"`
	// PauseSeconds is how long calls waited at the cut or on the way back, if one node saw all of it.
	PauseSeconds float64 `json:"pauseSeconds,omitempty"`
}

// Server is a kube-apiserver, known by its identity Lease.
type Server struct {
	Name   string `json:"name"`
	Host   string `json:"host,omitempty"`
	Writes string `json:"writes"` // relayed, direct or unseen
}

// The values of Server.Writes.
const (
	relayed = "relayed"
	direct  = "direct"
	unseen  = "unseen"
)

func (s Server) String() string {
	if s.Host == "" {
		return fmt.Sprintf("%q", s.Name)
	}
	return fmt.Sprintf("on %q", s.Host)
}

// Member is a node of Leasehold.
type Member struct {
	ID          string `json:"id"`
	Problem     string `json:"problem,omitempty"` // why it cannot relay
	WatchCaches int    `json:"watchCaches"`
}

// Alarms returns the alarms that are on. Only the leader has any.
func (v *Mover) Alarms() []string {
	if seen := v.seen.observations(); seen != nil {
		return slices.Sorted(maps.Values(seen.Alarms))
	}
	return nil
}

func (v *Mover) describe(s *survey) Status {
	status := Status{
		Phase: s.Phase.String(), Epoch: s.Epoch, Leases: s.state.Count(mainetcd.Leases, "", ""), Candidates: s.Candidates,
		Servers: s.servers(), Members: s.members, Store: s.store(),
	}
	if s.Returned != 0 {
		status.ReturnedSeconds = max(s.sinceReturn(), time.Millisecond).Seconds()
	}
	if s.blind == nil && v.misfit(s.place, s.gate.Gate) == "" && s.isOurs(s.gate.Gate) {
		status.Gate, status.Sealed = string(s.gate.Gate), s.gate.Sealed
	}
	if seen := s.leader; seen != nil {
		status.Alarms, status.Progress, status.Problem = slices.Sorted(maps.Values(seen.Alarms)), seen.Progress, seen.Problem
		if status.Copied = s.copied(); status.Copied {
			status.LagSeconds = seen.Lag.Seconds()
		}
	}
	status.Next = s.next(&status)
	return status
}

// sinceReturn rounds the time of the return up, as the record has only its seconds.
func (s *survey) sinceReturn() time.Duration { return time.Since(time.Unix(int64(s.Returned)+1, 0)) }

func (s *survey) copied() bool {
	return s.Phase == fsm.Relay && s.Cursor > 0 && s.leader != nil && s.leader.Watched > 0 && s.leader.Lag != never
}

func (s *survey) store() string {
	switch {
	case s.Phase == fsm.Relay:
		return "the main etcd, to which Leasehold forwards requests"
	case s.Phase == fsm.Leaving:
		return "Leasehold, which is copying the objects back to the main etcd"
	case s.Phase == fsm.Away || Unstarted(s.state):
		return "the main etcd"
	}
	return "Leasehold"
}

// servers returns the kube-apiservers while the port relays.
func (s *survey) servers() (all []Server) {
	if s.Phase != fsm.Relay {
		return nil
	}
	for o := range identities(s.state) {
		server := Server{Name: o.Key.Name, Host: hostOf(o.Data), Writes: unseen}
		if s.leader != nil {
			if w, seen := s.leader.Writers[server.Name]; seen && w.Relayed {
				server.Writes = relayed
			} else if seen {
				server.Writes = direct
			}
		}
		all = append(all, server)
	}
	return all
}

// named returns the kube-apiservers that write in one of some ways, as a list in words.
func named(servers []Server, writes ...string) string {
	var names []string
	for _, server := range servers {
		if slices.Contains(writes, server.Writes) {
			names = append(names, server.String())
		}
	}
	return strings.Join(names, ", ")
}

// unable returns the problems of the members, in words.
func (s *survey) unable() string {
	var problems []string
	for _, member := range s.members {
		if member.Problem != "" {
			problems = append(problems, member.ID+": "+member.Problem)
		}
	}
	return strings.Join(problems, "; ")
}

func (s *survey) watchCaches() (n int) {
	for _, member := range s.members {
		n += member.WatchCaches
	}
	return n
}

func cacheFlag(candidates bool) string {
	if candidates {
		return "--watch-cache-sizes=leases.coordination.k8s.io#0,leasecandidates.coordination.k8s.io#0"
	}
	return "--watch-cache-sizes=leases.coordination.k8s.io#0"
}

// next returns the operator's next step.
func (s *survey) next(status *Status) string {
	configured := slices.ContainsFunc(s.members, func(m Member) bool { return m.Problem != unconfigured })
	inUse := s.Phase == fsm.Own && !Unstarted(s.state)
	switch {
	case len(status.Alarms) > 0:
		return "follow the instructions in the alarm"
	case inUse && !configured:
		return "nothing; the Leases are already in Leasehold. To roll back, first set --move-etcd-endpoints on each node"
	case s.Phase == fsm.Away && status.Gate == "":
		return "nothing; Leasehold can be stopped. To migrate again, run `leasehold move start`"
	case s.unable() != "":
		return "fix " + s.unable()
	case s.Phase == fsm.Away || status.Gate == string(s.ended()):
		return "run `leasehold move finish`"
	case s.Phase == fsm.Leaving || s.Phase == fsm.Relay && status.Gate == string(s.closed()):
		return "wait: Lease requests are paused during the switch between etcd and Leasehold, and will resume automatically"
	case s.Phase == fsm.Relay:
		return s.nextInRelay(status)
	case !inUse:
		return "run `leasehold move start`"
	case s.Base == 0 && s.revisionsAreNear():
		return "nothing; the Leases are already in Leasehold. To roll back, stop the kube-apiservers and use `leasehold snapshot to-etcd`"
	case s.watchCaches() == 0 && (status.Sealed || s.Base == 0):
		return "nothing; the Leases are already in Leasehold. To roll back, run `leasehold move back`"
	case status.Sealed || s.Base == 0:
		return "nothing; the Leases are already in Leasehold. To roll back, restart the kube-apiservers one at a time with " + cacheFlag(s.Candidates) + ", then run `leasehold move back`"
	}
	return "run `leasehold move cut` again, to seal the old Leases that are still readable in the main etcd"
}

func (s *survey) nextInRelay(status *Status) string {
	toRelay, toDirect := named(status.Servers, direct, unseen), named(status.Servers, relayed)
	switch left := Settle - s.sinceReturn(); {
	case s.Returned != 0 && left > 0:
		return fmt.Sprintf("wait %s, until all informers have relisted. Then restart the kube-apiservers one at a time, removing both the Lease entry of --etcd-servers-overrides and the setting %s",
			left.Round(time.Second), cacheFlag(s.Candidates))
	case s.Returned != 0 && toDirect != "":
		return fmt.Sprintf("restart the kube-apiserver %s without the Lease entries in --etcd-servers-overrides and --watch-cache-sizes. Restart only one kube-apiserver at a time; then run `leasehold move finish`", toDirect)
	case s.Returned != 0:
		return "once no kube-apiserver has --etcd-servers-overrides pointing to Leasehold, run `leasehold move finish`"
	case !status.Copied:
		return "wait until the Leases are copied; `leasehold move start` shows its progress"
	case toRelay != "":
		return fmt.Sprintf("restart the kube-apiserver %s with --etcd-servers-overrides pointing to Leasehold (see `leasehold kubernetes patch`). Restart only one kube-apiserver at a time; then run `leasehold move cut`", toRelay)
	}
	return "run `leasehold move cut`"
}
