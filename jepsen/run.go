package jepsen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/report"
	"github.com/leasehold/leasehold/jepsen/workload"
)

const (
	// afterHealing is how long clients go on by default once all faults are over, so that recovery can be judged.
	afterHealing = 5 * time.Second
	// warmUpOperations is how many operations must have succeeded before faults begin.
	warmUpOperations = 20
	// startWithin is how long a cluster may take to start.
	startWithin = 2 * time.Minute
	// catchUpWithin is how long nodes have by default to catch up once the clients are quiet.
	catchUpWithin = 30 * time.Second
)

// Workloads returns the names of all workloads that can be combined on this system.
func Workloads() []string {
	if runtime.GOOS != "linux" {
		return workload.Names()
	}
	return append(workload.Names(), lockWorkload)
}

// Options are what a run needs besides its spec.
type Options struct {
	Store   string    // the folder of the runs' folders
	Out     io.Writer // for messages about the progress
	Live    bool      // Out is a terminal
	Logger  hclog.Logger
	Command string // repeats the run; for the report
	// Keep keeps the nodes' data of a run that passed.
	Keep bool
	// Token is the token for a remote cluster if the spec comes from a run's folder, because the folder does not hold it.
	Token string
}

// Outcome is the result of a run.
type Outcome struct {
	Dir      string
	Began    time.Time
	Took     time.Duration
	Mode     string // of the testbed
	Report   check.Report
	Coverage nemesis.Coverage
	Figures  ledger.Figures
}

// Run executes a run and judges it. An error means that there was no run to judge. It wraps nemesis.ErrUnsupported if the cluster can have
// none of the spec's faults. The run's folder stays in any case.
func Run(ctx context.Context, spec Spec, options Options) (Outcome, error) {
	if err := spec.Validate(); err != nil {
		return Outcome{}, err
	}
	began := time.Now()
	dir, err := makeFolder(options.Store, spec.title(), began)
	if err != nil {
		return Outcome{}, err
	}
	defer giveToSudoUser(dir)
	outcome := Outcome{Dir: dir}
	if err := report.WriteJSON(dir, specFile, spec); err != nil {
		return outcome, err
	}
	r := &run{spec: spec, options: options, dir: dir, progress: newProgress(options.Out, options.Live, spec.Duration), meter: nemesis.NewMeter()}
	r.facts = facts{Began: began, Prefix: prefixOf(spec, began), Command: options.Command}
	if err := report.WriteFile(dir, historyFile, func(out io.Writer) error { return r.do(ctx, out) }); err != nil {
		return outcome, fmt.Errorf("run %s: %w", filepath.Base(dir), err)
	}
	r.progress.say("checking the recorded history (%d lines)", r.lines)
	r.Mode, r.Why, r.Nodes, r.Version, r.Exits = r.cluster.mode, r.cluster.why, r.cluster.nodes, r.cluster.version, r.cluster.exits
	r.Publishes, r.Harness = r.identities != nil, environment(spec.Binary, r.Version)
	if err := report.WriteJSON(dir, factsFile, r.facts); err != nil {
		return outcome, err
	}
	outcome, err = judgeHistory(dir, spec, r.facts, r.builder.History())
	outcome.Took = time.Since(began)
	if err == nil && outcome.Report.Verdict == check.Pass && !options.Keep {
		err = dropData(dir, r.Nodes)
	}
	return outcome, err
}

// run is a run in progress.
type run struct {
	facts
	spec       Spec
	options    Options
	dir        string
	progress   *progress
	meter      *nemesis.Meter
	identities *identityLeases // nil if nodes do not publish themselves

	cluster  *cluster
	schedule nemesis.Schedule
	builder  *history.Builder
	lines    int64
	broken   error // the first line that the builder rejected: a bug of the harness
	recorder *history.Recorder
	noting   sync.Mutex // guards Notices while there are faults
}

// follow is called with each line of the history.
func (r *run) follow(e history.Event) {
	r.lines++
	if err := r.builder.Add(e); err != nil && r.broken == nil {
		r.broken = fmt.Errorf("line %d: %w", e.Index, err)
	}
	r.meter.Follow(e)
	r.progress.follow(e)
}

// do executes the run: it starts a cluster, and then has clients, faults, healing and a quiet end.
func (r *run) do(ctx context.Context, file io.Writer) (err error) {
	r.builder = history.NewBuilder()
	r.recorder = history.NewRecorder(file, r.follow)

	r.progress.say("starting %d nodes in %s", r.spec.Nodes, r.dir)
	starting, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	if r.cluster, err = openCluster(starting, r.spec, r.dir, r.recorder.Now, r.options.Logger); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.cluster.close()) }()
	r.progress.say("mode %s", strings.TrimSuffix(r.cluster.mode+": "+r.cluster.why, ": "))
	if err := r.plan(); err != nil {
		return err
	}
	if r.cluster.listIdentities != nil && r.spec.Ending == 0 { // a run with a short end does not wait until nodes have renewed their identity Leases
		r.identities = &identityLeases{cluster: r.cluster, recorder: r.recorder}
	}
	return errors.Join(r.work(ctx), r.recorder.Flush(), r.broken)
}

// plan draws the schedule and writes it to the run's folder.
func (r *run) plan() error {
	if r.cluster.target == nil {
		return nil
	}
	options := nemesis.Options{Nodes: r.spec.Nodes, Duration: r.spec.Duration, Calm: r.spec.Calm, Interval: r.spec.Interval, Overlap: r.spec.Overlap, Target: r.cluster.target, Bursts: true,
		Loss: float64(r.spec.Holders.PacketLoss) / 100}
	for _, pair := range r.spec.Pairs {
		a, b, _ := strings.Cut(pair, "+")
		options.Pairs = append(options.Pairs, [2]string{a, b})
	}
	var err error
	plan := nemesis.Plan
	if r.spec.holds() {
		plan = nemesis.PlanTurns
	}
	if r.schedule, err = plan(r.spec.Seed, r.spec.Nemesis, options); err != nil {
		return err
	}
	if r.spec.Only != nil {
		r.schedule = r.schedule.Keep(r.spec.Only...)
	}
	r.progress.limit = max(r.progress.limit, r.schedule.PassTime())
	for _, o := range r.schedule.Omitted {
		r.progress.say("skipping fault %s: %s", o.Kind, o.Reason)
	}
	for _, e := range r.schedule.Entries {
		if !slices.Contains(r.Kinds, e.Kind) {
			r.Kinds = append(r.Kinds, e.Kind)
		}
	}
	return report.WriteFile(r.dir, scheduleFile, r.schedule.Write)
}

// work runs clients and faults, until all faults are over and all nodes have caught up.
func (r *run) work(ctx context.Context) error {
	hooks := nemesis.Hooks{Meter: r.meter, Notice: r.note, Patience: r.spec.Ending / 2}
	work, cleanUp, err := r.clients(&hooks)
	if err != nil {
		return err
	}
	if r.spec.locks() {
		work = r.withLocks(ctx, work)
	}
	background, stop := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer stop()
	tasks.Go(func() { r.printProgress(background) })
	var faults *nemesis.Nemesis
	if r.cluster.target != nil {
		faults = nemesis.New(r.cluster.target, r.recorder, hooks)
		tasks.Go(func() { faults.Observe(background) })
		tasks.Go(func() { r.Overloads = watchOverload(background, r.dir, r.cluster.target, r.recorder.Now) })
	}

	working, finish := context.WithCancel(ctx)
	tasks.Go(func() {
		defer finish()
		r.injectFaults(working, faults)
		r.progress.enter("waiting for the clients to finish")
		r.progress.say("waiting for the clients to finish")
	})
	failed := work(working)
	if failed == nil && working.Err() == nil {
		failed = errors.New("the clients stopped before the end of the run")
	}
	finish()
	stop()
	tasks.Wait()
	if faults != nil {
		r.LeftOut = faults.LeftOut()
		if r.identities != nil {
			r.identities.end(ctx, r.LeftOut)
		}
		faults.AwaitLevel(ctx, cmp.Or(r.spec.Ending, catchUpWithin))
	}
	if r.spec.Remote != nil {
		failed = errors.Join(failed, cleanUp(context.WithoutCancel(ctx)))
	}
	return errors.Join(failed, ctx.Err())
}

// clients prepares the workload, and adds its hooks. cleanUp is nil for a workload that cannot use a remote cluster.
func (r *run) clients(hooks *nemesis.Hooks) (work, cleanUp func(context.Context) error, err error) {
	if r.spec.holds() {
		work, err = r.holders(hooks)
		return work, nil, err
	}
	clients, err := workload.New(workload.Options{
		Endpoints: r.cluster.endpoints, Recorder: r.recorder, Seed: r.spec.Seed, Rate: r.spec.Rate, Clients: r.spec.Clients,
		Prefix: r.Prefix, ClientGo: true, Elections: r.spec.elections(), Ending: r.spec.Ending,
	}, r.spec.recorded()...)
	if err != nil {
		return nil, nil, err
	}
	hooks.Burst = clients.Burst
	return clients.Run, clients.Cleanup, nil
}

// injectFaults runs the schedule, and then gives the cluster time to recover.
func (r *run) injectFaults(ctx context.Context, faults *nemesis.Nemesis) {
	var recovery time.Duration
	if len(r.schedule.Entries) == 0 {
		r.progress.begin()
		wait.For(ctx, r.spec.Duration)
	} else {
		r.awaitClients(ctx)
		r.progress.begin()
		if err := faults.Run(ctx, r.schedule); err != nil {
			r.NemesisErrors = append(r.NemesisErrors, err.Error())
		}
		recovery = cmp.Or(r.spec.Recovery, afterHealing)
	}
	r.progress.enter("waiting for the cluster to recover")
	if r.identities != nil {
		r.identities.begin(ctx)
	}
	wait.For(ctx, recovery)
}

// awaitClients waits until the clients are at work, because faults without clients show nothing.
func (r *run) awaitClients(ctx context.Context) {
	waiting, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	for r.meter.Read().OK < warmUpOperations && waiting.Err() == nil {
		wait.For(waiting, 20*time.Millisecond)
	}
}

func (r *run) note(sentence string) {
	r.noting.Lock()
	defer r.noting.Unlock()
	r.Notices = append(r.Notices, sentence)
}

// printProgress writes the progress and flushes the history, until ctx ends.
func (r *run) printProgress(ctx context.Context) {
	every := time.Second
	if !r.options.Live {
		every = 10 * time.Second
	}
	for wait.For(ctx, every) {
		r.progress.tick()
		_ = r.recorder.Flush() // the last Flush returns its error again
	}
}

// prefixOf returns the prefix of the run's namespaces. A remote cluster may still hold those of other runs.
func prefixOf(spec Spec, now time.Time) string {
	if spec.Remote == nil {
		return "jepsen"
	}
	return fmt.Sprintf("jepsen-%d-%d", spec.Seed, now.Unix())
}
