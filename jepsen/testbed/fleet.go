package testbed

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
)

// proxies returns how many proxies the Front's hosts need. A connection takes two open files in a proxy, and a third of the limit stays free
// for hosts that are reconnecting.
func (t *Testbed) proxies() (int, error) {
	const defaultMaxConnections = 20000
	most, err := t.openFiles()
	if err != nil {
		return 0, err
	}
	return 1 + t.options.Front.Hosts/(min(most/2, defaultMaxConnections)*2/3), nil
}

// openFiles returns a process's limit of open files, or an error if that is too low for the Front's hosts.
func (t *Testbed) openFiles() (int, error) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 0, err
	}
	hosts, most := t.options.Front.Hosts, int(min(files.Cur, 1<<30))
	if hosts > most*2/3 {
		return 0, fmt.Errorf("%d hosts require an open file limit (ulimit -n) of %d, but the limit is %d", hosts, hosts*3/2, most)
	}
	return most, nil
}

// FrontURLs returns the URLs of all proxies. The first is FrontURL.
func (t *Testbed) FrontURLs() []string { return append([]string{t.FrontURL()}, t.front.further...) }

// IssueUser returns a client certificate and its key, in PEM, for a user with the permissions of Holder. Nodes accept it if the Front has
// hosts.
func (t *Testbed) IssueUser(name string) (certificate, key []byte, err error) {
	return t.clientCA.sign(x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: []string{"users"}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

// pinServers restricts the processes that a thread starts to the servers' CPUs, if the Front has hosts.
func (t *Testbed) pinServers(thread *nodeThread) error {
	if t.options.Front == nil || t.options.Front.Hosts == 0 {
		return nil
	}
	_, servers := splitCPUs()
	return thread.do(func() error { return pinThread(servers) })
}

// Pinning says in words which CPUs StartClient's process and the servers have.
func (t *Testbed) Pinning() string {
	clients, servers := splitCPUs()
	if len(clients) == 0 {
		return "clients and servers share the CPUs"
	}
	return fmt.Sprintf("clients on CPUs %v, nodes and proxies on CPUs %v", clients, servers)
}

// ServerPIDs returns the process IDs of the running nodes and of the Front.
func (t *Testbed) ServerPIDs() (pids []int) {
	all := slices.Clone(t.front.processes)
	for _, node := range t.order {
		all = append(all, t.current(node), t.apiServerOf(node))
	}
	for _, p := range all {
		if p.running() {
			pids = append(pids, p.pid())
		}
	}
	return pids
}

// StartClient starts a program beside the Front, on other CPUs than the servers. It returns a connection to the program's standard input and
// output. Close kills the program.
func (t *Testbed) StartClient(name string, argv ...string) (io.ReadWriteCloser, error) {
	syscall.ForkLock.RLock()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, err
	}
	c, theirs := &clientProcess{File: os.NewFile(uintptr(pair[0]), name), thread: startNodeThread()}, os.NewFile(uintptr(pair[1]), name)
	defer theirs.Close()
	clients, _ := splitCPUs()
	// The harness runs the electors and may forward Raft's packets, so it must not wait for the clients.
	if err = c.thread.do(func() error { return errors.Join(pinThread(clients), lowerThreadPriority()) }); err == nil {
		// The clients have few CPUs, and stand for many machines: trade memory for time.
		c.process, err = startConnected(c.thread, argv, append(os.Environ(), "GOGC=300"), t.frontLog(name), theirs, func(*process) {})
	}
	if err != nil {
		c.thread.close()
		return nil, errors.Join(fmt.Errorf("failed to start %s: %w", name, err), c.File.Close())
	}
	return c, nil
}

type clientProcess struct {
	*os.File
	thread  *nodeThread
	process *process
}

func (c *clientProcess) Close() error {
	defer c.thread.close()
	err := c.process.signal(syscall.SIGKILL)
	c.process.await(killedWithin)
	return errors.Join(err, c.File.Close())
}
