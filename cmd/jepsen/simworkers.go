package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/sim"
)

const (
	traceFile = "trace.log"
	// seedsPerWorker bounds the memory of a worker: dead nodes leave goroutines behind.
	seedsPerWorker = 100
	// standstill is the real time after which a trial counts as hung.
	standstill = 2 * time.Minute
)

// workerPool runs trials in child processes. A panic on one of Raft's goroutines then fails one seed, and not the run.
type workerPool struct {
	jobs      int
	out       string
	histories bool
	stderr    io.Writer

	options sim.Options
	stop    context.CancelFunc

	mu     sync.Mutex // guards what follows, and stderr
	given  int        // seeds that workers have got
	result sim.Result
}

// run is sim.Run for trials.
func (p *workerPool) run(ctx context.Context, o sim.Options) (sim.Result, error) {
	began := time.Now()
	p.options = o
	ctx, p.stop = context.WithCancel(ctx)
	defer p.stop()
	var jobs sync.WaitGroup
	failures := make([]error, min(p.jobs, o.Seeds))
	for i := range failures {
		jobs.Go(func() {
			if failures[i] = p.job(ctx); failures[i] != nil {
				p.stop()
			}
		})
	}
	jobs.Wait()
	if err := cmp.Or(failures...); err != nil {
		return p.result, err
	}
	if p.result.Bubbles < o.Seeds && len(p.result.Failures) == 0 {
		return p.result, fmt.Errorf("interrupted after %d of %d seeds; none had failed", p.result.Bubbles, o.Seeds)
	}
	p.result.Took = time.Since(began)
	p.result.Conclude()
	return p.result, nil
}

// job runs one worker after another until no seed is left.
func (p *workerPool) job(ctx context.Context) error {
	for first, count := p.take(); count > 0 && ctx.Err() == nil; {
		done, err := p.worker(ctx, first, count)
		if err != nil {
			return err
		}
		if first, count = first+uint64(done), count-done; count == 0 {
			first, count = p.take()
		}
	}
	return nil
}

func (p *workerPool) take() (first uint64, count int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, count = p.options.Seed+uint64(p.given), min(seedsPerWorker, p.options.Seeds-p.given)
	p.given += count
	return first, count
}

// worker runs one process, which ends at its first failure, and returns how many seeds have a result.
func (p *workerPool) worker(ctx context.Context, first uint64, count int) (done int, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	if runtime.GOOS == "linux" {
		self = "/proc/self/exe" // a build may have replaced the file, and the ledger names the commit of this process
	}
	scratch, err := scratchDir()
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(scratch)
	child := exec.CommandContext(ctx, self, "sim", "--worker="+scratch, "--out="+p.out, fmt.Sprint("--histories=", p.histories),
		fmt.Sprint("--seed=", first), fmt.Sprint("--seeds=", count), fmt.Sprint("--nodes=", p.options.Nodes), fmt.Sprint("--move=", p.options.Move))
	child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // an interrupt from the terminal is for this process alone
	var said bytes.Buffer
	child.Stderr = &said
	output, ended := child.Output()
	for line := range bytes.Lines(output) {
		var b sim.Bubble
		if json.Unmarshal(line, &b) == nil { // a killed worker may leave half a line
			p.add(b)
			done++
		}
	}
	cause, _, _ := strings.Cut(said.String(), "\n")
	switch {
	case ended == nil || ctx.Err() != nil:
		return done, nil
	case child.ProcessState == nil || child.ProcessState.ExitCode() == commandFailed || done == count:
		return done, errors.New(cmp.Or(strings.TrimPrefix(cause, "jepsen: "), ended.Error()))
	}
	seed := first + uint64(done)
	p.add(sim.Bubble{Seed: seed, Report: check.Report{Verdict: check.Broken, Sentence: cmp.Or(cause, ended.Error())}})
	trace, err := os.ReadFile(filepath.Join(scratch, traceFile))
	kept := p.tracePath(seed)
	return done + 1, errors.Join(err, os.MkdirAll(filepath.Dir(kept), 0o755), os.WriteFile(kept, append(trace, said.Bytes()...), 0o644))
}

func (p *workerPool) add(b sim.Bubble) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.result.Add(b)
	if b.Report.Verdict != check.Pass {
		fmt.Fprintf(p.stderr, "seed %d: %s (trace: %s)\n", b.Seed, b.Report.Sentence, p.tracePath(b.Seed))
		if !p.options.KeepGoing {
			p.stop()
		}
	}
	if p.result.Bubbles%1000 == 0 {
		fmt.Fprintf(p.stderr, "%d of %d trials finished, %d failed\n", p.result.Bubbles, p.options.Seeds, len(p.result.Failures))
	}
}

func (p *workerPool) tracePath(seed uint64) string {
	return filepath.Join(p.out, fmt.Sprint(seed), traceFile)
}

// scratchDir makes a directory in memory if it can: the syncs of a real disk would take most of the time.
func scratchDir() (string, error) {
	if dir, err := os.MkdirTemp("/dev/shm", "jepsen-sim"); err == nil {
		return dir, nil
	}
	return os.MkdirTemp("", "jepsen-sim")
}

// work is the worker's side. It prints each result as a line of JSON, and keeps the trace of the running trial in scratch.
func work(ctx context.Context, stdout io.Writer, o sim.Options, scratch string) error {
	trace, err := os.OpenFile(filepath.Join(scratch, traceFile), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer trace.Close()
	debug.SetGCPercent(1000) // the heap of a trial is small
	debug.SetTraceback("all")
	hung := time.AfterFunc(standstill, func() { panic("the trial hung: simulated time stands still") })
	defer hung.Stop()
	var failure error
	o.Scratch, o.Trace = scratch, trace
	o.Progress = func(b sim.Bubble, _ sim.Result) {
		hung.Reset(standstill)
		failure = cmp.Or(failure, json.NewEncoder(stdout).Encode(b), trace.Truncate(0))
	}
	_, err = sim.Run(ctx, o)
	return cmp.Or(err, failure)
}
