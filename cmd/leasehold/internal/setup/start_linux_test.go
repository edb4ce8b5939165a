package setup

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

func TestPrintedStepsStartOneNodeInItsOwnProcessGroupAndStopIt(t *testing.T) {
	documented := manual.Read(t, "../../../../docs/reference/manual-setup.md").Section("Install without the package").Code("text", "")
	t.Chdir(t.TempDir())
	steps := run(t, "init --no-package 127.0.0.1")
	step := func(pattern string) string { return regexp.MustCompile(pattern + ".*\n").FindString(steps) }
	start, stop := step("kill -0"), step(`kill \$`)
	assert.Equal(t, strings.Fields(start), strings.Fields(documented))

	// The node reports its process group, which Ctrl-C in the caller must not reach.
	require.NoError(t, os.WriteFile("leasehold", []byte("#!/bin/sh\ncut -d ' ' -f 5 /proc/$$/stat >group\nexec sleep 30\n"), 0o700))
	cycle := start + `test "$(cat group)" = "$(cat leasehold-n1/pid)" && echo own group` + "\n" + start + stop + "wait $!; echo $?\n"
	script := "PATH=$PWD:$PATH; mkdir leasehold-n1; mkfifo group\n" + cycle + "set -m # as in an interactive shell\n" + cycle
	out, err := exec.Command("bash", "-c", script).Output()
	require.NoError(t, err)
	assert.Equal(t, strings.Repeat("own group\nnot started, because the process in leasehold-n1/pid is running\n143\n", 2), string(out))
}
