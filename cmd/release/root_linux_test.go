package main

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// rootVariable names the mount point of the new root to the test's second process.
const rootVariable = "LEASEHOLD_TEST_ROOT"

// makeRoot mounts a system in memory at $1. It has this machine's programs, copied on write, and none of its users, configuration,
// package databases or sockets. The files below $2 appear in /in.
const makeRoot = `
mount --make-rprivate /
mount -t tmpfs -o mode=755 root "$1"
cd "$1"
mkdir -p dev etc in proc root run var/lib/dpkg var/log
mkdir -m 1777 tmp var/tmp
for dir in usr bin sbin lib lib64; do
	if [ -L /$dir ]; then
		cp -P /$dir .
	elif [ -d /$dir ]; then
		mkdir -p $dir .upper/$dir .work/$dir
		mount -t overlay -o lowerdir=/$dir,upperdir=.upper/$dir,workdir=.work/$dir overlay $dir
	fi
done
for device in null urandom; do
	touch dev/$device
	mount --bind /dev/$device dev/$device
done
mount -t proc -o ro proc proc
mount --bind -o ro "$2" in
echo root:x:0:0::/root:/bin/sh >etc/passwd
echo root:x:0: >etc/group
printf '127.0.0.1 localhost host1\n127.0.0.2 host2\n127.0.0.3 host3\n' >etc/hosts
`

// inOwnRoot runs the test again in a process with its own mounts, processes and network, and calls test there. inputs is called
// outside, and returns the directory that test finds as /in.
func inOwnRoot(t *testing.T, inputs func(*testing.T) string, test func()) {
	if root := os.Getenv(rootVariable); root != "" {
		require.Equal(t, 1, os.Getpid(), "%s is set outside of the test's namespaces", rootVariable)
		syscall.Umask(0o022)
		sh(t, makeRoot, root, os.Getenv("INPUTS"))
		require.NoError(t, syscall.Chroot(root))
		require.NoError(t, os.Chdir("/root"))
		require.NoError(t, os.Unsetenv("TMPDIR"))
		raiseLoopback(t)
		test()
		return
	}
	isolated := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC}
	probe := exec.Command("sh", "-ec", makeRoot, "sh", t.TempDir(), t.TempDir())
	probe.SysProcAttr = isolated
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("this test needs root, namespaces and overlayfs: %v\n%s", err, out)
	}
	t.Parallel()
	timeout := "25m"
	if testing.Short() {
		timeout = "8m"
	}
	again := exec.Command("/proc/self/exe", "-test.v", "-test.timeout="+timeout, "-test.run=^"+t.Name()+"$")
	again.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "TMPDIR=" + t.TempDir(), rootVariable + "=" + t.TempDir(), "INPUTS=" + inputs(t)}
	again.SysProcAttr = isolated
	var out strings.Builder
	again.Stdout = &out
	if !testing.Short() { // show the progress of long tests
		again.Stdout = io.MultiWriter(&out, t.Output())
	}
	again.Stderr = again.Stdout
	err := again.Run()
	if err != nil && testing.Short() {
		t.Log(&out)
	}
	require.NoError(t, err)
	require.Contains(t, out.String(), "--- PASS: "+t.Name())
}

func raiseLoopback(t *testing.T) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	require.NoError(t, err)
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	require.NoError(t, err)
	request.SetUint16(unix.IFF_UP)
	require.NoError(t, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request))
}
