package nemesis

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// electionTimeout is the default of the nodes.
const electionTimeout = 500 * time.Millisecond

// scaleTimeouts restarts the nodes with the election timeouts that clocks of other rates would give them.
func scaleTimeouts(a *attack) error {
	return a.restartWith(func(i int) []string {
		a.note(a.nodes[i], "rate %.2f", a.Rates[i])
		timeout := time.Duration(float64(electionTimeout) / a.Rates[i]).Round(time.Millisecond)
		return []string{"--election-timeout=" + timeout.String()}
	})
}

// drawRates makes faster and slower clocks equally likely.
func drawRates(r *rand.Rand, c *Choice) {
	for range c.Order {
		rate := 1 + r.Float64()
		if r.IntN(2) == 0 {
			rate = 1 / rate
		}
		c.Rates = append(c.Rates, rate)
	}
}

func drawOffset(r *rand.Rand, c *Choice) {
	c.Wide, c.Offset = r.IntN(4) == 0, within(r, time.Minute, 2*time.Hour)
	if r.IntN(2) == 0 {
		c.Offset = -c.Offset
	}
}

func shiftClock(a *attack) error {
	return a.want(func(d *nodeState) { d.clock = time.Duration(a.Offset) })
}

// strobe switches clocks between wrong and right at short intervals.
func strobe(a *attack) error {
	jumps := 0
	for ; a.sleepWithin(50*time.Millisecond, 600*time.Millisecond); jumps++ {
		if err := a.want(func(d *nodeState) { d.clock = time.Duration(a.Offset) - d.clock }); err != nil {
			return err
		}
	}
	a.note("times", "%d", 1+jumps/2)
	return nil
}

// misdated reports a node that gave an object a wrong date.
func misdated(a *attack) string {
	for _, node := range a.nodes {
		if off, ok := a.hooks.Meter.dated(node, a.struck); ok && off.Abs() >= time.Duration(a.Offset).Abs()/2 {
			return fmt.Sprintf("%s set a creationTimestamp that was off by %s", node, off.Round(time.Second))
		}
	}
	return ""
}
