package leaselock

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A time namespace shifts the clock that counts a suspend, as a suspend does.
func TestTheClockCountsWhatTheKernelReportsAsASuspend(t *testing.T) {
	const variable = "TEST_PRINT_SUSPENDED"
	if os.Getenv(variable) != "" {
		fmt.Println(int64(readSuspended()))
		return
	}
	unshare := []string{"--user", "--map-root-user", "--time", "--boottime", "3600", "--fork"}
	if out, err := exec.Command("unshare", append(unshare, "true")...).CombinedOutput(); err != nil {
		t.Skipf("no time namespace: %v %s", err, out)
	}
	child := exec.Command("unshare", append(unshare, os.Args[0], "-test.run=^"+t.Name()+"$")...)
	child.Env = append(os.Environ(), variable+"=1")
	out, err := child.Output()
	require.NoError(t, err)
	var shifted time.Duration
	_, err = fmt.Sscan(string(out), &shifted)
	require.NoError(t, err)
	assert.Equal(t, time.Hour, (shifted - readSuspended()).Round(time.Minute))
}
