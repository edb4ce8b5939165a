package share

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// scene is a Pool in a bubble of synctest.
type scene struct {
	*Pool
	t   *testing.T
	log bytes.Buffer
}

func play(t *testing.T, config Config, run func(t *testing.T, s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t}
		config.Name = "things"
		s.Pool = NewPool(config, NewReport(prometheus.CounterOpts{Name: "held"}, hclog.New(&hclog.LoggerOptions{Output: &s.log})))
		run(t, s)
	})
}

// asker is a claim that may still wait.
type asker struct {
	Ticket
	ended   chan error
	aborted bool
}

func (a *asker) Abort() { a.aborted = true }

func (a *asker) refused() bool { return len(a.ended) == 1 && !a.Held() }

// ask makes a claim that waits for up to a minute.
func (s *scene) ask(user string, weight int64) *asker {
	return s.claim(Claim{User: user, Weight: weight, Until: time.Now().Add(time.Minute)})
}

func (s *scene) claim(claim Claim) *asker {
	a := &asker{ended: make(chan error, 1)}
	go func() { a.ended <- s.Take(s.t.Context(), &a.Ticket, claim) }()
	synctest.Wait()
	return a
}

func (a *asker) release() { a.Release(); synctest.Wait() }

func pass(d time.Duration) { time.Sleep(d); synctest.Wait() }

func TestOneUserGetsAllThatNobodyElseWants(t *testing.T) {
	play(t, Config{Capacity: 10_000}, func(t *testing.T, s *scene) {
		for rank := range 10_000 {
			var ticket Ticket
			require.True(t, s.Try(&ticket, Claim{User: "fleet", Weight: 1}))
			require.Equal(t, rank+1, ticket.Rank())
		}
		assert.False(t, s.Try(new(Ticket), Claim{User: "fleet", Weight: 1}))
	})
}

func TestTheUserWhoHoldsLeastIsServedFirst(t *testing.T) {
	play(t, Config{Capacity: 2}, func(t *testing.T, s *scene) {
		first, _, earlier := s.ask("hog", 1), s.ask("hog", 1), s.ask("hog", 1)
		later := s.ask("elector", 1)
		first.release()
		assert.True(t, later.Held())
		assert.False(t, earlier.Held())
		later.release()
		assert.True(t, earlier.Held())
	})
}

func TestUsersGetEqualTimeWhateverTheirWorkCosts(t *testing.T) {
	play(t, Config{Capacity: 1}, func(t *testing.T, s *scene) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var workers sync.WaitGroup
		var spent [2]time.Duration // guarded by the seat
		for user, cost := range []time.Duration{100 * time.Millisecond, time.Millisecond} {
			for range 20 - 17*user {
				workers.Go(func() {
					var seat Ticket
					for ctx.Err() == nil && s.Take(ctx, &seat, Claim{User: strconv.Itoa(user), Weight: 1}) == nil {
						time.Sleep(cost)
						spent[user] += cost
						seat.Release()
					}
				})
			}
		}
		workers.Wait()
		assert.InEpsilon(t, spent[0], spent[1], 0.1)
	})
}

func TestTheReserveIsForUsersWhoHoldNothing(t *testing.T) {
	play(t, Config{Capacity: 1, Reserve: 1}, func(t *testing.T, s *scene) {
		assert.True(t, s.ask("hog", 100).Held(), "a weight above the capacity counts as the capacity")
		assert.False(t, s.ask("hog", 1).Held())
		assert.True(t, s.ask("elector", 1).Held())
		assert.False(t, s.ask("third", 1).Held())
	})
}

func TestAFullQueueRefusesTheUserWithMostClaims(t *testing.T) {
	play(t, Config{Capacity: 1, MaxWaiting: 2}, func(t *testing.T, s *scene) {
		s.ask("hog", 1)
		oldest, newest, patient := s.ask("hog", 1), s.ask("hog", 1), s.claim(Claim{User: "hog", Weight: 1})
		assert.True(t, s.ask("hog", 1).refused())
		assert.False(t, s.ask("elector", 1).refused())
		assert.True(t, newest.refused())
		assert.False(t, oldest.refused())
		assert.True(t, s.claim(Claim{User: "elector", Weight: 1, Until: time.Now().Add(time.Hour), Alone: true}).refused())
		pass(time.Minute)
		assert.True(t, oldest.refused())
		assert.False(t, patient.refused())
	})
}

func TestIdleTicketsGoToAUserWhoHoldsLess(t *testing.T) {
	play(t, Config{Capacity: 5, ReclaimAfter: time.Second}, func(t *testing.T, s *scene) {
		working := s.ask("hog", 1)
		var leaked []*asker
		for range 4 {
			a := s.ask("hog", 1)
			a.Idle(a)
			leaked = append(leaked, a)
		}
		own := s.ask("hog", 1)
		pass(5 * time.Second)
		assert.False(t, own.Held(), "a user takes nothing from itself")

		others := []*asker{s.ask("informer", 1), s.ask("informer", 1), s.ask("informer", 1)}
		pass(5 * time.Second)
		assert.Equal(t, []bool{true, true, false}, []bool{others[0].Held(), others[1].Held(), others[2].Held()}, "the hog keeps as much")
		assert.True(t, working.Held())
		for i, a := range leaked {
			assert.Equal(t, i >= 2, a.Busy())
			assert.Equal(t, i < 2, a.aborted, "the oldest go")
		}
		leaked[0].release()
		held, _ := s.Held()
		assert.EqualValues(t, 5, held, "a part is given back once")
	})
}

func TestASeatIsFreedWhileItsHolderStillWrites(t *testing.T) {
	play(t, Config{Capacity: 1}, func(t *testing.T, s *scene) {
		slow, next := s.ask("a", 1), s.ask("a", 1)
		slow.ReleaseAfter(WritingTurn)
		pass(WritingTurn)
		assert.True(t, next.Held())
		assert.False(t, slow.Held())
	})
}

func TestTheLogNamesWhoIsHeldBackButSeldom(t *testing.T) {
	play(t, Config{Capacity: 1}, func(t *testing.T, s *scene) {
		s.ask("a", 1)
		for range 15 {
			s.claim(Claim{User: "new\nline", Weight: 1, Until: time.Now()})
			pass(time.Second)
		}
		assert.Equal(t, 2, strings.Count(s.log.String(), `user="new\nline" limit=things`), s.log.String())
	})
}

func TestNothingIsLeftAfterAnyUse(t *testing.T) {
	play(t, Config{Capacity: 8, Reserve: 2, MaxWaiting: 10, ReclaimAfter: time.Millisecond}, func(t *testing.T, s *scene) {
		var workers sync.WaitGroup
		for i := range 40 {
			workers.Go(func() {
				random := rand.New(rand.NewPCG(1, uint64(i)))
				some := func() time.Duration { return time.Duration(random.IntN(5)) * time.Millisecond }
				var a asker
				for range 100 {
					if s.Take(t.Context(), &a.Ticket, Claim{User: strconv.Itoa(i % 7 / 3), Weight: 1 + random.Int64N(3), Until: time.Now().Add(some())}) == nil {
						held, _ := s.Held()
						assert.LessOrEqual(t, held, int64(10))
						a.Idle(&a)
						a.ReleaseAfter(some())
						time.Sleep(some())
					}
					a.Release()
				}
			})
		}
		workers.Wait()
		pass(time.Second)
		assert.Empty(t, s.accounts)
		assert.Empty(t, s.queue)
		assert.Equal(t, [3]int{}, [3]int{int(s.held), s.waiting, s.impatient})
	})
}

func TestAPoolWithRoomAllocatesNothing(t *testing.T) {
	pool := NewPool(Config{Capacity: 1}, NewReport(prometheus.CounterOpts{Name: "held"}, hclog.NewNullLogger()))
	var ticket Ticket
	assert.Zero(t, testing.AllocsPerRun(100, func() {
		_ = pool.Take(context.Background(), &ticket, Claim{User: "kubelet", Weight: 1})
		ticket.Release()
	}))
}

func TestAFleetThatHoldsLittleSharesTheReserve(t *testing.T) {
	play(t, Config{Capacity: 1 << 20, Reserve: 1 << 18}, func(t *testing.T, s *scene) {
		flood := s.ask("flood", 1<<20)
		s.ask("flood", 1<<20)
		first, second := s.ask("fleet", 5<<10), s.ask("fleet", 5<<10)
		assert.True(t, first.Held())
		assert.True(t, second.Held(), "beside one large write")
		flood.release()
		assert.True(t, second.Held(), "after that write has ended")
	})
}

func TestOneIdleTicketThatFillsThePoolIsTakenBack(t *testing.T) {
	play(t, Config{Capacity: 448, Reserve: 64, ReclaimAfter: time.Second / 8}, func(t *testing.T, s *scene) {
		unread := s.ask("slow reader", 448)
		unread.Idle(unread)
		list, get := s.ask("informer", 100), s.ask("elector", 1)
		time.Sleep(time.Second)
		synctest.Wait()
		assert.True(t, list.Held(), "the list")
		assert.True(t, get.Held(), "the small claim behind it")
	})
}
