package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// moveTrial is a trial in which an operator moves Leases between a model of the main etcd and the cluster. It does so during rounds of faults.
// The clients call the nodes' etcd ports over gRPC.
type moveTrial struct {
	*trial
	course  movePlan
	etcd    *mainEtcd
	clients *apiServer
	history *moveHistory
	where   whereabouts
	movers  sync.Map // *etcd.Mover by *process
	direct  atomic.Bool
}

// movePlan completes a trialPlan. Its fields are exported for the trace.
type movePlan struct {
	Commands []string
	Quiet    time.Duration
	Idle     int     // Leases that seldom change; more than 100 need several batches
	Strike   float64 // probability of a fault when the move enters another state
	Trouble  float64 // probability that a write of the mover to etcd fails; the others fail a tenth as often
}

// moveFaults lack the rolling restart, which needs the clients of the core.
var moveFaults = []fault{kill, kill, powerLoss, powerLossOfAll, pause, pause, isolation, isolation, oneWayCut, transfer}

func newMoveTrial(seed uint64, o Options) *trial {
	t := newPlainTrial(seed, o)
	p, r := &t.plan, t.rand
	p.Joins, p.Removals, p.Files, p.Restored, p.Early, p.Faults = 0, 0, false, false, false, moveFaults
	p.FaultEvery, p.CallEvery = spread(r.Float64(), 2*time.Second, 20*time.Second), spread(r.Float64(), 40*ms, 200*ms)
	p.Slow, p.Lossy, p.Disruptive, p.Round = p.Slow/4, p.Lossy/8, p.Disruptive/4, spread(r.Float64(), 3*time.Second, 12*time.Second)
	t.limits.MaxCommand, t.limits.MaxWaiting = 0, 0 // a command with copies is larger
	t.counts = map[string]int{countMoves: 1}
	t.move = &moveTrial{trial: t, history: newMoveHistory(), course: movePlan{
		Commands: drawCommands(r), Quiet: pick(r, 500*ms, 1200*ms), Idle: pick(r, 0, 5, 5, 110),
		Strike: pick(r, 0.1, 0.3, 0.6), Trouble: pick(r, 0, 0.15, 0.3, 0.3),
	}}
	return t
}

// drawCommands returns what the operator does: one or two moves, each there and back up to twice, or abandoned before the cut.
func drawCommands(r *rand.Rand) (commands []string) {
	for range pick(r, 1, 1, 2) {
		commands = append(commands, "start")
		for range pick(r, 0, 1, 1, 1, 2) {
			commands = slices.Concat(commands, pick(r, []string{"cut", "back"}, []string{"cut", "seal", "back"}))
		}
		commands = append(commands, "finish")
	}
	return commands
}

// run takes the place of the core's rounds.
func (t *moveTrial) run() {
	t.note("plan", fmt.Sprintf("%+v", t.course))
	t.etcd = newMainEtcd(t)
	t.clients = newAPIServer(t)
	defer t.clients.close()
	t.form()
	for range 2 {
		t.tasks.Go(t.clients.inform)
	}
	for left, failures := t.course.Commands, 0; len(left) > 0 && t.ctx.Err() == nil; {
		done := 1
		if failures < 3 {
			done = t.attempt(left)
		} else {
			t.insist(left[0])
		}
		if left, failures = left[done:], failures+1; done > 0 {
			failures = 0
		}
		t.eventually("the migration", t.recovered)
	}
	t.eventually("the final list request", func() error { return t.clients.list(t.ctx, direct, 0, nil) })
	if t.ctx.Err() == nil {
		t.fail(t.history.judge())
	}
}

// attempt runs commands during a round of faults, and returns how many are done. The operator may leave in the middle of a pause.
func (t *moveTrial) attempt(commands []string) int {
	round, end := context.WithTimeout(t.ctx, t.plan.Round)
	defer end()
	leaves, result := t.rand.IntN(3) == 0, make(chan int, 1)
	t.tasks.Go(func() { t.etcd.disturb(round) })
	t.tasks.Go(func() {
		defer end()
		done := 0
		for done < len(commands) && t.operate(round, commands[done], leaves) == nil {
			done++
		}
		result <- done
		sleep(round, spread(rand.Float64(), 100*ms, 2*time.Second))
	})
	t.disturb(round, t.clients.work)
	return <-result
}

// insist demands that a command succeeds without faults.
func (t *moveTrial) insist(command string) {
	ctx, end := context.WithTimeout(t.ctx, 3*patience) // a copy may begin again after a minute
	defer end()
	t.tasks.Go(func() { t.clients.work(ctx) })
	if err := t.operate(ctx, command, false); err != nil {
		t.fail(fmt.Errorf("move %s is stuck in state %s although no fault is active: %w", command, t.where.state(), err))
	}
}

// operate repeats a command at any node until it is done.
func (t *moveTrial) operate(ctx context.Context, command string, leaves bool) error {
	t.direct.Store(command == "start" || command == "finish") // the kube-apiservers were rolled
	for {
		err := t.command(ctx, command)
		t.note("operator", command+":", err)
		if err == nil || leaves && t.where.state().pauses() || !sleep(ctx, 200*ms) {
			return err
		}
	}
}

func (t *moveTrial) command(ctx context.Context, command string) error {
	if command == "seal" {
		return t.seal(ctx)
	}
	return t.call(t.anyNode(), 10*time.Second, func(call context.Context, p *process) error {
		mover, open := t.movers.Load(p)
		if !open {
			return errRefused
		}
		call, cancel := context.WithCancel(call)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		status, err := mover.(*etcd.Mover).Do(call, etcd.MoveRequest{Command: command, Force: true, Seal: command == "cut"})
		if err == nil && status.Waiting != "" {
			return errors.New(status.Waiting)
		}
		return err
	})
}

// seal does what `leasehold move seal` does in the main etcd.
func (t *moveTrial) seal(ctx context.Context) error {
	main := t.etcd.client(nil)
	found, err := main.Look(ctx)
	if err != nil {
		return err
	}
	claim, err := main.Claim(ctx, found.Gate)
	if err != nil {
		return err
	}
	readable, _, err := main.Survey(ctx, false, int64(claim))
	if err != nil {
		return err
	}
	return main.Seal(ctx, claim, readable, func(int) error { return nil })
}

// recovered returns nil if no pause is on, every node serves, and the informers have caught up.
func (t *moveTrial) recovered() error {
	switch state := t.where.state(); {
	case state.pauses() || state == relayEnded:
		return fmt.Errorf("the migration is still in state %s", state)
	case !state.serves():
		return nil
	}
	for _, id := range t.bed.nodes {
		if err := t.clients.probe(id); err != nil {
			return fmt.Errorf("%s: %w", id, err)
		}
	}
	sleep(t.ctx, 50*ms) // the relay passes the probes' events on only after its next look at the gate
	return t.clients.caughtUp()
}

// eventually demands that step succeeds within patience and without help.
func (t *moveTrial) eventually(what string, step func() error) {
	deadline := time.Now().Add(patience)
	for err := step(); err != nil && sleep(t.ctx, 200*ms); err = step() {
		if time.Now().After(deadline) {
			t.noteStatuses()
			t.fail(fmt.Errorf("%s is still stuck %s after the last fault: %w", what, patience, err))
		}
	}
}

// answer is a process's cluster.Config.Answer.
func (t *moveTrial) answer(ctx context.Context, p *process, question string) ([]byte, error) {
	if mover, open := t.movers.Load(p); open {
		if answer, known := mover.(*etcd.Mover).Answer(ctx, question); known {
			return answer, nil
		}
	}
	return nil, cluster.ErrNotTold
}

// serve runs the etcd port and the mover of a process, as `leasehold serve` does.
func (t *moveTrial) serve(n *trialNode) {
	main := t.etcd.client(n)
	port := etcd.New(etcd.Config{Main: main, ElectionTimeout: t.limits.ElectionTimeout}, n.node)
	mover := etcd.NewMover(etcd.MoveConfig{
		Node: n.node, Etcd: main, Keys: etcd.NewKeyspace(""), WatchCaches: port.WatchCaches, Quiet: t.course.Quiet,
		Logger: siteLogger{hclog.NewNullLogger(), n, false},
	})
	t.movers.Store(n.process, mover)
	listener := mortalListener{t.bed.network.listen(n.process, serviceEtcd)}
	t.bed.spawn(func(context.Context) { n.check(port.Serve(listener)) })
	t.bed.spawn(func(context.Context) {
		controllers.WhileLeading(n.ctx, n.node, mover)
		<-n.ctx.Done()
		port.Shutdown(context.Background()) // gRPC's Stop would wait for a mutex, and simulated time with it
	})
}

// mortalListener closes its connections when its process ends. After a power loss their readers would wait for ever.
type mortalListener struct{ *listener }

func (l mortalListener) Accept() (net.Conn, error) {
	conn, err := l.listener.Accept()
	if err == nil {
		context.AfterFunc(l.proc.ctx, func() { _ = conn.Close() })
	}
	return conn, err
}
