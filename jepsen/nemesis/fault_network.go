package nemesis

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

func cutOff(a *attack) error {
	return a.cut(between(a.nodes, a.others(a.nodes...), Condition{Drop: true}))
}

// ring lets each node reach only the one before and the one after it in the order.
func ring(a *attack) error {
	cut := make(map[link]Condition)
	n := len(a.nodes)
	for i, from := range a.nodes {
		for j, to := range a.nodes {
			if apart := (j - i + n) % n; apart > 1 && apart < n-1 {
				cut[link{from, to}] = Condition{Drop: true}
			}
		}
	}
	a.note("ring", "%s", strings.Join(a.nodes, ", "))
	return a.cut(cut)
}

func oneWay(a *attack) error {
	direction, cut := "outgoing packets are dropped", toward(a.nodes, a.others(a.nodes...), Condition{Drop: true})
	if a.Inward {
		direction, cut = "incoming packets are dropped", toward(a.others(a.nodes...), a.nodes, Condition{Drop: true})
	}
	a.note("direction", "%s", direction)
	return a.cut(cut)
}

func cutFromClients(a *attack) error {
	return a.cut(between(a.nodes, []string{Client}, Condition{Drop: true}))
}

// flap cuts the nodes off for 0.1 to 1.5 s, and connects them for half as long, in turn.
func flap(a *attack) error {
	for times := 1; ; times++ {
		a.note("times", "%d", times)
		if !a.sleepWithin(100*time.Millisecond, 1500*time.Millisecond) {
			return nil
		}
		if err := a.cut(nil); err != nil || !a.sleepWithin(50*time.Millisecond, 750*time.Millisecond) {
			return err
		}
		if err := cutOff(a); err != nil {
			return err
		}
	}
}

// swizzle takes two fifths of its time to cut all links between nodes, and as long to restore them.
func swizzle(a *attack) error {
	var pairs []link
	for i, x := range a.nodes {
		for _, y := range a.nodes[i+1:] {
			pairs = append(pairs, link{x, y})
		}
	}
	fifth := time.Duration(a.For) / 5
	cut := make(map[link]Condition)
	for _, c := range []Condition{{Drop: true}, {}} {
		order := slices.Clone(pairs)
		a.random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		for _, p := range order {
			cut[p], cut[link{p.to, p.from}] = c, c
			if err := a.cut(cut); err != nil || !a.sleep(2*fifth/time.Duration(len(pairs))) {
				return err
			}
		}
		a.sleep(fifth)
	}
	return nil
}

// impair sets the condition of all links from and to the nodes, those of clients too.
func (a *attack) impair(c Condition) error {
	return a.cut(between(a.nodes, append(a.inOrder(), Client), c))
}

func resetConnections(a *attack) error { return a.impair(Condition{Reset: true}) }

func losePackets(a *attack) error { return a.impair(Condition{Loss: a.Loss}) }

func delayPackets(a *attack) error {
	return a.impair(Condition{Delay: time.Duration(a.Delay), Jitter: time.Duration(a.Jitter)})
}

func delayIncoming(a *attack) error {
	return a.cut(toward(a.others(a.nodes...), a.nodes, Condition{Delay: time.Duration(a.Delay)}))
}

func drawDirection(r *rand.Rand, c *Choice) { c.Leader, c.Inward = r.IntN(2) == 0, r.IntN(2) == 0 }

func drawDelay(r *rand.Rand, c *Choice) {
	drawWide(r, c)
	c.Delay = within(r, 20*time.Millisecond, 300*time.Millisecond)
	c.Jitter = within(r, 0, time.Duration(c.Delay)/2)
}

func drawLeaderDelay(r *rand.Rand, c *Choice) {
	c.Delay = within(r, 150*time.Millisecond, 300*time.Millisecond)
}

func drawLoss(r *rand.Rand, c *Choice) {
	drawWide(r, c)
	c.Loss, c.Delay = float64(5+r.IntN(26))/100, Span(lossWait)
}

// lossWait is the least delay that a lost packet causes: the time until it is sent again.
const lossWait = 40 * time.Millisecond

// between returns the condition for all links between the two groups, in both directions.
func between(a, b []string, c Condition) map[link]Condition {
	links := toward(a, b, c)
	maps.Copy(links, toward(b, a, c))
	return links
}

// toward returns the condition for all links from one group to the other.
func toward(from, to []string, c Condition) map[link]Condition {
	links := make(map[link]Condition)
	for _, x := range from {
		for _, y := range to {
			if x != y {
				links[link{x, y}] = c
			}
		}
	}
	return links
}
