package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRelaxedTimersHoldForOtherThreadsOfTheSameProcess(t *testing.T) {
	if os.Getenv("RELAX_TIMERS") != "" {
		runtime.LockOSThread()
		RelaxTimers()
		other := make(chan time.Duration)
		go func() { other <- timerSlack() }()
		name, _ := os.ReadFile("/proc/self/comm")
		fmt.Println(os.Getpid(), <-other, strings.TrimSpace(string(name)))
		return
	}
	if timerSlack() != kernelSlack {
		t.Skip("the test runs with a timer slack of its own")
	}
	program, err := os.Executable()
	require.NoError(t, err)
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(program, link))
	child := exec.Command(link, "-test.run", t.Name())
	child.Env = append(os.Environ(), "RELAX_TIMERS=1")
	out, err := child.Output()
	require.NoError(t, err)
	assert.Contains(t, string(out), fmt.Sprintln(child.Process.Pid, nodeSlack, "link"), "the process keeps its name")
}
