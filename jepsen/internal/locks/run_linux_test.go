package locks

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/wait"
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
	assert.Contains(t, j.Result.Findings[0].Sentence, "(kill-wrapper) still ran")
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
