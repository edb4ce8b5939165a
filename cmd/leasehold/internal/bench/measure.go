package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Spec says what to measure.
type Spec struct {
	// Mode is one of Modes.
	Mode string
	// Protobuf makes bodies and answers protobuf; else they are JSON.
	Protobuf bool
	// Workers is how many operations run at a time.
	Workers int
	// Connections is how many connections the workers share, spread over the nodes. 0 is one for each worker, up to 256; in the
	// modes etcd-* one for each endpoint, as kube-apiserver has. HTTP/1.1 opens more while all are busy.
	Connections int
	// Rate, in operations a second, makes an open loop: each operation has an intended start, from which its latency counts. 0 is a
	// closed loop.
	Rate float64
	// Warmup is how long the load runs before the measurement begins. Duration is how long it is measured.
	Warmup   time.Duration
	Duration time.Duration
	// Leases is the number of Leases to renew, get, list or watch.
	Leases int
	// Watchers is how many watches see every renewal, in mode watch.
	Watchers int
	// WatchByName makes each watch see only one Lease.
	WatchByName bool
}

// Modes are the kinds of load.
var Modes = []string{"echo", "renew", "create", "get", "list", "watch", "etcd-renew", "etcd-list"}

// callTimeout limits a call of etcd's protocol, and the opening of a watch.
const callTimeout = time.Minute

func (s Spec) speaksEtcd() bool { return strings.HasPrefix(s.Mode, "etcd-") }

// Validate returns an error if the Spec cannot be measured.
func (s Spec) Validate() error {
	switch {
	case !slices.Contains(Modes, s.Mode):
		return fmt.Errorf("unknown --mode %q; must be one of %s", s.Mode, strings.Join(Modes, ", "))
	case s.Workers < 1 || s.Connections < 0 || s.Rate < 0 || s.Warmup < 0:
		return errors.New("--workers must be positive, and --connections, --rate and --warmup must not be negative")
	case s.Duration <= 0:
		return errors.New("--duration must be positive")
	case s.Leases < 1:
		return errors.New("--leases must be positive")
	case s.Mode == "watch" && s.Watchers < 1:
		return errors.New("--watchers must be positive")
	case s.Mode == "watch" && s.Protobuf:
		return errors.New("--protobuf is not supported with --mode watch")
	}
	return nil
}

// Measurement is the result of one load. In mode watch, latencies are from the intended start of a renewal to each watcher.
type Measurement struct {
	Mode       string        `json:"mode"`
	Operations uint64        `json:"operations"`
	Errors     int           `json:"errors"`
	FirstError string        `json:"firstError,omitempty"`
	Elapsed    time.Duration `json:"elapsed"`
	Rate       float64       `json:"rate"` // operations a second
	P50        time.Duration `json:"p50"`
	P90        time.Duration `json:"p90"`
	P99        time.Duration `json:"p99"`
	P999       time.Duration `json:"p999"`
	Max        time.Duration `json:"max"`
	CPU        time.Duration `json:"cpu"`             // of all nodes, in the measured time; 0 when not known
	CPUPerOp   time.Duration `json:"cpuPerOperation"` // 0 when not known

	// Resident bytes of all nodes together: before the warm-up, and the most until the end. Known only with Target.PIDs.
	MemoryBefore int64 `json:"memoryBefore,omitempty"`
	MemoryPeak   int64 `json:"memoryPeak,omitempty"`
}

// cores returns how many cores the nodes kept busy, 0 when not known.
func (m Measurement) cores() float64 {
	if m.Elapsed <= 0 {
		return 0
	}
	return m.CPU.Seconds() / m.Elapsed.Seconds()
}

// workload implements one mode.
type workload interface {
	// prepare creates the Leases and connections that operate needs.
	prepare(ctx context.Context) error
	operate(ctx context.Context, worker int, intended time.Time) error
	// finish removes temporary Leases. If the mode measures latencies other than those of operate, it returns them.
	finish(ctx context.Context) (*histogram, error)
}

// Measure runs one load against the target. Mode echo measures an echo server of its own instead.
func Measure(ctx context.Context, target Target, spec Spec, progress io.Writer) (m Measurement, err error) {
	if err := spec.Validate(); err != nil {
		return Measurement{}, err
	}
	if spec.speaksEtcd() {
		var work *etcdLoad
		if work, err = newEtcdLoad(target.Etcd, spec); err != nil {
			return Measurement{}, err
		}
		m, err = run(ctx, target, spec, work, progress)
		return m, errors.Join(err, work.close(ctx))
	}
	if spec.Connections == 0 {
		spec.Connections = min(spec.Workers, 256)
	}
	spec.Leases = max(spec.Leases, spec.Workers)
	if spec.Mode == "echo" {
		echo, stop, err := startEcho(ctx)
		if err != nil {
			return Measurement{}, err
		}
		defer func() { err = errors.Join(err, stop()) }()
		target = echo
	}
	if len(target.URLs) == 0 {
		return Measurement{}, errors.New("no server to benchmark: specify --kubeconfig or --url")
	}
	clients, err := target.dial(spec.Connections)
	if err != nil {
		return Measurement{}, err
	}
	defer hangUp(clients)
	return run(ctx, target, spec, newWorkload(spec, clients), progress)
}

// run prepares a workload, drives it and finishes it.
func run(ctx context.Context, target Target, spec Spec, work workload, progress io.Writer) (Measurement, error) {
	// The client's heap is small. Without a ballast it would be collected many times a second, on the cores of the server.
	defer runtime.KeepAlive(make([]byte, 64<<20))
	cpu, err := target.meter()
	if err != nil {
		return Measurement{}, err
	}
	defer cpu.close()
	if err := work.prepare(ctx); err != nil {
		return Measurement{}, fmt.Errorf("failed to prepare mode %s: %w", spec.Mode, err)
	}

	began := time.Now()
	tell := func(done int64) {
		elapsed := time.Since(began) - spec.Warmup
		fmt.Fprintf(progress, "%-6s %3.0fs %9.0f/s\n", spec.Mode, elapsed.Seconds(), float64(done)/elapsed.Seconds())
	}
	drive := load{workers: spec.Workers, rate: spec.Rate, warmup: spec.Warmup, duration: spec.Duration}
	stopSampling := sampleMemory(target.PIDs)
	tallies, measured, err := drive.drive(ctx, work.operate, cpu.mark, tell)
	before, peak := stopSampling()
	elsewhere, finishErr := work.finish(ctx)
	if err := errors.Join(err, finishErr); err != nil {
		return Measurement{}, err
	}
	if cpu.unknown != nil {
		fmt.Fprintf(progress, "%v\n", cpu.unknown)
	}
	m := summarize(spec.Mode, tallies, elsewhere, measured, cpu.between())
	m.MemoryBefore, m.MemoryPeak = before, peak
	return m, nil
}

func summarize(mode string, tallies []*tally, elsewhere *histogram, measured window, cpu time.Duration) Measurement {
	var latency histogram
	m := Measurement{Mode: mode, CPU: cpu, Elapsed: measured.ended.Sub(measured.started)}
	for _, t := range tallies {
		latency.merge(&t.latency)
		m.Errors += t.errors
		if m.FirstError == "" && t.first != nil {
			m.FirstError = t.first.Error()
		}
	}
	if elsewhere != nil {
		latency = *elsewhere
	}
	m.Operations = latency.count
	m.Rate = float64(latency.count) / m.Elapsed.Seconds()
	m.P50, m.P90, m.P99, m.P999 = latency.quantile(0.5), latency.quantile(0.9), latency.quantile(0.99), latency.quantile(0.999)
	m.Max = latency.max
	if latency.count > 0 {
		m.CPUPerOp = cpu / time.Duration(latency.count)
	}
	return m
}
