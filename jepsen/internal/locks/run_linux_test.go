package locks

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// noLink is the link of a wrapper that needs no server.
type noLink struct{}

func (noLink) URLs() []string { return []string{"unused"} }
func (noLink) Silence()       {}
func (noLink) Refuse()        {}
func (noLink) Heal() error    { return nil }
func (noLink) Close()         {}

func TestAnUnsafeWrapperIsCaughtAndLeavesNoProcess(t *testing.T) {
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	overlapped := make(chan struct{})
	go func() {
		defer close(overlapped)
		wait.Poll(t.Context(), tick, time.Minute, func() bool {
			j, _ := Judge(os.DirFS(dir), 0)
			return j.Overlaps == 2
		})
	}()
	o := Options{Binary: "testdata/unsafe", Dir: dir, Secrets: dir, NewLink: func() (Link, error) { return noLink{}, nil }, Now: func() int64 { return 0 }}
	require.NoError(t, runLocks(t.Context(), overlapped, o, []fault{faultNamed("kill-wrapper"), faultNamed(orphan)}))

	j, err := Judge(os.DirFS(dir), 0)
	require.NoError(t, err)
	assert.GreaterOrEqual(t, j.Overlaps, 2)
	assert.Contains(t, j.Result.Findings[0].Sentence, "(kill-wrapper) was still running")
	assert.True(t, wait.Poll(t.Context(), tick, time.Minute, func() bool {
		commands, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, file := range commands {
			if line, _ := os.ReadFile(file); bytes.Contains(line, []byte(dir)) {
				return false
			}
		}
		return true
	}), "a process is left")
}

// fatalLink kills a contender's processes when it is healed, as a wrapper does that learns late of its loss.
type fatalLink struct {
	noLink
	group int
}

func (l fatalLink) Heal() error { return syscall.Kill(-l.group, syscall.SIGKILL) }

func TestACommandThatRunsUntilItsFaultIsHealedIsCaught(t *testing.T) {
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip(err)
	}
	late := fault{name: "silent", lasts: true, strike: func(c *contender) {
		c.link = fatalLink{group: c.wrapper.Pid}
		send(syscall.SIGKILL, c.wrapper) // frees the lock, and leaves the command running
	}}
	dir, healed := t.TempDir(), make(chan struct{})
	close(healed)
	o := Options{Binary: "testdata/unsafe", Dir: dir, Secrets: dir, NewLink: func() (Link, error) { return noLink{}, nil }, Now: func() int64 { return 0 }}
	require.NoError(t, runLocks(t.Context(), healed, o, []fault{late}))

	j, err := Judge(os.DirFS(dir), 0)
	require.NoError(t, err)
	require.Positive(t, j.Overlaps)
	assert.Contains(t, fmt.Sprint(j.Result.Findings), "(silent) was still running")
}
