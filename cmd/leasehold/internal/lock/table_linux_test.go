package lock

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
)

// tool is a column of the table.
type tool struct {
	name      string
	addresses []string
	start     func(s *scene, addresses []string, line string) *process
}

// TestTable prints the table of docs/reference/measurements.md; make lock-table runs it. It asserts no time.
func TestTable(t *testing.T) {
	skip.Slow(t)
	etcdctl := os.Getenv("LEASEHOLD_LOCK_ETCDCTL") // the program and its flags for TLS
	if etcdctl == "" {
		t.Skip("make lock-table runs this")
	}
	s := startServer(t)
	_, nodes := s.raftLeader(t)
	slices.Sort(nodes) // both tools know all nodes, and use no balancer
	tools := []tool{{"leasehold", nodes, func(s *scene, addresses []string, line string) *process {
		return s.start(s.shell(`exec leasehold lock $LEASE -q "$@" -- `+line+` <<<input`, s.via(addresses...)))
	}}, {"etcdctl", strings.Split(os.Getenv("LEASEHOLD_LOCK_ETCD"), ","), func(s *scene, addresses []string, line string) *process {
		command := s.shell(`exec `+etcdctl+` --endpoints "$1" lock --ttl 15 $LEASE -- `+line+` <<<input`, "https://"+strings.Join(addresses, ",https://"))
		command.SysProcAttr.Credential = nil // its key is this user's
		return s.start(command)
	}}}

	var cells sync.Map
	took := map[string][]time.Duration{}
	for range 101 {
		for _, tool := range tools {
			took[tool.name] = append(took[tool.name], s.scene(t).timeHandOver(tool))
		}
	}
	for name, times := range took {
		slices.Sort(times)
		at := func(percent int) float64 { return times[len(times)*percent/100].Seconds() * 1000 }
		cells.Store("clean exit"+name, fmt.Sprintf("%.1f ms (quartiles %.1f, %.1f)", at(50), at(25), at(75)))
	}
	each := func(do func(*devtest.Relay)) func(*process, []*devtest.Relay) {
		return func(_ *process, links []*devtest.Relay) {
			for _, l := range links {
				do(l)
			}
		}
	}
	send := func(signal syscall.Signal) func(*process, []*devtest.Relay) {
		return func(a *process, _ []*devtest.Relay) { a.signal(signal, a.pid()) }
	}
	fault := func(line string, strike func(*process, []*devtest.Relay)) func(*scene, tool) string {
		return func(s *scene, tool tool) string { return s.timeFault(tool, line, strike) }
	}
	output := func(line string) func(*scene, tool) string {
		return func(s *scene, tool tool) string {
			p := tool.start(s, tool.addresses, line)
			return fmt.Sprintf("status %d, %q", p.status(), p.Output())
		}
	}
	rows := []struct {
		name    string
		measure func(*scene, tool) string
	}{
		{"clean exit", nil},
		{"kill -9 wrapper", fault("work A", send(syscall.SIGKILL))},
		{"SIGSTOP wrapper", fault("work A", send(syscall.SIGSTOP))},
		{"server silent", fault("work A", each((*devtest.Relay).Cut))},
		{"server refuses connections", fault("work A", each((*devtest.Relay).Close))},
		{"SIGTERM, script with a child", fault("sh -c 'work A; :'", send(syscall.SIGTERM))},
		{"exit 7", output("sh -c 'exit 7'")},
		{"stdin", output("cat")},
		{"fencing token", output("sh -c 'echo $LEASE_TOKEN$ETCD_LOCK_REV'")},
	}
	// The worst case of client-go leaves half a second, which is too little for a busy machine in TestLock.
	scenes := map[string]func(*scene){"AnElectorWithoutATimeoutGetsItsTime": func(s *scene) { s.electorLeads(0) }}
	for _, row := range rows[1:] {
		for _, tool := range tools {
			scenes[row.name+" "+tool.name] = func(s *scene) { cells.Store(row.name+tool.name, row.measure(s, tool)) }
		}
	}
	s.together(t, scenes)
	fmt.Println("| | leasehold lock | etcdctl lock |")
	for _, row := range rows {
		ours, _ := cells.Load(row.name + tools[0].name)
		theirs, _ := cells.Load(row.name + tools[1].name)
		fmt.Printf("| %s | %v | %v |\n", row.name, ours, theirs)
	}
}

// timeHandOver returns the time between two runs of date: as the end of one command, and as the next command.
func (s *scene) timeHandOver(tool tool) time.Duration {
	require.NoError(s.t, syscall.Mkfifo(filepath.Join(s.dir, "end"), 0o644))
	a := tool.start(s, tool.addresses, `sh -c 'read x < end; exec date +%s%N'`)
	end, err := os.OpenFile(filepath.Join(s.dir, "end"), os.O_WRONLY, 0) // returns when A runs
	require.NoError(s.t, err)
	b := tool.start(s, tool.addresses, `date +%s%N`)
	time.Sleep(700 * time.Millisecond) // etcdctl does not say when it waits
	require.NoError(s.t, end.Close())
	printed := func(p *process) time.Duration {
		require.Zero(s.t, p.status())
		nanoseconds, err := strconv.Atoi(strings.TrimSpace(p.Output()))
		require.NoError(s.t, err)
		return time.Duration(nanoseconds)
	}
	return printed(b) - printed(a)
}

// timeFault returns when A's command ended and when B's started, in seconds after a fault. It looks for 40 s.
func (s *scene) timeFault(tool tool, line string, strike func(a *process, links []*devtest.Relay)) string {
	var links []*devtest.Relay
	var addresses []string
	for i, address := range tool.addresses {
		links = append(links, s.link(address))
		addresses = append(addresses, links[i].Address())
	}
	a := tool.start(s, addresses, line)
	first := s.awaitWork("A")
	tool.start(s, tool.addresses, "work B")
	s.awaitWorkUntil("A", first.at+7*time.Second)
	at := guard.Now()
	strike(a, links)
	time.Sleep(40 * time.Second)
	ended, started := fmt.Sprintf("%.1f", max(0, s.last("A").at-at).Seconds()), "never"
	if s.runs(first.pid) {
		ended = "runs on"
	}
	if b := s.lines("B"); len(b) > 0 {
		if started = fmt.Sprintf("%.1f", (b[0].at - at).Seconds()); b[0].at < s.last("A").at {
			started += ", OVERLAP"
		}
	}
	return ended + " / " + started
}
