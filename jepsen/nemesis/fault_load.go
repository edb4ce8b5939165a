package nemesis

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// restartWithLittleLog restarts all nodes with the smallest log that they accept.
func restartWithLittleLog(a *attack) error {
	return a.restartWith(func(int) []string { return []string{"--snapshot-bytes=65536", "--trailing-bytes=65536"} })
}

// keepLittleLog does that, and then cuts off a follower.
func keepLittleLog(a *attack) error {
	if err := restartWithLittleLog(a); err != nil {
		return err
	}
	behind := a.others(a.observer.awaitLeader(a.ctx, leaderPatience).leader)[0]
	a.note("behind", "%s", behind)
	return a.cut(between([]string{behind}, a.others(behind), Condition{Drop: true}))
}

// fillLog makes the workload write more, if it can, so that the logs soon lack entries that the follower needs.
func fillLog(a *attack) error {
	if a.hooks.Burst != nil {
		return a.hooks.Burst(a.ctx, pressure)
	}
	return nil
}

// pressure is the factor by which the workload writes more.
const pressure = 5

// needsSnapshot reports that the follower lacks entries that the logs of the other nodes no longer hold.
func needsSnapshot(a *attack) string {
	behind := a.observer.lastBefore(a.detail["behind"], time.Now())
	var first uint64
	for _, o := range a.observer.answers(a.struck, a.others(behind.node)...) {
		first = max(first, o.sample.First)
	}
	return textIf(behind.answered() && first > behind.sample.Applied+1,
		"%s needed a snapshot: it was at index %d, but the other nodes' logs started at index %d", behind.node, behind.sample.Applied, first)
}

func drawFactor(_ *rand.Rand, c *Choice) { c.Factor = 20 }

// overload makes the workload send more until the fault should end.
func overload(a *attack) error {
	if a.hooks.Burst == nil {
		return fmt.Errorf("the workload does not support request bursts: %w", ErrUnsupported)
	}
	return a.hooks.Burst(a.ctx, a.Factor)
}

// loaded reports the rate of calls if it is at least twice the rate before.
func loaded(a *attack) string {
	now := a.hooks.Meter.Read()
	lasted, ran := time.Since(a.struck).Seconds(), a.struck.Sub(a.began).Seconds()
	if lasted <= 0 || ran <= 0 || a.read.Called == 0 {
		return ""
	}
	during, before := float64(now.Called-a.read.Called)/lasted, float64(a.read.Called)/ran
	if during < 2*before {
		return ""
	}
	return fmt.Sprintf("%.0f requests per second, up from %.0f", during, before)
}
