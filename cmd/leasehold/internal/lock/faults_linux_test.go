package lock

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
)

// TestLock runs the real program with real durations. It judges by what the commands write, and only logs how long things took.
func TestLock(t *testing.T) {
	skip.Slow(t)
	s := startServer(t)
	scenes := map[string]func(*scene){
		"ACleanExitHandsOver":                      func(s *scene) { s.t.Log("after", s.cleanHandOver()) },
		"ACleanExitHandsOverWithoutAWatch":         func(s *scene) { s.t.Log("after", s.cleanHandOver(s.withoutWatch())) },
		"ASilentLinkEndsTheCommand":                func(s *scene) { s.cutOff((*devtest.Relay).Cut) },
		"ARefusedLinkEndsTheCommand":               func(s *scene) { s.cutOff((*devtest.Relay).Close) },
		"AnOutageOfFiveSecondsEndsNothing":         (*scene).shortOutage,
		"TheFirstNodeMayFreeze":                    func(s *scene) { s.firstNodeFails((*devtest.Relay).Cut) },
		"TheFirstNodeMayDie":                       func(s *scene) { s.firstNodeFails((*devtest.Relay).Close) },
		"AnElectorFollowsAHolderThatIsCutOff":      (*scene).electorFollows,
		"AnElectorThatIsCutOffGetsItsTime":         func(s *scene) { s.electorLeads(5 * time.Second) },
		"OneKeyRunsOnce":                           (*scene).oneKey,
		"NoWaitYieldsToTheLivingAndFollowsTheDead": (*scene).noWait,
		"ADeletionEndsTheCommandButNotTheWait":     (*scene).deletion,
		"ALostAcquisitionIsRepeated":               (*scene).lostAcquisition,
		"ALateAcquisitionStartsNothing":            (*scene).lateAcquisition,
		"ASignalDuringAcquisitionUndoesIt":         (*scene).signalDuringAcquisition,
		"ASlowShutdownKeepsTheLease":               (*scene).slowShutdown,
	}
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		for _, whom := range []string{"Wrapper", "Guard", "Both"} {
			name := map[syscall.Signal]string{syscall.SIGKILL: "Kill", syscall.SIGSTOP: "Stop"}[signal] + whom
			scenes[name+"EndsAGrandchild"] = func(s *scene) { s.strike(signal, whom, "work A deaf") }
			if whom != "Both" {
				scenes[name+"EndsAnotherSession"] = func(s *scene) { s.strike(signal, whom, "setsid work A deaf") }
			}
		}
	}
	maps.Copy(scenes, manners)
	maps.Copy(scenes, examples)
	maps.Copy(scenes, unattended)
	maps.Copy(scenes, renewals)
	maps.Copy(scenes, stops)
	s.together(t, scenes)
	s.together(t, map[string]func(*scene){"FiveContendersCountWhileTheRaftLeaderIsKilled": (*scene).count})
}

func (s *scene) cleanHandOver(flags ...string) time.Duration {
	a := s.holder("work A")
	s.waiter("B", flags...)
	s.signal(syscall.SIGUSR1, s.last("A").pid)
	assert.Zero(s.t, a.status())
	return s.handOver("A", "B")
}

func (s *scene) strike(signal syscall.Signal, whom, grandchild string) {
	a := s.holder("sh -c '" + grandchild + "; :'")
	s.waiter("B")
	struck := map[string][]int{"Wrapper": {a.pid()}, "Guard": {s.child(a.pid())}, "Both": {s.child(a.pid()), a.pid()}}[whom]
	at := guard.Now()
	for _, pid := range struck {
		devtest.Pause(s.t, pid) // so that neither reacts to the other's end
	}
	s.signal(signal, struck...)
	s.handOver("A", "B")
	s.logTimes(at)
	if signal == syscall.SIGSTOP || whom == "Guard" {
		_ = a.Command.Process.Signal(syscall.SIGCONT) // fails if it has ended
		assert.Equal(s.t, statusLost, a.status())
		s.awaitWorkUntil("B", guard.Now()+time.Second)
	}
}

func (s *scene) logTimes(fault time.Duration) {
	s.t.Logf("A ended after %.1f s, B started after %.1f s", max(0, s.last("A").at-fault).Seconds(), (s.awaitWork("B").at - fault).Seconds())
}

func (s *scene) cutOff(cut func(*devtest.Relay)) {
	l := s.link(s.address())
	a := s.holder("work A deaf", s.via(l.Address()))
	s.waiter("B")
	at := guard.Now()
	cut(l)
	s.handOver("A", "B")
	s.logTimes(at)
	assert.Equal(s.t, statusLost, a.status())
	assert.Contains(s.t, a.Output(), "lost the Lease, and terminated the command: https://"+l.Address())
}

func (s *scene) shortOutage() {
	l := s.link(s.address())
	s.holder("work A", s.via(l.Address()))
	s.waiter("B")
	s.awaitWorkUntil("A", guard.Now()+12*time.Second) // the starts of the other scenes could lengthen the outage
	at := guard.Now()
	l.Cut()
	s.awaitWorkUntil("A", at+5*time.Second)
	l.Heal()
	s.awaitWorkUntil("A", at+17*time.Second)
	assert.Empty(s.t, s.lines("B"))
}

func (s *scene) firstNodeFails(fail func(*devtest.Relay)) {
	first := s.link(s.address())
	addresses := []string{first.Address()}
	for range 3 { // one after the other, these would use up the holder's time
		silent := s.link(s.address())
		silent.Cut()
		addresses = append(addresses, silent.Address())
	}
	nodes := s.via(append(addresses, s.address())...)
	s.holder("work A", nodes)
	b := s.waiter("B", nodes)
	fail(first)
	s.awaitWorkUntil("A", guard.Now()+16*time.Second)
	s.signal(syscall.SIGUSR1, s.last("A").pid)
	s.handOver("A", "B")
	s.signal(syscall.SIGTERM, b.pid())
	require.Equal(s.t, 128+15, b.status())
	assert.Zero(s.t, s.lock("true", nodes, "--wait=0").status())
}

// elect runs client-go's elector with its default timings and ReleaseOnCancel. It works like the others while it leads.
func (s *scene) elect(name, address string, timeout time.Duration) {
	config := s.config(address)
	config.Timeout = timeout
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(s.t, err)
	go leaderelection.RunOrDie(klog.NewContext(s.t.Context(), logr.Discard()), leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: "default", Name: s.lease},
			Client:    coordination.NewForConfigOrDie(config), LockConfig: resourcelock.ResourceLockConfig{Identity: name},
		},
		LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second, ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{OnStoppedLeading: func() {}, OnStartedLeading: func(ctx context.Context) {
			for ; ctx.Err() == nil; time.Sleep(tick) {
				writeLine(log, name, 0, "")
			}
		}},
	})
}

func (s *scene) electorFollows() {
	l := s.link(s.address())
	s.holder("work A deaf", s.via(l.Address()))
	s.elect("B", s.address(), 0)
	s.awaitWorkUntil("A", guard.Now()+3*time.Second)
	at := guard.Now()
	l.Cut()
	s.handOver("A", "B")
	s.logTimes(at)
}

// electorLeads cuts off an elector, which then works on for 12 s and the timeout of its release, which is at most 10 s.
func (s *scene) electorLeads(timeout time.Duration) {
	l := s.link(s.address())
	s.elect("A", l.Address(), timeout)
	s.awaitWork("A")
	s.waiter("B")
	at := guard.Now()
	l.Cut()
	s.handOver("A", "B")
	s.logTimes(at)
}

func (s *scene) count() {
	leader, addresses := s.raftLeader(s.t)
	s.write("count", "0\n")
	s.write("raise", `n=$(cat count); echo $LEASE_TOKEN >> tokens; echo $((n + 1)) > count`)
	var all []*process
	for range 5 {
		all = append(all, s.start(s.shell(`for i in $(seq 20); do leasehold lock $LEASE "$@" -- ./raise || exit; done`, s.via(addresses...))))
	}
	s.await("ten turns", func() bool { return strings.Count(s.read("tokens"), "\n") >= 10 })
	s.signal(syscall.SIGKILL, leader)
	require.Less(s.t, strings.Count(s.read("tokens"), "\n"), 100, "the kill came too late")
	for _, p := range all {
		assert.Zero(s.t, p.status())
	}
	assert.Equal(s.t, "100\n", s.read("count"))
	var tokens []int
	for text := range strings.FieldsSeq(s.read("tokens")) {
		token, err := strconv.Atoi(text)
		require.NoError(s.t, err)
		tokens = append(tokens, token)
	}
	assert.IsIncreasing(s.t, tokens)
}

func (s *scene) oneKey() {
	run := func(key string) *process { return s.lock(fmt.Sprintf(`sh -c 'echo %s >> runs'`, key), "--once", key) }
	all := []*process{run("day-2"), run("day-2"), run("day-2")}
	all[0].status()
	for _, p := range append(all, run("day-2"), run("day-2")) {
		assert.Zero(s.t, p.status())
	}
	assert.Equal(s.t, guard.StatusFailed, run("day-1").status())
	assert.Zero(s.t, run("day-3").status())
	assert.Equal(s.t, "day-2\nday-3\n", s.read("runs"))
}

func (s *scene) noWait() {
	a := s.holder("work A")
	assert.Equal(s.t, statusBusy, s.lock("work busy", "--wait=0").status())
	assert.Equal(s.t, statusBusy, s.lock("work busy", "--wait=3s").status())
	assert.Empty(s.t, s.lines("busy"))
	s.signal(syscall.SIGKILL, a.pid())
	a.status()
	s.await("the end of A", func() bool { return !s.runs(s.last("A").pid) })
	s.lock("work B", "--wait=0")
	s.handOver("A", "B")
}

func (s *scene) deletion() {
	a := s.holder("work A deaf")
	s.waiter("B")
	at := guard.Now()
	require.NoError(s.t, s.leases().Delete(s.t.Context(), s.lease, *metav1.NewDeleteOptions(0)))
	assert.Equal(s.t, statusLost, a.status())
	assert.Contains(s.t, a.Output(), "taken or deleted")
	s.handOver("A", "B")
	s.logTimes(at)
	assert.Greater(s.t, s.awaitWork("B").at-at, 15*time.Second)
}

// firstWriteAnswered returns the flag for a link on which the first write takes effect at once. written is closed then, and the answer
// waits until answer is called. There is no watch, which would show the write.
func (s *scene) firstWriteAnswered() (flag string, written <-chan struct{}, answer func()) {
	done, released := make(chan struct{}), make(chan struct{})
	var writes atomic.Int32
	flag = s.through(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		switch {
		case r.URL.Query().Has("watch"):
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodGet || writes.Add(1) > 1:
			server.ServeHTTP(w, r)
		default:
			held := httptest.NewRecorder()
			server.ServeHTTP(held, r.WithContext(s.t.Context()))
			close(done)
			select {
			case <-released:
			case <-r.Context().Done():
			}
			maps.Copy(w.Header(), held.Header())
			w.WriteHeader(held.Code)
			_, _ = io.Copy(w, held.Body)
		}
	})
	return flag, done, sync.OnceFunc(func() { close(released) })
}

func (s *scene) awaitClosed(done <-chan struct{}) {
	select {
	case <-done:
	case <-time.After(patience):
		require.FailNow(s.t, "nothing was written")
	}
}

func (s *scene) lostAcquisition() {
	flag, _, _ := s.firstWriteAnswered()
	s.holder("work A", flag, "--once=key")
	s.waiter("B")
	s.awaitWorkUntil("A", guard.Now()+16*time.Second)
	assert.Empty(s.t, s.lines("B"))
}

// lateAcquisition stops a wrapper between its write and the answer, until another holds the Lease.
func (s *scene) lateAcquisition() {
	flag, written, answer := s.firstWriteAnswered()
	late := s.lock("work late", flag)
	s.awaitClosed(written)
	devtest.Pause(s.t, late.pid())
	answer()
	s.holder("work A")
	s.signal(syscall.SIGCONT, late.pid())
	late.awaitOutput("waiting")
	assert.Empty(s.t, s.lines("late"))
}

func (s *scene) signalDuringAcquisition() {
	flag, written, _ := s.firstWriteAnswered()
	a := s.lock("work A", flag, "--once=key")
	s.awaitClosed(written)
	s.signal(syscall.SIGTERM, a.pid())
	assert.Equal(s.t, 128+15, a.status())
	assert.Empty(s.t, s.log())
	lease, err := s.leases().Get(s.t.Context(), s.lease, metav1.GetOptions{})
	require.NoError(s.t, err)
	assert.Empty(s.t, *lease.Spec.HolderIdentity)
	assert.Empty(s.t, lease.Annotations)
}

func (s *scene) slowShutdown() {
	a := s.holder("work A slow")
	s.waiter("B")
	at := guard.Now()
	s.signal(syscall.SIGTERM, a.pid())
	assert.Zero(s.t, a.status())
	s.handOver("A", "B")
	assert.GreaterOrEqual(s.t, s.last("A").at-at, 30*time.Second)
}
