package lock

import (
	"errors"
	"fmt"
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
	"golang.org/x/sys/unix"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
)

// tick is the time between two lines of the work.
const tick = 50 * time.Millisecond

func TestMain(m *testing.M) {
	switch filepath.Base(os.Args[0]) {
	case "work":
		work(os.Args[1], os.Args[2:])
	case "listen":
		listen()
	default:
		devtest.Main(m, func() error {
			return errors.Join(exec.Command("install", "-m", "755", os.Args[0], filepath.Join(devtest.Dir(), "work")).Run(),
				os.Symlink("work", filepath.Join(devtest.Dir(), "listen")))
		})
	}
}

var forwarded = []syscall.Signal{
	syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, syscall.SIGABRT, syscall.SIGALRM,
}

// listen prints each signal that it gets. A trap in bash would not do: it misses a signal that arrives while the same trap is finishing.
func listen() {
	signals := make(chan os.Signal, 1)
	for _, s := range forwarded {
		signal.Notify(signals, s)
	}
	time.AfterFunc(5*time.Minute, func() { os.Exit(1) }) // if the test itself is killed
	fmt.Println("ready")
	for s := range signals {
		fmt.Println("got", unix.SignalName(s.(syscall.Signal)))
	}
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
	leasehold, err := devtest.Server()
	require.NoError(t, err)
	s := &server{}
	file := os.Getenv("LEASEHOLD_LOCK_KUBECONFIG")
	if file == "" {
		s.dev, s.port = t.TempDir(), devtest.Ports(t)
		devtest.StartDev(t, exec.Command(leasehold), s.dev, s.port)
		file = filepath.Join(s.dev, "kubeconfig")
	}
	config, err := clientcmd.LoadFromFile(file)
	require.NoError(t, err)
	require.NoError(t, api.FlattenConfig(config))
	current := config.Contexts[config.CurrentContext]
	s.cluster, s.user = config.Clusters[current.Cluster], config.AuthInfos[current.AuthInfo]
	return s
}

func (s *server) address() string { return strings.TrimPrefix(s.cluster.Server, "https://") }

// raftLeader returns the leader's process, and addresses of which the first dies with it. For another server, LEASEHOLD_LOCK_LEADER
// names the process of its etcd's leader.
func (s *server) raftLeader(t *testing.T) (pid int, addresses []string) {
	text := os.Getenv("LEASEHOLD_LOCK_LEADER")
	if addresses = []string{s.address()}; s.dev != "" {
		out, _ := exec.Command(filepath.Join(devtest.Dir(), "leasehold"), "status", "--kubeconfig", filepath.Join(s.dev, "kubeconfig")).Output()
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
