package serve

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
)

// view is what node n1 of three voters and a nonvoter sees. A member that is missing from answers does not respond.
type view struct {
	leader  string
	ready   bool
	term    uint64
	answers map[string]string
	delay   time.Duration
}

type observed struct {
	atomic.Pointer[view]
	changed chan struct{}
	looks   atomic.Int32
}

func newObserved(v *view) *observed {
	o := &observed{changed: make(chan struct{}, 1)}
	o.Store(v)
	return o
}

func (o *observed) change(v *view) {
	if o.Swap(v).leader != v.leader && len(o.changed) == 0 {
		o.changed <- struct{}{}
	}
}

func (o *observed) LeaderChanged() <-chan struct{} { return o.changed }

func (o *observed) Summary() cluster.Status {
	o.looks.Add(1)
	v := o.Load()
	return cluster.Status{ID: "n1", Leader: v.leader, Ready: v.ready, Term: v.term,
		Members: []cluster.Member{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}, {ID: "n4"}}}
}

func (o *observed) AskMembers(ctx context.Context, _ string) map[string]cluster.Answer {
	v, answers := o.Load(), map[string]cluster.Answer{}
	began := time.Now()
	<-ctx.Done() // one member is always frozen
	for _, id := range []string{"n2", "n3", "n4"} {
		answers[id] = cluster.Answer{Err: ctx.Err()}
		if body, responds := v.answers[id]; responds && time.Since(began) >= v.delay {
			answers[id] = cluster.Answer{Body: []byte(body)}
		}
	}
	return answers
}

func TestAnElectionIsToldFromIsolation(t *testing.T) {
	for name, c := range map[string]struct {
		view
		electing bool
	}{
		"no fault":                        {view{leader: "n2", ready: true}, false},
		"the leader has failed":           {view{answers: map[string]string{"n3": "false"}}, true},
		"and this node is still ready":    {view{ready: true, answers: map[string]string{"n3": "false"}}, true},
		"and the other node is far away":  {view{answers: map[string]string{"n3": "false"}, delay: 400 * time.Millisecond}, true},
		"a new leader is not reached yet": {view{leader: "n3", term: 1, answers: map[string]string{"n3": "true"}}, true},
		"isolated":                        {view{}, false},
		"isolated with a nonvoter":        {view{answers: map[string]string{"n4": "false"}}, false},
		"only the leader is out of reach": {view{answers: map[string]string{"n3": "true"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newObserved(&view{leader: "n2", ready: true})
				e := newElectionObserver(node, cluster.TimingOf(0), func() {})
				go e.run(t.Context())
				time.Sleep(e.timing.CheckEvery)

				node.change(&c.view)
				time.Sleep(time.Second) // a node is ready for at least this long after it has lost its leader
				assert.Equal(t, c.electing, e.inProgress())

				node.change(&view{term: c.term})
				time.Sleep(4 * time.Second)
				assert.False(t, e.inProgress(), "the node has been isolated meanwhile")
			})
		})
	}
}

func TestTheElectionObserverSleepsUntilItIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newObserved(&view{leader: "n2", ready: true})
		e := newElectionObserver(node, cluster.TimingOf(0), func() {})
		go e.run(t.Context())
		time.Sleep(time.Minute + e.timing.CheckEvery)
		assert.Less(t, node.looks.Load(), int32(70))

		node.change(&view{leader: "n2", answers: map[string]string{"n3": "false"}}) // an overloaded leader
		assert.False(t, e.inProgress())
		time.Sleep(2 * e.timing.CheckEvery)
		assert.True(t, e.inProgress())
	})
}

func TestANewTermWithTheSameLeaderIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var terms atomic.Int32
		node := newObserved(&view{leader: "n2", ready: true})
		e := newElectionObserver(node, cluster.TimingOf(0), func() { terms.Add(1) })
		go e.run(t.Context())
		time.Sleep(time.Minute)
		node.change(&view{leader: "n2", ready: true, term: 1})
		time.Sleep(2 * e.timing.ReadyEvery)
		assert.EqualValues(t, 1, terms.Load())
	})
}

func TestAStoppingNodeIsAloneWhenNoOtherMemberServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := new(observed)
		e := &electionObserver{node: node, timing: cluster.TimingOf(0)}
		serving, stopping := &view{answers: map[string]string{"n2": "true"}}, &view{answers: map[string]string{"n2": "false"}}
		node.Store(serving)
		var alone atomic.Bool
		go func() { e.waitUntilNoPeerServes(t.Context()); alone.Store(true) }()
		for _, v := range []*view{serving, stopping, serving} { // an election
			node.Store(v)
			time.Sleep(2 * time.Second)
		}
		assert.False(t, alone.Load())
		node.Store(stopping)
		time.Sleep(5 * time.Second)
		assert.True(t, alone.Load())
	})
}
