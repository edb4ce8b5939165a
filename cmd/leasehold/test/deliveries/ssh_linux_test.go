package deliveries

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

// The test binary stands in for ssh and scp. A delivery works on one host at a time, so the events of its sessions have
// a fixed order, and counting them gives points of interruption that do not depend on timing.

const (
	eventLogin    = "login"    // the host has the bundle, and has not checked it
	eventRequest  = "request"  // the host has checked the bundle, and does not get the request to install it
	eventResponse = "response" // the host installs the bundle, and its confirmation is lost
)

var events = []string{eventLogin, eventRequest, eventResponse}

const (
	interruptionVariable = "LEASEHOLD_DELIVERIES_INTERRUPTION" // as JSON
	eventsFile           = "events"                            // has a line for each event that counts
	sessionsFile         = "sessions"                          // each running ssh has a shared lock on it
	connectionFailed     = 255                                 // the exit status of ssh
)

// interruption cuts the connection at the Count-th Event of a delivery.
type interruption struct {
	Event string
	Count int
	Kill  bool // the delivery gets SIGKILL
}

func (i *interruption) String() string {
	if i.Kill {
		return fmt.Sprintf("the next delivery is killed at %s %d", i.Event, i.Count)
	}
	return fmt.Sprintf("the next delivery loses its connection at %s %d", i.Event, i.Count)
}

// arm returns the environment for a delivery that is to be interrupted.
func (s *sequence) arm(i *interruption) []string {
	require.NoError(s.t, os.WriteFile(eventsFile, nil, 0o644))
	text, err := json.Marshal(i)
	require.NoError(s.t, err)
	return []string{interruptionVariable + "=" + string(text)}
}

// awaitSessions waits for those that a killed delivery has left behind.
func (s *sequence) awaitSessions() { lockSessions(syscall.LOCK_EX).Close() }

func lockSessions(how int) *os.File {
	file, err := os.OpenFile(inRoot(sessionsFile), os.O_CREATE|os.O_RDWR, 0o644)
	must(err)
	must(syscall.Flock(int(file.Fd()), how))
	return file
}

// isDue counts an event, and reports whether to interrupt now.
func (i *interruption) isDue(event string) bool {
	if event != i.Event {
		return false
	}
	lines, err := os.ReadFile(inRoot(eventsFile))
	must(err)
	must(os.WriteFile(inRoot(eventsFile), append(lines, '\n'), 0o644))
	return len(lines)+1 == i.Count
}

// strike returns the exit status of ssh.
func (i *interruption) strike() int {
	if i.Kill {
		must(syscall.Kill(os.Getppid(), syscall.SIGKILL))
	}
	fmt.Fprintln(os.Stderr, "Connection closed by remote host")
	return connectionFailed
}

// scpMain takes OPTIONS FILE HOST:
func scpMain(args []string) int {
	home, up := connect(strings.TrimSuffix(args[len(args)-1], ":"))
	if !up {
		return connectionFailed
	}
	file := args[len(args)-2]
	data, err := os.ReadFile(file)
	must(err)
	must(os.WriteFile(filepath.Join(home, filepath.Base(file)), data, 0o600))
	return 0
}

// sshMain takes OPTIONS HOST COMMAND
func sshMain(args []string) int {
	defer lockSessions(syscall.LOCK_SH).Close()
	home, up := connect(args[len(args)-2])
	if !up {
		return connectionFailed
	}
	session := &session{}
	if text := os.Getenv(interruptionVariable); text != "" {
		must(json.Unmarshal([]byte(text), &session.interruption))
	}
	if session.isDue(eventLogin) {
		return session.strike()
	}
	command := exec.Command("sh", "-c", args[len(args)-1])
	command.Dir = home
	command.Env = append(os.Environ(), "HOME="+home, "KUBECONFIG=")
	command.Stdout, command.Stderr = session, session
	command.WaitDelay = time.Second
	input, err := command.StdinPipe()
	must(err)
	must(command.Start())
	go session.forward(input) // ends with the process
	_ = command.Wait()        // ProcessState has the result
	if session.cut.Load() {
		return session.strike()
	}
	return command.ProcessState.ExitCode()
}

// session passes input and output until it is cut. The host then finishes its command before the delivery notices.
type session struct {
	interruption
	cut atomic.Bool
}

func (s *session) forward(host io.WriteCloser) {
	defer host.Close()
	for lines := bufio.NewScanner(os.Stdin); !s.cut.Load() && lines.Scan(); {
		isRequest := !strings.HasPrefix(lines.Text(), "stop")
		if isRequest && s.isDue(eventRequest) {
			s.cut.Store(true)
			return
		}
		s.cut.Store(isRequest && s.isDue(eventResponse))
		fmt.Fprintln(host, lines.Text())
	}
}

func (s *session) Write(data []byte) (int, error) {
	if s.cut.Load() {
		return len(data), nil
	}
	return os.Stdout.Write(data)
}

func connect(address string) (home string, up bool) {
	home = inRoot((&host{address: address}).home())
	if !exists(home) || exists(downMarker(home)) {
		fmt.Fprintf(os.Stderr, "ssh: connect to host %s port 22: No route to host\n", address)
		return "", false
	}
	return home, true
}

func inRoot(path string) string { return filepath.Join(os.Getenv(rootVariable), path) }

// must is require.NoError for a process that has no test.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
