package locks

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// work is the command; its arguments are the contender's name and the file. Its grandchild ignores SIGTERM, and writes a line for each line
// of its input. So it needs no timer, and it ends with the harness even if it has escaped the wrapper.
const work = `exec 3<&0 >>"$2"
trap 'exit 7' USR1
echo "$1 work $LEASE_TOKEN"
(
	trap '' TERM
	(
		while read -r word <&3 && [ "$word" != end ]; do
			[ "$word" != orphan ] || kill -USR1 $$
			echo "$1 work $LEASE_TOKEN"
		done
		echo "$1 done"
	)
	:
) &
wait
exit 7`

// seat is the place of one contender after another.
type seat struct {
	lock       *lock
	link       Link
	kubeconfig string
}

// writeKubeconfig gives the seat one context for each node. first chooses the current one.
func (s *seat) writeKubeconfig(o *Options, first int) error {
	type object = map[string]any
	var clusters, contexts []object
	for i, url := range s.link.URLs() {
		name := fmt.Sprint("node-", i+1)
		clusters = append(clusters, object{"name": name, "cluster": object{"server": url, "certificate-authority": o.CAFile}})
		contexts = append(contexts, object{"name": name, "context": object{"cluster": name, "user": "admin"}})
	}
	data, err := json.Marshal(object{"apiVersion": "v1", "kind": "Config", "clusters": clusters, "contexts": contexts,
		"current-context": contexts[first%len(contexts)]["name"], "users": []object{{"name": "admin", "user": object{"token": o.Token}}}})
	if err != nil {
		return err
	}
	return os.WriteFile(s.kubeconfig, data, 0o600)
}

// contender is one run of `leasehold lock`.
type contender struct {
	*seat
	name           string
	wrapper, guard *os.Process // guard is nil until findGuard has found it
	input          *os.File    // of the command
	status         chan int    // gets the wrapper's exit status

	began, exited bool      // the command has written a line; the wrapper has ended
	struck        bool      // a contender gets one fault
	healAt        time.Time // zero unless a fault lasts
	due           time.Time // when the wrapper must have ended; zero while it may run on
}

// gracePeriod is short, because the default would cost many handovers.
const gracePeriod = "--grace-period=2s"

// start starts a contender. The kernel kills its wrapper when the calling thread ends.
func (s *seat) start(binary, name string) (*contender, error) {
	output, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer output.Close()
	cmd := exec.Command(binary, slices.Concat([]string{"lock", s.lock.name, "-q", "--kubeconfig", s.kubeconfig, gracePeriod},
		[]string{"--", "/bin/sh", "-c", work, "work", name, s.lock.out.Name()})...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(setting string) bool { return strings.HasPrefix(setting, "LEASEHOLD_") })
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = output, s.lock.log, s.lock.log, childAttributes()
	if err := cmd.Start(); err != nil {
		input.Close()
		return nil, err
	}
	c := &contender{seat: s, name: name, wrapper: cmd.Process, input: input, status: make(chan int, 1)}
	go func() {
		_ = cmd.Wait() // its error is the status
		if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
			c.status <- 128 + int(status.Signal())
		} else {
			c.status <- status.ExitStatus()
		}
	}()
	return c, nil
}

// tell sends the command a line, and reports whether any process of the contender is left to read it.
func (c *contender) tell(word string) bool {
	_ = c.input.SetWriteDeadline(time.Now().Add(time.Second)) // a pipe that nobody reads fills after some minutes
	_, err := c.input.WriteString(word + "\n")
	if err != nil && !os.IsTimeout(err) {
		c.input.Close()
		return false
	}
	return true
}

// findGuard reports whether the wrapper has started its child.
func (c *contender) findGuard() bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", c.wrapper.Pid)) // the pattern is valid
	for _, file := range files {
		data, _ := os.ReadFile(file) // fails if the thread has ended
		if pid, err := strconv.Atoi(strings.TrimSpace(string(data))); err == nil && c.guard == nil {
			c.guard, _ = os.FindProcess(pid) // a handle, which never reaches a later process with that number
		}
	}
	return c.guard != nil
}

// mustEnd gives the wrapper its time to end, unless that is running already.
func (c *contender) mustEnd() {
	if c.due.IsZero() {
		c.due = time.Now().Add(patience)
	}
}

// kill ends all processes of the contender.
func (c *contender) kill() {
	if !c.exited {
		c.findGuard()
	}
	send(syscall.SIGKILL, c.guard, c.wrapper)
	c.input.Close()
}

// send signals those of the processes that exist.
func send(s syscall.Signal, processes ...*os.Process) {
	for _, p := range processes {
		if p != nil {
			_ = p.Signal(s) // fails if it has ended
		}
	}
}
