package e2e

import (
	"errors"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// replicatedService follows the page's function leader_token. It responds to a write with the token that it would send to its database.
const replicatedService = `
import http.server

class Service(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def do_POST(self):
        token = leader_token()
        self.send_response(503 if token is None else 200)
        self.end_headers()
        self.wfile.write(str(token).encode())

    def log_message(self, *args):
        pass

server = http.server.ThreadingHTTPServer(("127.0.0.1", 8080), Service)
print("serving", flush=True)
server.serve_forever()
`

func TestRecipeReplicasAllServeWhileOneLeads(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		lackClient(t, "no python3")
	}
	page := recipe(t, "Replicas that all serve while one leads")
	c, ports := startCluster(t), devtest.Ports(t)
	set := &replicaSet{t: t}
	for i := range 3 {
		r := &replica{t: t, dir: t.TempDir(), port: ports + 2*i, lockLine: page.Code("sh", "leasehold lock"), kubeconfig: c.path("kubeconfig")}
		own := strings.NewReplacer("8080", strconv.Itoa(r.port), "8081", strconv.Itoa(r.port+1))
		writeExecutable(t, r.dir, "leader.py", own.Replace(page.Code("python", "import os")))
		writeExecutable(t, r.dir, "service.py", own.Replace(page.Code("python", "import socket")+replicatedService))
		r.startService()
		r.startLock()
		set.replicas = append(set.replicas, r)
	}
	leader := set.awaitNewLeader()

	t.Log("the leader's lock is stopped gracefully")
	require.NoError(t, leader.lock.Command.Process.Signal(syscall.SIGTERM))
	leader = set.replace(leader)

	t.Log("the leader's service dies")
	require.NoError(t, leader.service.Command.Process.Kill())
	require.Error(t, leader.service.Wait(t))
	leader.down = true
	leader = set.replace(leader)

	t.Log("the leader's service hangs")
	devtest.Pause(t, leader.service.Command.Process.Pid)
	leader.down = true
	leader = set.replace(leader)

	t.Log("the leader's lock is killed")
	require.NoError(t, leader.lock.Command.Process.Kill())
	set.replace(leader)
}

// replica is one host of the recipe.
type replica struct {
	t                         *testing.T
	dir, lockLine, kubeconfig string
	port                      int // of the service; leader.py has the next one
	service, lock             *devtest.Process
	down                      bool // the test has killed or paused the service
}

func (r *replica) startService() {
	r.service, r.down = startRecipe(r.t, r.dir, "python3 service.py"), false
	service := r.service.Command.Process
	r.t.Cleanup(func() { _ = service.Kill() }) // it may be paused
	r.service.AwaitLine(r.t, "serving")
}

func (r *replica) startLock() {
	r.lock = startRecipe(r.t, r.dir, r.lockLine, "KUBECONFIG="+r.kubeconfig, "no_proxy=127.0.0.1")
}

func (r *replica) request(method string) (status int, body string) {
	request, err := http.NewRequestWithContext(r.t.Context(), method, "http://"+devtest.Loopback(r.port), nil)
	require.NoError(r.t, err)
	response, err := (&http.Client{Timeout: patience}).Do(request)
	require.NoError(r.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(r.t, err)
	return response.StatusCode, string(text)
}

// replicaSet is the only client of the replicas. It sends one request at a time, so the order of the accepted writes is known.
type replicaSet struct {
	t        *testing.T
	replicas []*replica
	leader   *replica // accepted the last write
	token    uint64   // of that write
}

// replace waits for the successor of a leader that has failed, and then restarts what has failed, as a supervisor would.
func (s *replicaSet) replace(former *replica) *replica {
	s.t.Helper()
	leader := s.awaitNewLeader()
	require.NotSame(s.t, former, leader)
	require.Error(s.t, former.lock.Wait(s.t))
	if former.down {
		_ = former.service.Command.Process.Kill() // fails if it is dead
		<-former.service.Ended
		former.startService()
	}
	former.startLock()
	awaitSubmatch(s.t, former.lock, "(waiting)")
	s.visitAll()
	return leader
}

func (s *replicaSet) awaitNewLeader() *replica {
	s.t.Helper()
	former := s.token
	standby := s.replicas[slices.IndexFunc(s.replicas, func(r *replica) bool { return r != s.leader })]
	standby.service.Await(s.t, func() error {
		if s.visitAll(); s.token == former {
			return errors.New("no new leader accepts writes")
		}
		return nil
	})
	return s.leader
}

// visitAll reads and writes at each running service. Every read must succeed, and no former leader may accept a write.
func (s *replicaSet) visitAll() {
	s.t.Helper()
	for _, r := range s.replicas {
		if r.down {
			continue
		}
		status, _ := r.request(http.MethodGet)
		require.Equal(s.t, http.StatusOK, status)
		status, body := r.request(http.MethodPost)
		if status == http.StatusServiceUnavailable {
			continue
		}
		token, err := strconv.ParseUint(body, 10, 64)
		require.NoError(s.t, err)
		require.True(s.t, token > s.token || token == s.token && r == s.leader, "two leaders: a write with token %d followed one with %d", token, s.token)
		s.leader, s.token = r, token
	}
}
