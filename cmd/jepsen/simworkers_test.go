package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// crashAt names a seed. A worker that would begin with it panics.
const crashAt = "JEPSEN_TEST_CRASH_AT"

// TestMain lets the pool start this binary as its worker.
func TestMain(m *testing.M) {
	if len(os.Args) < 3 || os.Args[1] != "sim" {
		flag.Parse()
		if testing.Short() {
			return
		}
		os.Exit(m.Run())
	}
	if slices.Contains(os.Args, "--seed="+os.Getenv(crashAt)) {
		_ = os.WriteFile(filepath.Join(strings.TrimPrefix(os.Args[2], "--worker="), traceFile), []byte("the last step\n"), 0o600)
		panic("log not found")
	}
	main()
}

func runTrials(t *testing.T, args ...string) (said string, code int) {
	var out bytes.Buffer
	command := rootCommand()
	command.SetOut(&out)
	command.SetErr(&out)
	command.SetArgs(append([]string{"sim"}, args...))
	code = exitCode(command.ExecuteContext(t.Context()))
	return out.String(), code
}

func TestTrialsRunInWorkers(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	said, code := runTrials(t, "--seeds", "3", "--out", out)
	assert.Zero(t, code)
	assert.Contains(t, said, "trials reached the state: command repeated in the log\n")
	assert.Contains(t, said, "PASS 3 seeds")
	assert.NoDirExists(t, out)
}

func TestAPanicFailsOneSeedAndKeepsItsTrace(t *testing.T) {
	t.Setenv(crashAt, "7")
	out := t.TempDir()
	said, code := runTrials(t, "--seed", "7", "--seeds", "3", "--keep-going", "--out", out)
	assert.Equal(t, 1, code)
	assert.Contains(t, said, "FAIL seed 7: panic: log not found; 3 seeds")
	trace, err := os.ReadFile(filepath.Join(out, "7", traceFile))
	require.NoError(t, err)
	assert.Contains(t, string(trace), "the last step\npanic: log not found")
}

func TestAnInterruptedRunSaysThatItHasNoReport(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer file.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = file
	assert.Equal(t, commandFailed, exitCode(fmt.Errorf("start n1: %w", context.Canceled)))
	printed, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	assert.Equal(t, "jepsen: interrupted; an unfinished run has no report\n", string(printed))
}
