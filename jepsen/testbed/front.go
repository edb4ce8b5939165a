package testbed

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// Front describes what stands between clients and nodes. The zero value is the server's command proxy, with its default flags.
type Front struct {
	// APIServer is the path of a kube-apiserver that clients use instead, and that keeps its Leases in the nodes. It needs Etcd, the path of
	// its main etcd.
	APIServer, Etcd string
	// EtcdNodes makes each node a member of etcd instead of Leasehold. Options.Flags go to the members.
	EtcdNodes bool
	// HAProxy is the path of an HAProxy through which kube-apiserver reaches the members of etcd, or "".
	HAProxy string
	// Hosts is how many clients with certificates the proxies must carry. With any, nodes and proxies get only half of the CPUs. With
	// EtcdNodes, each node then has its own kube-apiserver, and HAProxy is in front of those. That needs Options.Direct.
	Hosts int
	// Names makes the proxy and the nodes reach the nodes by DNS names, where the mode allows it.
	Names bool
}

// Two users that may do everything with Leases, and nothing else.
const (
	Holder  = "holder"
	Flooder = "flooder"
)

const rightsFile = "rbac.yaml"

const rights = `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: users}
rules: [{verbs: ["*"], apiGroups: [coordination.k8s.io], resources: [leases]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: users}
roleRef: {kind: ClusterRole, name: users}
subjects: [{kind: Group, name: users}]
`

// front holds the processes of a Front. They run where the clients are, and get no faults. Only Open and Close write it.
type front struct {
	thread    *nodeThread
	ports     []*port
	processes []*process
	address   string   // where clients connect
	further   []string // URLs of further proxies
	route     string   // see Route
	balanced  bool     // a kube-apiserver reaches the nodes through the proxy
}

// FrontURL returns the URL of the Front, and CAFile the file with the authority of its certificates.
func (t *Testbed) FrontURL() string { return "https://" + t.front.address }
func (t *Testbed) CAFile() string   { return filepath.Join(t.secrets(), caFile) }

// DirectURL returns the URL at which the proxy reaches a node.
func (t *Testbed) DirectURL(node string) string {
	return "https://" + t.named(node, t.net.addresses(node).public)
}

// Route says in words how clients reach the nodes through the Front.
func (t *Testbed) Route() string { return t.front.route }

// TokenOf returns the bearer token of Holder or Flooder. Only a testbed with a Front knows them.
func (t *Testbed) TokenOf(user string) string { return user + "-" + t.token }

func (t *Testbed) frontDir() string { return filepath.Join(t.options.Dir, "nodes", "front") }

func (t *Testbed) writeUsers() error {
	if t.options.Front == nil {
		return nil
	}
	errs := []error{replaceFile(filepath.Join(t.secrets(), rightsFile), []byte(rights))}
	for _, user := range []string{Holder, Flooder} {
		errs = append(errs, appendLine(filepath.Join(t.secrets(), tokensFile), strings.Join([]string{t.TokenOf(user), user, user, "users"}, ",")))
	}
	return errors.Join(errs...)
}

// frontFlags returns the flags of serve that the Front needs. docs/migrate/live-migration.md prescribes those for a kube-apiserver.
func (t *Testbed) frontFlags() []string {
	switch {
	case t.behindKubernetes():
		return []string{"--publish-identity=false", "--coordinated-leader-election=false"}
	case t.options.Front != nil && t.options.Front.Hosts > 0:
		return []string{"--rbac-path", filepath.Join(t.secrets(), rightsFile), "--client-ca-file", t.CAFile()}
	case t.options.Front != nil:
		return []string{"--rbac-path", filepath.Join(t.secrets(), rightsFile)}
	}
	return nil
}

func (t *Testbed) openFront(ctx context.Context) (err error) {
	t.front.thread = startNodeThread()
	if err := errors.Join(t.pinServers(t.front.thread), os.MkdirAll(t.frontDir(), 0o700)); err != nil {
		return err
	}
	if t.stacked() {
		return t.balanceAPIServers(ctx)
	}
	if t.behindKubernetes() {
		return t.startKubernetes(ctx)
	}
	t.front.route = "through `leasehold proxy`"
	proxies, err := t.proxies()
	if err != nil {
		return err
	}
	for range proxies - 1 {
		address, err := t.startProxy()
		if err != nil {
			return err
		}
		t.front.further = append(t.front.further, "https://"+address)
	}
	if t.front.address, err = t.startProxy(); err != nil {
		return err
	}
	return t.awaitFront(ctx, "proxy", "/readyz")
}

// startProxy starts the server's command proxy, and returns its address.
func (t *Testbed) startProxy(flags ...string) (string, error) {
	address, err := t.frontAddress()
	if err != nil {
		return "", err
	}
	var backends []string
	for _, node := range t.order {
		backends = append(backends, t.named(node, t.net.addresses(node).public))
	}
	argv := []string{t.options.Binary, "proxy", "--listen", address, "--ca-file", t.CAFile(), "--backends", strings.Join(backends, ",")}
	return address, t.startInFront("proxy", append(argv, flags...)...)
}

// frontAddress reserves an address for a process of the Front.
func (t *Testbed) frontAddress() (string, error) {
	p, err := reservePort()
	if err != nil {
		return "", err
	}
	t.front.ports = append(t.front.ports, p)
	return p.address, nil
}

func (t *Testbed) frontLog(name string) string { return filepath.Join(t.frontDir(), name+".log") }

// startInFront starts a process that must run until Close.
func (t *Testbed) startInFront(name string, argv ...string) error {
	if err := appendLine(filepath.Join(t.frontDir(), "argv"), strings.Join(argv, " ")); err != nil {
		return err
	}
	p, err := startProcess(t.front.thread, argv, t.options.environment(), t.frontLog(name), func(p *process) {
		if !p.asked.Load() && t.options.OnExit != nil {
			t.options.OnExit(Exit{Node: name, Life: 1, Fate: p.cmd.ProcessState.String(), Tail: logTail(t.frontLog(name), 20)})
		}
	})
	if err != nil {
		return fmt.Errorf("failed to start %s: %w", name, err)
	}
	t.front.processes = append(t.front.processes, p)
	return nil
}

// awaitFront waits until the Front answers an administrator's request for a path with 200. name is the process that clients talk to.
func (t *Testbed) awaitFront(ctx context.Context, name, path string) error {
	client := t.localClient(t.front.address)
	defer client.CloseIdleConnections()
	for !t.serves(ctx, client, path) {
		for _, p := range t.front.processes {
			if !p.running() {
				return fmt.Errorf("%s has exited (%s); its log is in %s", p.cmd.Path, p.cmd.ProcessState, t.frontDir())
			}
		}
		if !wait.For(ctx, 100*time.Millisecond) {
			return fmt.Errorf("waiting for %s to serve: %w; its log ends with:\n%s", name, ctx.Err(), strings.Join(logTail(t.frontLog(name), 10), "\n"))
		}
	}
	return nil
}

// localClient returns a client that sends each request to an address of 127.0.0.1.
func (t *Testbed) localClient(address string) *http.Client {
	roots := x509.NewCertPool()
	roots.AddCert(t.clientCA.cert)
	client := newClient(roots, func(ctx context.Context) (net.Conn, error) { return t.net.dial(ctx, address) })
	client.Timeout = 5 * time.Second
	return client
}

// serves reports whether the server of a localClient responds with 200 to an administrator's request for a path.
func (t *Testbed) serves(ctx context.Context, client *http.Client, path string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://127.0.0.1"+path, nil)
	if err != nil {
		return false
	}
	request.Header.Set("Authorization", "Bearer "+t.token)
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}

// RunClient runs a program beside the Front until it ends, or kills it when ctx ends. It returns the last line of its output.
func (t *Testbed) RunClient(ctx context.Context, name string, env []string, argv ...string) (string, error) {
	p, err := startProcess(t.front.thread, argv, append(os.Environ(), env...), t.frontLog(name), func(*process) {})
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, func() { _ = p.signal(syscall.SIGKILL) })() // the signal fails only if the process has ended
	<-p.ended
	last := logTail(t.frontLog(name), 1)[0]
	if p.err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, p.err, last)
	}
	return last, nil
}

// StreamClient is like RunClient, but returns the program's standard output at once. The program gets the proxy's environment.
func (t *Testbed) StreamClient(ctx context.Context, name string, argv ...string) (io.ReadCloser, error) {
	output, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	p, err := startConnected(t.front.thread, argv, t.options.environment(), t.frontLog(name), theirs, func(*process) {})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to start %s: %w", name, err), output.Close())
	}
	context.AfterFunc(ctx, func() { _ = p.signal(syscall.SIGKILL) }) // the signal fails only if the process has ended
	return output, nil
}

func (t *Testbed) closeFront() (err error) {
	for _, p := range t.front.ports {
		defer p.release()
	}
	if t.front.thread == nil {
		return nil
	}
	for _, p := range slices.Backward(t.front.processes) {
		p.asked.Store(true)
		err = errors.Join(err, p.signal(syscall.SIGKILL))
		p.await(killedWithin)
	}
	t.front.thread.close()
	return errors.Join(err, os.RemoveAll(t.mainEtcdDir()))
}
