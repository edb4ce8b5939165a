package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// Suite measures all cases in several rounds, in turn, so that a machine that is slow for a while affects all cases alike.
type Suite struct {
	Rounds   int
	Warmup   time.Duration
	Duration time.Duration
	BasePort int
	// Large adds the cases with 100,000 Leases.
	Large bool
	// Rows picks cases by their keys. Empty means all.
	Rows []string
	// Against is another binary of Leasehold, whose cluster is measured in turn with this one's.
	Against string
	// Etcd, if it has endpoints, is measured in turn with Leasehold's etcd port. EtcdPIDs are its processes.
	Etcd     Etcd
	EtcdPIDs []int
	// EtcdBinary replaces both: the suite starts three members of it.
	EtcdBinary string
}

// againstOffset is from the base port to that of the other binary's cluster.
const againstOffset = 10

// Run starts a development cluster of three nodes, measures the cases and stops the cluster. It prints each measurement to raw at
// once, and the tables of medians to out.
func (s Suite) Run(ctx context.Context, out, raw io.Writer) error {
	apiCases, etcdCases, err := s.cases()
	if err != nil {
		return err
	}
	if err := s.check(ctx); err != nil {
		return err
	}
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	var tables bytes.Buffer
	if len(apiCases) > 0 {
		err = s.runAPI(ctx, binary, apiCases, &tables, raw)
	}
	if len(etcdCases) > 0 && err == nil {
		err = s.runEtcd(ctx, binary, etcdCases, &tables, raw)
	}
	if tables.Len() > 0 {
		fmt.Fprintf(out, "medians of %d rounds of %s each; CPU and memory are totals for all nodes\n%s", s.Rounds, s.Duration, &tables)
	}
	return err
}

// check finds wrong settings before anything starts.
func (s Suite) check(ctx context.Context) error {
	if s.Rounds < 1 || s.Duration <= 0 || s.Warmup < 0 {
		return errors.New("--rounds and --duration must be positive, and --warmup must not be negative")
	}
	if s.Against != "" {
		if _, err := exec.LookPath(s.Against); err != nil {
			return fmt.Errorf("--against: %w", err)
		}
	}
	if s.EtcdBinary != "" {
		if len(s.Etcd.Endpoints) > 0 || len(s.EtcdPIDs) > 0 {
			return errors.New("--etcd-binary cannot be used with --etcd-endpoints or --etcd-pids")
		}
		if _, err := exec.LookPath(s.EtcdBinary); err != nil {
			return fmt.Errorf("--etcd-binary: %w", err)
		}
	}
	if len(s.Etcd.Endpoints) == 0 && len(s.EtcdPIDs) == 0 {
		return nil
	}
	if _, _, err := readProcesses(s.EtcdPIDs); err != nil {
		return fmt.Errorf("--etcd-pids: %w", err)
	}
	return s.Etcd.check(ctx)
}

// runAPI measures the coordination API of this binary, and of the other one if there is one.
func (s Suite) runAPI(ctx context.Context, binary string, cases []suiteCase, out, raw io.Writer) (err error) {
	binaries, sides := []string{binary}, []string{"this"}
	if s.Against != "" {
		binaries, sides = append(binaries, s.Against), append(sides, "other")
	}
	clusters := make([]*devCluster, len(sides))
	for i := range clusters {
		if clusters[i], err = startCluster(ctx, binaries[i], s.BasePort+i*againstOffset, raw); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, clusters[i].close()) }()
	}
	medians, err := s.inTurn(cases, sides, raw, func(side int, spec Spec) (Measurement, error) {
		return Measure(ctx, clusters[side].Target, spec, io.Discard)
	})
	if err != nil {
		return err
	}
	var rows []row
	var figures []figure
	yardsticks := map[string]Measurement{}
	for i, c := range cases {
		rows = append(rows, row{c.name, c.yardstick, medians[i][0]})
		yardsticks[c.key] = medians[i][0]
		figures = append(figures, compare(c.name, medians[i])...)
	}
	if err := printTable(out, rows, yardsticks); err != nil {
		return err
	}
	memory := figure{row: "after all rounds", name: "resident memory", format: megabytes}
	for i, cluster := range clusters {
		sizes, err := cluster.resident(ctx)
		if err != nil {
			fmt.Fprintln(raw, err) // not every system has the metric
			continue
		}
		fmt.Fprintf(out, "resident memory of each node after all rounds (%s binary):", sides[i])
		for _, size := range sizes {
			fmt.Fprint(out, " ", megabytes(float64(size)))
			memory.values[i] += float64(size)
		}
		fmt.Fprintln(out)
	}
	if s.Against == "" {
		return nil
	}
	return printComparison(out, sides, append(figures, memory))
}

// runEtcd compares the etcd port with an etcd. It starts a new cluster, whose memory holds nothing from other cases.
func (s Suite) runEtcd(ctx context.Context, binary string, cases []suiteCase, out, raw io.Writer) (err error) {
	own, err := startCluster(ctx, binary, s.BasePort, raw, "--kubernetes")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, own.close()) }()
	if own.Etcd, err = own.etcd(); err != nil {
		return err
	}
	sides, targets := []string{"Leasehold", "etcd"}, []Target{own.Target, {Etcd: s.Etcd, PIDs: s.EtcdPIDs}}
	if s.EtcdBinary != "" {
		var other *etcdCluster
		if other, err = startEtcd(ctx, s.EtcdBinary, s.BasePort); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, other.close()) }()
		targets[1] = other.Target
	}
	var figures []figure
	for _, c := range cases {
		medians, err := s.runEtcdCase(ctx, c, sides, targets, raw)
		if err != nil {
			return err
		}
		figures = append(figures, compare(c.name, medians[0])...)
	}
	return printComparison(out, sides, figures)
}

// runEtcdCase runs all rounds of one case on the same keys, since creating them can take longer than measuring.
func (s Suite) runEtcdCase(ctx context.Context, c suiteCase, sides []string, targets []Target, raw io.Writer) (_ [][2]Measurement, err error) {
	loads := make([]*etcdLoad, len(targets))
	for i, target := range targets {
		if loads[i], err = newEtcdLoad(target.Etcd, c.spec); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, loads[i].close(ctx)) }()
	}
	return s.inTurn([]suiteCase{c}, sides, raw, func(side int, spec Spec) (Measurement, error) {
		return run(ctx, targets[side], spec, loads[side], io.Discard)
	})
}

// inTurn measures each case on one or two sides in every round, and returns the medians by case and side. The sides take turns to go
// first, so that work left over from a load, such as a snapshot, disturbs both alike.
func (s Suite) inTurn(cases []suiteCase, sides []string, raw io.Writer, measure func(side int, spec Spec) (Measurement, error)) ([][2]Measurement, error) {
	found := make([][2][]Measurement, len(cases))
	for round := range s.Rounds {
		fmt.Fprintf(raw, "round %d of %d\n", round+1, s.Rounds)
		for i, c := range cases {
			for turn := range sides {
				side := (round + turn) % len(sides)
				m, err := measure(side, c.spec)
				if err != nil {
					return nil, fmt.Errorf("%s (%s): %w", c.name, sides[side], err)
				}
				found[i][side] = append(found[i][side], m)
				fmt.Fprintf(raw, "  %-24s %-9s %8.0f ops/s  p50 %s  p99 %s  CPU %s/op  %s cores  errors %d %s\n",
					c.name, sides[side], m.Rate, short(m.P50), short(m.P99), short(m.CPUPerOp), cores(m.cores()), m.Errors, printable.Line(m.FirstError))
			}
		}
	}
	medians := make([][2]Measurement, len(cases))
	for i := range found {
		medians[i] = [2]Measurement{median(found[i][0]), median(found[i][1])}
	}
	return medians, nil
}
