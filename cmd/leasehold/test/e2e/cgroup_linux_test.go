package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// cgroup is the directory of a control group with the memory controller.
type cgroup string

// limitedGroups makes groups with a memory limit, and returns the test's own group too. It skips the test if it cannot. Call it
// before the processes start, so that they end before their groups are removed.
func limitedGroups(t *testing.T, count int, bytes int64) (own cgroup, groups []cgroup) {
	listed, err := os.ReadFile("/proc/self/cgroup")
	require.NoError(t, err)
	root, limitFile, found := "/sys/fs/cgroup/memory", "memory.limit_in_bytes", regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindSubmatch(listed)
	if found == nil {
		root, limitFile, found = "/sys/fs/cgroup", "memory.max", regexp.MustCompile(`(?m)^0::(.*)$`).FindSubmatch(listed)
	}
	if found == nil {
		t.Skip("this process is in no control group")
	}
	own = cgroup(filepath.Join(root, string(found[1])))
	parent := string(own)
	if limitFile == "memory.max" {
		parent = root // with cgroup v2, no other group can both hold processes and limit its children
	}
	for range count {
		dir, err := os.MkdirTemp(parent, "leasehold-e2e-")
		if err != nil {
			t.Skipf("no control group can be made: %v", err)
		}
		t.Cleanup(func() {
			require.Eventually(t, func() bool { return os.Remove(dir) == nil }, patience, 50*time.Millisecond)
		})
		if err := os.WriteFile(filepath.Join(dir, limitFile), fmt.Append(nil, bytes), 0); err != nil {
			t.Skipf("the memory of a control group cannot be limited: %v", err)
		}
		groups = append(groups, cgroup(dir))
	}
	return own, groups
}

func (g cgroup) add(t *testing.T, pid int) {
	require.NoError(t, os.WriteFile(filepath.Join(string(g), "cgroup.procs"), []byte(strconv.Itoa(pid)), 0))
}

// takePeak returns the highest resident memory of a process since the last call, in MiB, and false if the process has ended.
func takePeak(t *testing.T, pid int) (int, bool) {
	var status []byte
	require.Eventually(t, func() bool {
		var err error
		status, err = os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		return !errors.Is(err, syscall.EMFILE) // a flood's connections can use up the test's descriptors, and close after its end
	}, patience, 10*time.Millisecond)
	found := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)
	if found == nil {
		return 0, false
	}
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0) // otherwise the next peak includes this one
	kibibytes, _ := strconv.Atoi(string(found[1]))
	return kibibytes >> 10, true
}
