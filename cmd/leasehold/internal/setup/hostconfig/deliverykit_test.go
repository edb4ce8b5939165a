package hostconfig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/process"
)

// TestMain lets the scripts in testdata/standins run the program, and keeps it from looking up the hosts, which are only directories.
func TestMain(m *testing.M) {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("tests have no DNS")
	}}
	if os.Getenv("LEASEHOLD_TEST_PROGRAM") == "" {
		os.Exit(runInMemory(m))
	}
	if err := program().Execute(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		if exit, ok := errors.AsType[*process.ExitError](err); ok {
			os.Exit(exit.Code)
		}
		os.Exit(1)
	}
}

// runInMemory keeps the temporary files in memory, if the system has a place for that. The commands sync every file that they write, which
// is slow on a busy disk, and the tests cannot wait in parallel because they change the working directory.
func runInMemory(m *testing.M) int {
	if dir, err := os.MkdirTemp("/dev/shm", "hostconfig"); err == nil {
		defer os.RemoveAll(dir)
		os.Setenv("TMPDIR", dir)
	}
	defer startStandInNodes()()
	os.Setenv("LEASEHOLD_TEST_PROGRAM", "1") // for the processes that the tests start
	return m.Run()
}

var standIns, _ = filepath.Abs("testdata/standins")

// connected lets the scripts of a site reach its hosts, and makes these nodes the members.
func (s site) connected(members ...string) site {
	self, err := os.Executable()
	require.NoError(s, err)
	s.Setenv("TEST_BINARY", self)
	s.Setenv("PATH", standIns+":"+os.Getenv("PATH"))
	s.setMembers(members...)
	return s
}

func newConnectedSite(t *testing.T) site {
	return newSite(t).connected("n1", "n2", "n3")
}

// setMembers takes IDs; see standInNodes.
func (s site) setMembers(members ...string) {
	require.NoError(s, os.WriteFile("members", []byte(strings.Join(members, " ")), 0o600))
}

// delivery runs config deliver without a terminal, checks its exit code, and returns its output.
func (s site) delivery(code int, arguments ...string) string {
	s.Helper()
	return s.exits(code, exec.Command("leasehold", append([]string{"config", "deliver"}, arguments...)...))
}

func (s site) exits(code int, command *exec.Cmd) string {
	s.Helper()
	out, _ := command.CombinedOutput()
	require.Equal(s, code, command.ProcessState.ExitCode(), "%s", out)
	return string(out)
}

// installed returns a checksum of each file that the hosts have below /etc.
func (s site) installed() string {
	return s.sh("find ?/etc -type f -exec cksum {} + | sort")
}

// revokes reports whether a host rejects the certificate of a user's kubeconfig.
func (s site) revokes(host, user string) bool {
	return s.revoked(host).CheckClient(s.chain(user+".kubeconfig")) != nil
}

// Contents of HOST.ssh and HOST.sudo.
const (
	poweredOff  = `echo "ssh: connect to host $host port 22: Connection timed out" >&2; exit 255`
	keyRejected = `echo "$host: Permission denied (publickey)." >&2; exit 255`
)
