package nemesis

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
)

// oneNode chooses the first node that no other fault uses, or else the first of all. If the entry says so, it chooses the leader.
func oneNode(a *attack) error {
	if a.Leader {
		return theLeader(a)
	}
	a.nodes = []string{a.cluster.firstUntouched(a.inOrder())}
	return nil
}

// theLeader chooses the leader. If the last known one is down or paused, it waits for another, and takes any node if none comes in time.
func theLeader(a *attack) error {
	if a.before.leader == "" || !a.cluster.mayRun(a.before.leader) {
		a.before = a.observer.awaitLeader(a.ctx, leaderPatience)
	}
	if a.before.leader == "" {
		a.note("leader", "no leader was known")
	}
	a.nodes = []string{cmp.Or(a.before.leader, a.cluster.firstUntouched(a.inOrder()))}
	return nil
}

func drawLeader(r *rand.Rand, c *Choice) { c.Leader = r.IntN(2) == 0 }

func drawWide(r *rand.Rand, c *Choice) { c.Wide, c.Leader = r.IntN(3) == 0, r.IntN(2) == 0 }

// theFollowers chooses all nodes but the leader, or all but one if there is no leader in time.
func theFollowers(a *attack) error {
	if err := theLeader(a); err != nil {
		return err
	}
	a.nodes = a.others(a.nodes...)
	return nil
}

func aMinority(a *attack) error {
	a.nodes = a.inOrder()[:max(1, minority(len(a.Order)))]
	return nil
}

func aMajority(a *attack) error {
	a.nodes = a.inOrder()[:len(a.Order)/2+1]
	return nil
}

func allNodes(a *attack) error {
	a.nodes = a.inOrder()
	return nil
}

// oneOrAll chooses all nodes or one, as the entry says.
func oneOrAll(a *attack) error {
	if a.Wide {
		return allNodes(a)
	}
	return oneNode(a)
}

// claimOne chooses the first node of the fixed minority whose files no other fault is damaging.
func claimOne(a *attack) error {
	for _, node := range a.inOrder()[:minority(len(a.Order))] {
		if a.cluster.claim(claim{a.Name, a.Damage == Wipe}, node) == nil {
			a.nodes = []string{node}
			return nil
		}
	}
	return errors.New("this fault was skipped: it may destroy data only on a fixed minority of the nodes, and those all have another fault")
}

// claimAll chooses all nodes, unless another fault is damaging the files of one.
func claimAll(a *attack) error {
	a.nodes = a.inOrder()
	return a.cluster.claim(claim{fault: a.Name}, a.nodes...)
}

// inOrder returns the names of all nodes in the entry's order.
func (a *attack) inOrder() []string {
	names := make([]string, len(a.Order))
	for i, n := range a.Order {
		names[i] = a.cluster.nodes[n]
	}
	return names
}

// others returns all nodes but the given ones, in the entry's order.
func (a *attack) others(but ...string) []string {
	return slices.DeleteFunc(a.inOrder(), func(node string) bool { return slices.Contains(but, node) })
}
