package lock

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
)

// tick is the time between two lines of the work.
const tick = 50 * time.Millisecond

// programs is a directory with leasehold, and with this binary under the name work.
var programs string

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "work" {
		work(os.Args[1], os.Args[2:])
		return
	}
	code := 1
	if err := providePrograms(); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	os.RemoveAll(programs)
	os.Exit(code)
}

func providePrograms() (err error) {
	if programs, err = os.MkdirTemp("", "leasehold-lock-"); err != nil {
		return err
	}
	script := `go build -o "$0" ../.. && cp "$1" "$0/work" && chmod -R a+rX "$0"`
	if out, err := exec.Command("sh", "-c", script, programs, os.Args[0]).CombinedOutput(); err != nil {
		return fmt.Errorf("build: %w\n%s", err, out)
	}
	return nil
}

// work appends a line to the file log at each tick. SIGUSR1 ends it cleanly. A deaf one ignores SIGTERM, and a slow one goes on for 30 s.
func work(name string, manners []string) {
	log, err := os.OpenFile("log", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		panic(err)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	if slices.Contains(manners, "deaf") || slices.Contains(manners, "slow") {
		signal.Notify(signals, syscall.SIGTERM)
	}
	end := time.After(5 * time.Minute) // if the test itself is killed
	for last := false; ; {
		if writeLine(log, name, os.Getpid(), os.Getenv("LEASE_TOKEN")); last {
			return
		}
		select {
		case s := <-signals:
			if last = s == syscall.SIGUSR1; slices.Contains(manners, "slow") {
				end = time.After(30 * time.Second)
			}
		case <-end:
			last = true
		case <-time.After(tick):
		}
	}
}

func writeLine(log *os.File, name string, pid int, token string) {
	fmt.Fprintln(log, name, pid, int64(guard.Now()), token)
}

// server is what the contenders talk to: a leasehold dev, or the server of the kubeconfig in LEASEHOLD_LOCK_KUBECONFIG.
type server struct {
	cluster *api.Cluster
	user    *api.AuthInfo
	dev     string // its directory
	port    int
}

func startServer(t *testing.T) *server {
	s := &server{}
	file := os.Getenv("LEASEHOLD_LOCK_KUBECONFIG")
	if file == "" {
		s.startDev(t)
		file = filepath.Join(s.dev, "kubeconfig")
	}
	config, err := clientcmd.LoadFromFile(file)
	require.NoError(t, err)
	require.NoError(t, api.FlattenConfig(config))
	current := config.Contexts[config.CurrentContext]
	s.cluster, s.user = config.Clusters[current.Cluster], config.AuthInfos[current.AuthInfo]
	return s
}

func (s *server) startDev(t *testing.T) {
	s.dev, s.port = t.TempDir(), freePorts(t)
	dev := exec.Command(filepath.Join(programs, "leasehold"), "dev", "--dir", s.dev, "--base-port", strconv.Itoa(s.port))
	dev.Stderr = os.Stderr
	out, err := dev.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, dev.Start())
	t.Cleanup(func() {
		_ = dev.Process.Signal(os.Interrupt)
		_ = dev.Wait()
	})
	for lines := bufio.NewScanner(out); !strings.HasPrefix(lines.Text(), "ready"); {
		require.True(t, lines.Scan(), "leasehold dev has ended")
	}
}

func (s *server) address() string { return strings.TrimPrefix(s.cluster.Server, "https://") }

// raftLeader returns the leader's process, and addresses of which the first dies with it. For another server, LEASEHOLD_LOCK_LEADER
// names the process of its etcd's leader.
func (s *server) raftLeader(t *testing.T) (pid int, addresses []string) {
	text := os.Getenv("LEASEHOLD_LOCK_LEADER")
	if addresses = []string{s.address()}; s.dev != "" {
		out, _ := exec.Command(filepath.Join(programs, "leasehold"), "status", "--kubeconfig", filepath.Join(s.dev, "kubeconfig")).Output()
		leader := -1
		for line := range strings.Lines(string(out)) {
			if fields := strings.Fields(line); slices.Contains(fields, "leader") && strings.HasPrefix(fields[0], "node-") {
				leader, _ = strconv.Atoi(strings.TrimPrefix(fields[0], "node-"))
			}
		}
		data, err := os.ReadFile(filepath.Join(s.dev, fmt.Sprint("node-", leader), "pid"))
		require.NoError(t, err, "%s", out)
		text, addresses = strings.TrimSpace(string(data)), nil
		for i := range 3 {
			addresses = append(addresses, fmt.Sprint("127.0.0.1:", s.port+(leader-1+i)%3))
		}
	}
	pid, err := strconv.Atoi(text)
	require.NoError(t, err, "LEASEHOLD_LOCK_LEADER")
	return pid, addresses
}

// freePorts returns a base port for leasehold dev, below the ports of outgoing connections and apart from those of other packages.
func freePorts(t *testing.T) int {
	for base := 8200; base < 10400; base += 200 {
		taken := slices.ContainsFunc([]int{0, 1, 2, 50, 100, 101, 102}, func(offset int) bool {
			listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base+offset))
			return err != nil || listener.Close() != nil
		})
		if claim, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base+199)); err == nil {
			if t.Cleanup(func() { claim.Close() }); !taken {
				return base
			}
		}
	}
	require.FailNow(t, "no free ports")
	return 0
}
