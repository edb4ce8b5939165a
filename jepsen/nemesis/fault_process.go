package nemesis

import (
	"errors"
	"math/rand/v2"
	"strings"
	"time"
)

func kill(a *attack) error  { return a.cluster.down(a.Name, a.target.Kill, a.nodes) }
func pause(a *attack) error { return a.cluster.pause(a.Name, a.nodes) }

// readyTime is how long to wait until a restarted node is ready, before the next one is stopped.
const readyTime = 6 * time.Second

// rollingRestart restarts the nodes one after the other, except those that are down or paused already.
func rollingRestart(a *attack) error {
	return a.inTurn(func(_ int, node string) (bool, error) { return a.cluster.restart(a.lasting, node, nil) })
}

// restartWith restarts the nodes one after the other, each with the flags for its number.
func (a *attack) restartWith(flags func(i int) []string) error {
	var failed error // does not keep the other nodes from their turn
	err := a.inTurn(func(i int, node string) (bool, error) {
		err := a.cluster.set(a.lasting, a.Name, []string{node}, func(d *nodeState) { d.options.Flags = flags(i) })
		failed = errors.Join(failed, err)
		return err == nil, nil
	})
	return errors.Join(err, failed)
}

// inTurn calls restart for each node, and waits until the node is ready, so that the cluster keeps serving. A restart that has begun is
// completed, even if the fault should end.
func (a *attack) inTurn(restart func(i int, node string) (done bool, err error)) error {
	for i, node := range a.nodes {
		if a.ctx.Err() != nil {
			break
		}
		done, err := restart(i, node)
		if err != nil {
			return err
		}
		if done && a.observer.awaitReady(a.lasting, node, readyTime) {
			a.restarted = append(a.restarted, node)
		}
	}
	a.note("restarted", "%s", strings.Join(a.restarted, ", "))
	return nil
}

// restarted reports the nodes that inTurn has restarted.
func restarted(a *attack) string {
	return textIf(a.detail["restarted"] != "", "%s restarted and became ready", a.detail["restarted"])
}

// restartAsUsual undoes restartWith: it restarts the nodes with their usual flags, one after the other.
func restartAsUsual(a *attack) error {
	errs := []error{a.cut(nil)}
	for _, node := range a.nodes {
		errs = append(errs, a.cluster.set(a.ctx, a.Name, []string{node}, func(d *nodeState) { d.options.Flags = nil }))
		a.observer.awaitReady(a.ctx, node, readyTime)
	}
	return errors.Join(errs...)
}

func drawThrottle(r *rand.Rand, c *Choice) {
	c.Leader = r.IntN(3) > 0
	c.Delay = within(r, 200*time.Millisecond, 400*time.Millisecond) // with a little more, the other nodes consider it dead
}

// throttle lets a node run for some hundredths of a second after each pause.
func throttle(a *attack) error {
	for {
		err := pause(a)
		a.sleep(time.Duration(a.Delay))
		err = errors.Join(err, a.cluster.set(a.lasting, a.Name, a.nodes, func(d *nodeState) { d.paused = false }))
		if err != nil || !a.sleepWithin(10*time.Millisecond, 60*time.Millisecond) {
			return err
		}
	}
}
