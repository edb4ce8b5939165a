package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// standstill is how long a node's applied index must stay the same, while another node's rises, to count as standing still.
const standstill = 700 * time.Millisecond

// evidence describes an effect of a fault, or returns "" if it finds none. Only changes after the fault struck count.
type evidence func(*attack) string

var (
	anySilent = changed(observation.answered, observation.failed, "temporarily no response from")
	unready   = changed(observation.ready, observation.unready, "no longer ready:")

	// The effects of trouble between nodes, with packets and with disks, the clearest first.
	disturbance   = firstOf(newLeader, unready, noLeader, stoodStill, anySilent, slowCalls, lostCalls)
	packetTrouble = firstOf(slowSample(1), slowCalls, anySilent, disturbance)
	diskTrouble   = firstOf(anySilent, unready, newLeader, stoodStill)
)

// firstOf returns the first evidence that finds something.
func firstOf(all ...evidence) evidence {
	return func(a *attack) string {
		for _, find := range all {
			if effect := find(a); effect != "" {
				return effect
			}
		}
		return ""
	}
}

// changed is the evidence that struck nodes were good just before the fault, and bad in some sample since. Their names follow the text.
func changed(good, bad func(observation) bool, text string) evidence {
	return func(a *attack) string {
		nodes := slices.DeleteFunc(slices.Clone(a.nodes), func(node string) bool {
			return !good(a.observer.lastBefore(node, a.struck)) || !slices.ContainsFunc(a.observer.since(a.struck, node), bad)
		})
		return textIf(len(nodes) > 0, "%s %s", text, strings.Join(nodes, ", "))
	}
}

// textIf returns the formatted text if found is true, or else "".
func textIf(found bool, format string, args ...any) string {
	if !found {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// silent reports that no struck node answered any sample, although at least one had answered just before. On nodes that were already down
// or starting, the fault has no effect.
func silent(a *attack) string {
	seen := a.observer.since(a.struck, a.nodes...)
	return textIf(anySilent(a) != "" && !slices.ContainsFunc(seen, observation.answered),
		"%s did not respond to %d status requests", strings.Join(a.nodes, ", "), len(seen))
}

// slowSample is the evidence that a struck node took at least a share of the fault's delay to answer a sample.
func slowSample(share float64) evidence {
	return func(a *attack) string {
		for _, o := range a.observer.answers(a.struck, a.nodes...) {
			if took := o.ended.Sub(o.begun); a.Delay > 0 && float64(took) >= share*float64(a.Delay) {
				return fmt.Sprintf("%s took %s to respond", o.node, took.Round(time.Millisecond))
			}
		}
		return ""
	}
}

// newLeader reports a leader in a later term than the one before the fault.
func newLeader(a *attack) string {
	now := leadershipOf(a.observer.since(a.struck, a.cluster.nodes...))
	return textIf(a.before.leader != "" && now.term > a.before.term,
		"%s became leader in term %d; before that, %s was leader in term %d", now.leader, now.term, a.before.leader, a.before.term)
}

// noLeader reports that the leader no longer leads, or that a node no longer knows a leader.
func noLeader(a *attack) string {
	for _, o := range a.observer.answers(a.struck, a.cluster.nodes...) {
		switch {
		case a.before.leader == "" || o.sample.Role == leading:
		case o.node == a.before.leader:
			return fmt.Sprintf("%s lost leadership; its Raft state was %s in term %d", o.node, o.sample.Role, o.sample.Term)
		case o.sample.Leader == "" && a.observer.lastBefore(o.node, a.struck).sample.Leader != "":
			return fmt.Sprintf("%s no longer knew of a leader (its role was %s in term %d)", o.node, o.sample.Role, o.sample.Term)
		}
	}
	return ""
}

// stoodStill reports a struck node that applied nothing while others did, although it had applied entries before.
func stoodStill(a *attack) string {
	for _, node := range a.nodes {
		before := slices.DeleteFunc(a.observer.answers(a.struck.Add(-fresh), node), func(o observation) bool { return !o.ended.Before(a.struck) })
		still := unchangedTail(a.observer.answers(a.struck, node))
		if len(still) == 0 || len(before) > 1 && len(unchangedTail(before)) == len(before) {
			continue
		}
		from, to, at := still[0].begun, still[len(still)-1].begun, still[0].sample.Applied
		for _, o := range slices.Backward(a.observer.answers(from, a.cluster.nodes...)) {
			if to.Sub(from) >= standstill && o.begun.Before(to) && o.sample.Applied > at {
				return fmt.Sprintf("%s stalled at applied index %d while other nodes reached %d", node, at, o.sample.Applied)
			}
		}
	}
	return ""
}

// unchangedTail returns the last answers of a node that all have the same applied index.
func unchangedTail(seen []observation) []observation {
	i := len(seen)
	for i > 0 && seen[i-1].sample.Applied == seen[len(seen)-1].sample.Applied {
		i--
	}
	return seen[i:]
}

// slowCalls reports that calls took longer than in calm times, by half of the fault's delay or more.
func slowCalls(a *attack) string {
	now := a.hooks.Meter.Read()
	mean, n := now.mean(a.read)
	if n == 0 || now.Calm == 0 || a.Delay == 0 || mean < now.Calm+time.Duration(a.Delay)/2 {
		return ""
	}
	return fmt.Sprintf("requests took %s on average, compared with %s without faults", mean.Round(time.Millisecond), now.Calm.Round(time.Millisecond/10))
}

// lostCalls reports how many calls to the struck nodes had no answer.
func lostCalls(a *attack) string {
	now, lost := a.hooks.Meter.Read(), int64(0)
	for _, node := range a.nodes {
		lost += now.Lost[node] - a.read.Lost[node]
	}
	if lost == 0 {
		return ""
	}
	return fmt.Sprintf("%d requests to %s got no response", lost, strings.Join(a.nodes, ", "))
}
