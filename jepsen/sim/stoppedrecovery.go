package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// meetingTime is how long two clusters must run together before each has acted on the other.
const meetingTime = 10 * time.Second

// twoSides is the oracle of a recovery that the operator stops without abandoning it. One client writes and reads at every running node.
//
// The old nodes cannot know of the recovery while its node is down, so they may then serve without its writes, and with lower tokens. Nothing else may
// hide an acknowledged write, and no token may fall once the two sides have met.
type twoSides struct {
	trial     *trial
	old       []*instance
	recovered *instance

	oldWrites, recoveredWrites []fsm.Key // acknowledged since the recovery
	highestOld, highest        uint64    // revisions of acknowledged writes: of the old cluster, and of both

	oldRanAlone   bool      // the old nodes have run while the recovered node was down
	togetherSince time.Time // since when all hosts have run; zero if one is down
}

// stopRecovery recovers on one host, stops it, and then starts and stops the hosts in any order.
func (t *trial) stopRecovery(voters []*instance) {
	t.withoutFaults(peersStored)
	survivor, members := voters[0], t.instancesWith((*instance).member)
	s := &twoSides{trial: t, recovered: t.recovered(survivor, t.rand.IntN(3) == 0)}
	s.old = slices.DeleteFunc(slices.Clone(members), func(i *instance) bool { return i == survivor })
	listed := make(map[string]string) // as in the bundles of leasehold init
	for _, i := range members {
		listed[i.nodeID] = i.address()
	}
	s.recovered.nextFlags.Store(&flags{address: survivor.address(), initial: listed})
	t.rolledBack.Store(true)
	for _, i := range t.instancesWith((*instance).up) {
		t.hold(i)
	}
	s.recovered.release()
	t.await(time.Now().Add(recoveryPatience), s.recovered.name+" is stuck after a recovery", func() error { return s.use(s.recovered) })
	t.hold(s.recovered)

	for range 1 + t.rand.IntN(3) {
		s.startInAnyOrder(t.rand.IntN(2) == 0)
		s.run(pick(t.rand, 0, time.Second, 3*time.Second, meetingTime))
		s.powerFailure()
	}
	s.startInAnyOrder(true)
	s.run(meetingTime + 2*time.Second)
	s.finish()
}

// startInAnyOrder starts the old hosts, and if asked also the recovered one.
func (s *twoSides) startInAnyOrder(withRecovered bool) {
	t, hosts := s.trial, slices.Clone(s.old)
	if withRecovered {
		hosts = append(hosts, s.recovered)
	}
	t.rand.Shuffle(len(hosts), func(a, b int) { hosts[a], hosts[b] = hosts[b], hosts[a] })
	for _, i := range hosts {
		if !i.up() {
			s.oldRanAlone = s.oldRanAlone || i != s.recovered && t.call(s.recovered.name, time.Second, identifiable) != nil
			i.release()
			s.run(pick(t.rand, 0, 0, 300*ms, 2*time.Second, 8*time.Second))
		}
	}
	if withRecovered {
		s.togetherSince = time.Now()
	}
}

// powerFailure stops the recovered host, and all or none of the others.
func (s *twoSides) powerFailure() {
	hosts := []*instance{s.recovered}
	if s.trial.rand.IntN(3) > 0 {
		hosts = append(hosts, s.old...)
	} else {
		s.oldRanAlone = true
	}
	for _, i := range hosts {
		if i.up() {
			s.trial.hold(i)
		}
	}
	s.togetherSince = time.Time{}
}

// run uses every node for a while.
func (s *twoSides) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && sleep(s.trial.ctx, 200*ms); {
		for _, i := range append(slices.Clone(s.old), s.recovered) {
			_ = s.use(i) // a node need not serve
		}
	}
}

// use writes and then reads at a node, and judges the results. It returns an error if the node does not serve.
func (s *twoSides) use(i *instance) error {
	t := s.trial
	return t.call(i.name, 300*ms, func(ctx context.Context, p *process) error {
		key := trialKey(fmt.Sprint("side-", t.writes.Add(1)))
		result, err := p.node.Propose(ctx, fsm.Command{Op: fsm.OpCreate, Key: key, UID: "uid", Object: []byte("value")})
		if err != nil || p.dead() || result.Outcome != fsm.Accepted {
			return errors.Join(errors.New("the write was not acknowledged"), err)
		}
		t.fail(s.acknowledged(i, key, result.Revision))
		if err := p.node.Barrier(ctx); err != nil || p.dead() {
			return errors.Join(errors.New("the read failed"), err)
		}
		t.fail(s.read(i, p.node.State()))
		return nil
	})
}

func (s *twoSides) acknowledged(i *instance, key fsm.Key, revision uint64) error {
	isOld, floor := slices.Contains(s.old, i), s.highest
	if met := !s.togetherSince.IsZero() && time.Since(s.togetherSince) >= meetingTime; isOld && !met {
		floor = s.highestOld
	}
	if revision <= floor {
		return fmt.Errorf("%s hands out the token %d after %d", i.name, revision, floor)
	}
	if isOld {
		s.oldWrites, s.highestOld = append(s.oldWrites, key), revision
	} else {
		s.recoveredWrites = append(s.recoveredWrites, key)
	}
	s.highest = max(s.highest, revision)
	return nil
}

func (s *twoSides) read(i *instance, state *fsm.State) error {
	required := s.oldWrites
	if i == s.recovered || !s.oldRanAlone {
		required = slices.Concat(required, s.recoveredWrites)
	}
	return lacks(i.name+" serves", state, required)
}

func lacks(who string, state *fsm.State, writes []fsm.Key) error {
	for _, key := range writes {
		if state.Get(key) == nil {
			return fmt.Errorf("%s without the acknowledged write %s, although the operator has not discarded it", who, key.Name)
		}
	}
	return nil
}

// finish demands that the recovered node serves, or has yielded and kept its data. In the second case, the operator may choose its side.
func (s *twoSides) finish() {
	t := s.trial
	var yielded bool
	var next *fsm.State
	t.await(time.Now().Add(patience), s.recovered.name+" has neither resumed nor yielded", func() error {
		if s.use(s.recovered) == nil {
			return nil
		}
		return t.call(s.recovered.name, time.Second, func(_ context.Context, p *process) error {
			if yielded = p.node.Summary().YieldedTo != ""; !yielded {
				return p.node.Ready()
			}
			next = cluster.Simulation{}.Recovered(p.node)
			return lacks(s.recovered.name+" stays out", p.node.State(), s.recoveredWrites)
		})
	})
	if !yielded {
		t.reach(recoveryResumed)
		t.await(time.Now().Add(patience), "check failed after a restart of the recovered node", func() error { return t.allReplaced(s.old) })
		return
	}
	t.reach(recoveryYielded)
	if !s.oldRanAlone {
		t.fail(fmt.Errorf("%s has yielded, although the old nodes never ran without it", s.recovered.name))
	}
	if slices.ContainsFunc(s.old, func(i *instance) bool { return s.use(i) == nil }) {
		t.reach(revisionRaised)
	}
	if t.rand.IntN(2) == 0 {
		s.chooseRecovered(next)
	}
}

// chooseRecovered stops all nodes and repeats the recovery with force. That command discards the old cluster's writes.
func (s *twoSides) chooseRecovered(seed *fsm.State) {
	t := s.trial
	for _, i := range t.instancesWith((*instance).up) {
		t.hold(i)
	}
	s.recovered = t.newInstance(s.recovered.nodeID, *s.recovered.nextFlags.Load(), true, nil)
	s.recovered.seed.Store(seed)
	s.oldWrites = nil
	s.recovered.release()
	t.await(time.Now().Add(recoveryPatience), s.recovered.name+" is stuck after a recovery", func() error { return s.use(s.recovered) })
	for _, i := range s.old {
		i.release()
	}
	t.await(time.Now().Add(patience), "check failed after a repeated recovery", func() error { return t.allReplaced(s.old) })
}

// identifiable returns nil if a node can tell the old nodes which cluster has replaced theirs. After a crash in its first second, it learns that ID
// only when it has elected itself again.
func identifiable(_ context.Context, p *process) error {
	if p.node.Summary().Cluster == "" {
		return errors.New("the node does not know its cluster ID")
	}
	return nil
}
