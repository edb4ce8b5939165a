package relay

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// turnsGate reports whether a request puts the gate into a state.
func turnsGate(request any, state string) bool {
	txn, _ := request.(*pb.TxnRequest)
	return slices.ContainsFunc(txn.GetSuccess(), func(op *pb.RequestOp) bool {
		return string(op.GetRequestPut().GetKey()) == gateKey && strings.HasPrefix(string(op.GetRequestPut().GetValue()), state)
	})
}

// exports reports whether a request writes Leases on the way back.
func exports(request any) bool {
	txn, _ := request.(*pb.TxnRequest)
	return slices.ContainsFunc(txn.GetSuccess(), func(op *pb.RequestOp) bool { return strings.HasPrefix(string(op.GetRequestPut().GetKey()), leases) })
}

func (w *world) leaving(number int) bool {
	n := w.nodes[number-1].Load()
	return n != nil && n.State().Move().Phase == fsm.Leaving
}

// A fault comes before or after one call to etcd. That call then waits until the step is done without it, as in a frozen process.
func TestAMoveEndsUnaidedAfterAFaultInEachState(t *testing.T) {
	t.Parallel()
	moments := map[string]struct {
		step   string
		before bool
		is     func(w *world, number int, request any) bool
	}{
		"gate closed":   {"cut", false, func(_ *world, _ int, r any) bool { return turnsGate(r, "closed") }},
		"first round":   {"back", true, func(w *world, n int, r any) bool { return exports(r) && !w.leaving(n) }},
		"before reopen": {"back", true, func(_ *world, _ int, r any) bool { return turnsGate(r, "open") }},
		"gate reopened": {"back", false, func(_ *world, _ int, r any) bool { return turnsGate(r, "open") }},
	}
	faults := map[string]func(w *world){
		"leader killed":  func(w *world) { w.Crash(w.Leader()) },
		"leader cut off": func(w *world) { w.Isolate(w.Leader()) },
		"leader blind":   func(w *world) { w.blind.Store(int32(w.Leader())) },
		"etcd's leader":  func(w *world) { w.etcd.killLeader() },
	}
	for momentName, moment := range moments {
		for faultName, fault := range faults {
			t.Run(momentName+", "+faultName, func(t *testing.T) {
				inEtcd, members := faultName == "etcd's leader", 1
				if inEtcd {
					members = 3
				}
				w := relaying(t, options{etcdMembers: members})
				c, want := w.count(3), fsm.Own
				if moment.step == "back" {
					w.must("cut")
					want = fsm.Relay
				}
				reached, struck, thawed := make(chan struct{}), make(chan struct{}), make(chan struct{})
				thaw := sync.OnceFunc(func() { close(thawed) })
				defer thaw()
				var hit atomic.Bool
				w.intercept(func(number int, request any, send func() error) (err error) {
					if !moment.is(w, number, request) || hit.Swap(true) {
						return send()
					}
					if !moment.before {
						err = send()
					}
					close(reached)
					if <-struck; !inEtcd && moment.step == "back" {
						<-thawed
					}
					if moment.before {
						err = send()
					}
					return err
				})
				done := make(chan error, 1)
				go func() { _, err := w.move(moment.step, "--force"); done <- err }()
				select {
				case <-reached:
				case err := <-done:
					require.FailNow(t, "the moment never came", err)
				}
				fault(w)
				close(struck)
				require.NoError(t, <-done)
				w.awaitWrites(c)
				thaw()
				w.blind.Store(0)
				w.Heal()
				w.awaitWrites(c)
				assert.Equal(t, want, w.record().Phase)
				assert.Equal(t, want == fsm.Own, strings.Contains(w.stored(leases)["default/idle"], sealMessage))
			})
		}
	}
}

func TestAValueThatCannotBeStoredRaisesAnAlarmAndDoesNotHangTheCut(t *testing.T) {
	w := relaying(t, options{})
	const key, encrypted = leases + "default/idle", "k8s:enc:aescbc:v1:key:"
	w.put(key, encrypted)
	assert.Error(t, w.awaitStatus("was not copied"))
	w.refused("must not be encrypted", "cut")
	w.putLease("default/idle", "rewritten")
	w.must("start")

	var once sync.Once
	w.intercept(func(_ int, request any, send func() error) error {
		if turnsGate(request, "closed") {
			once.Do(func() { w.put(key, encrypted) })
		}
		return send()
	})
	w.must("cut")
	assert.Contains(t, w.stored(key)[""], sealMessage)
	assert.Error(t, w.awaitStatus("was not copied"))
	w.delete(key)
	assert.NoError(t, w.awaitStatus("next: nothing; the Leases are already in Leasehold"))
}

func TestACopyThatOutlastsACompactionBeginsAgain(t *testing.T) {
	w := newWorld(t, options{})
	w.putLease("default/a", "a")
	var compactions atomic.Int32
	w.intercept(func(number int, request any, send func() error) error {
		if _, isPage := request.(*pb.RangeRequest); isPage && w.Node(number).State().Move().Phase == fsm.Relay && compactions.Add(1) <= 2 {
			w.compact()
		}
		return send()
	})
	assert.Contains(t, w.must("start"), "copied 1 Leases")
	assert.Greater(t, compactions.Load(), int32(2))
}

func TestTheLeaderOpensASilentWatchAgain(t *testing.T) {
	w := newWorld(t, options{})
	var dropped atomic.Bool
	w.intercept(func(_ int, request any, send func() error) error {
		if watch, isWatch := request.(*pb.WatchRequest); isWatch && !dropped.Swap(true) {
			watch.GetCreateRequest().StartRevision = 1e9 // etcd confirms it, and sends no event
		}
		return send()
	})
	w.must("start")
	assert.True(t, dropped.Load())
}

func TestTheWayBackGivesUpIfItsRoundsDoNotShrink(t *testing.T) {
	w := owning(t, options{shortRound: time.Nanosecond})
	w.refused("change faster than they can be written to the main etcd", "back")
	w.writeLease("default/busy", "still served")
}

func TestTheLeasesStayIfEtcdRefusesTheLastRound(t *testing.T) {
	w := owning(t, options{etcdMaxBytes: 64 << 10})
	large := strings.Repeat("x", 100<<10)
	// A large Lease is written behind each round, and reaches etcd only in the last.
	w.intercept(func(number int, request any, send func() error) error {
		if exports(request) && !w.leaving(number) {
			txn := request.(*pb.TxnRequest)
			txn.Success = txn.Success[len(txn.Success)-1:] // the stamp alone
			w.writeLease("default/large", large)
		}
		return send()
	})
	_, err := w.move("back")
	require.ErrorContains(t, err, "the Leases remain in Leasehold: ")
	assert.ErrorContains(t, err, "request is too large")
	assert.Equal(t, []any{fsm.Own, uint64(2)}, []any{w.record().Phase, w.record().Epoch})
	w.writeLease("default/a", "still served")
}

func TestAFullEtcdEndsTheWayBackAndRefusesRelayedWrites(t *testing.T) {
	w := relaying(t, options{})
	alarm := func(action pb.AlarmRequest_AlarmAction) {
		request := &pb.AlarmRequest{Action: action, Alarm: pb.AlarmType_NOSPACE, MemberID: uint64(w.etcd.members[0].Server.MemberID())}
		_, err := pb.NewMaintenanceClient(w.direct.ActiveConnection()).Alarm(t.Context(), request)
		assert.NoError(t, err)
	}
	alarm(pb.AlarmRequest_ACTIVATE)
	assert.ErrorContains(t, write(t.Context(), w.via, leases+"default/a", leaseValue("default/a", "a")), "database space exceeded")
	alarm(pb.AlarmRequest_DEACTIVATE)

	w.must("cut")
	w.intercept(func(_ int, request any, send func() error) error {
		if turnsGate(request, "open") {
			alarm(pb.AlarmRequest_ACTIVATE)
		}
		return send()
	})
	_, err := w.move("back")
	assert.ErrorContains(t, err, "database space exceeded")
	w.writeLease("default/a", "still served")
}

func TestTheWayBackStopsAtAWatchCacheOrADirectWriteThatComesLate(t *testing.T) {
	t.Parallel()
	for reason, late := range map[string]func(w *world){
		"watch cache": func(w *world) {
			<-w.via.Watch(w.t.Context(), leases, clientv3.WithPrefix(), clientv3.WithProgressNotify(), clientv3.WithCreatedNotify())
		},
		"main etcd": func(w *world) {
			w.putLease("default/idle", "stray")
			_ = w.awaitStatus("ALARM")
		},
	} {
		t.Run(reason, func(t *testing.T) {
			w := owning(t, options{})
			w.writeLease("default/new", "a")
			var once sync.Once
			w.intercept(func(_ int, request any, send func() error) error {
				if exports(request) {
					once.Do(func() { late(w) })
				}
				return send()
			})
			w.refused(reason, "back")
			once.Do(func() {})
			assert.Equal(t, fsm.Own, w.record().Phase)
		})
	}
}

func TestAGateThatDoesNotFitStopsTheRelayUntilAnOperatorActs(t *testing.T) {
	w := relaying(t, options{})
	open := w.stored(gateKey)[""]
	w.put(gateKey, "closed 7 OLD") // as after a restore of etcd
	assert.Error(t, w.awaitStatus("etcd or Leasehold was restored"))
	assert.ErrorContains(t, write(t.Context(), w.via, leases+"default/a", leaseValue("default/a", "a")), "does not match Leasehold's migration state")
	for _, command := range []string{"start", "cut", "back", "finish"} {
		w.refused("etcdctl del "+gateKey, command)
	}
	w.delete(gateKey)
	w.must("start")
	w.must("cut")

	w.put(gateKey, open)
	assert.Error(t, w.awaitStatus("etcd or Leasehold was restored"))
	w.writeLease("default/a", "Leasehold serves on")
	assert.NotContains(t, w.stored(leases), "default/a")
	w.refused("etcdctl del "+gateKey, "back")
	w.delete(gateKey)
	w.must("cut")
	assert.NoError(t, w.awaitStatus("next: nothing; the Leases are already in Leasehold"))
}

func TestACallOfUnknownOutcomeIsNotRepeated(t *testing.T) {
	w := newWorld(t, options{})
	w.must("start")
	var sent atomic.Int32
	w.intercept(func(_ int, request any, send func() error) error {
		if txn, _ := request.(*pb.TxnRequest); len(txn.GetSuccess()) > 0 && txn.Success[0].GetRequestTxn() != nil {
			sent.Add(1)
			return errors.Join(send(), context.DeadlineExceeded)
		}
		return send()
	})
	assert.ErrorContains(t, write(t.Context(), w.via, leases+"default/a", leaseValue("default/a", "a")), "request timed out")
	assert.EqualValues(t, 1, sent.Load())
	assert.Contains(t, w.stored(leases), "default/a")
}

func TestALeaderThatLooksAtAnotherGateHandsOver(t *testing.T) {
	w := relaying(t, options{})
	w.options.otherPrefix = w.Leader()
	w.unserve(w.options.otherPrefix)
	w.serve(w.options.otherPrefix)
	w.Eventually(func() error {
		if w.Leader() == w.options.otherPrefix {
			return errors.New("it still leads")
		}
		return nil
	})
}

func TestCallsAndWatchesPassOverAMemberOfEtcdWithoutALeader(t *testing.T) {
	w := relaying(t, options{loneMember: true})
	c := w.count(2)
	for i := range 6 {
		ctx, cancel := context.WithTimeout(t.Context(), clustertest.Patience)
		events := w.via.Watch(ctx, leases+"counters/", clientv3.WithPrefix())
		assert.NotEmpty(t, (<-events).Events, "watch %d", i)
		cancel()
	}
	w.must("cut")
	c.stop()
	assert.Zero(t, c.failed.Load())
}
