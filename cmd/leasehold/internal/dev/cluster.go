package dev

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

// stopGrace is longer than a node takes to stop, so a node that has to be killed is faulty.
const stopGrace = 40 * time.Second

// Command returns the command dev.
func Command() *cobra.Command {
	var layout Layout
	var force bool
	command := &cobra.Command{
		Use:   "dev [flags] [-- SERVE_FLAGS...]",
		Short: "Run a local cluster for development and testing",
		Long: `Run a local cluster to try Leasehold or to test a client. It needs no setup. To
create a production cluster, use "leasehold init".

By default, dev starts three nodes on 127.0.0.1:7443-7445 and a load balancer on
127.0.0.1:7493. It creates the directory .leasehold for their data, logs,
certificates and tokens, and for an administrator's kubeconfig.

When dev prints "ready", use the cluster from a second terminal in the same
directory:

  export KUBECONFIG="$PWD/.leasehold/kubeconfig"
  leasehold status
  leasehold lock demo -- echo hello
  kubectl get leases --all-namespaces

Press Ctrl-C to stop the cluster. The next run continues with the same data;
delete the directory to start over.

Flags after -- are passed to each node. See "leasehold serve --help".`,
		Example: `  # Start a cluster of three nodes
  leasehold dev

  # Start a second cluster, with one node and debug logs
  leasehold dev --dir second --base-port 8443 --nodes 1 -- --log-level debug

  # Also prepare the ports and files for a local kube-apiserver
  leasehold dev --kubernetes`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return fmt.Errorf("unexpected argument %q: put flags for the nodes after --; the only subcommand is restart", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return runDev(cmd.Context(), cmd.OutOrStdout(), layout, force, args)
		},
	}
	flags := command.Flags()
	flags.StringVar(&layout.Dir, "dir", ".leasehold", "directory for data, certificates, tokens and logs; kept between runs")
	flags.IntVar(&layout.BasePort, "base-port", 7443, "API port of the first node; the peer ports start at this port + 100, and the load balancer uses this port + 50")
	flags.IntVar(&layout.Nodes, "nodes", 3, "number of nodes")
	flags.BoolVar(&layout.Kubernetes, "kubernetes", false, "let a local kube-apiserver use this cluster, either as its etcd for Leases or as an aggregated API server. The nodes' etcd ports start at --base-port+200; the etcd load balancer uses --base-port+199. Writes "+apiServerFlagsFile+" and "+aggregatedFile+" to --dir")
	flags.BoolVar(&force, "force", false, "overwrite files in --dir, such as kubeconfig and tokens.csv, even if this command did not create them")
	command.AddCommand(devRestartCommand())
	return command
}

// devCluster is a running development cluster.
type devCluster struct {
	layout Layout
	pki    setup.Files
	extra  []string // more flags for every node
	client *http.Client

	restarts map[int]*sync.Mutex // of each node: held while it is being restarted

	mu        sync.Mutex // guards what follows; never held across a wait
	stopping  bool       // no further process may start
	out       io.Writer
	nodes     map[int]*child
	leaving   map[*child]bool // asked to stop: their end is not reported
	balancers []*child        // that of the API ports first
}

func runDev(ctx context.Context, out io.Writer, layout Layout, force bool, extra []string) error {
	if err := layout.Validate(); err != nil {
		return err
	}
	if err := layout.checkFiles(force); err != nil {
		return err
	}
	if err := layout.makeDir(); err != nil {
		return err
	}
	unlock, err := lockDir(layout.Path("lock"))
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return fmt.Errorf("%s is in use by another `leasehold dev`: stop it, or choose another --dir and --base-port", layout.Dir)
	}
	if err != nil {
		return fmt.Errorf("failed to lock %s: %w", layout.Dir, err)
	}
	defer unlock()
	if err := layout.checkPorts(); err != nil {
		return err
	}
	certs, err := layout.prepare(time.Now())
	if err != nil {
		return err
	}
	roots, err := certfile.ReadAuthorities(certs.CA.Cert)
	if err != nil {
		return err
	}
	d := &devCluster{
		layout: layout, pki: certs, extra: extra, out: out,
		nodes: map[int]*child{}, leaving: map[*child]bool{}, restarts: map[int]*sync.Mutex{},
		client: &http.Client{
			Timeout:   5 * time.Second,
			Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots.Pool()}, DisableKeepAlives: true},
		},
	}
	for k := 1; k <= layout.Nodes; k++ {
		d.restarts[k] = &sync.Mutex{}
	}
	ctx, stop := d.passHangups(ctx)
	defer stop()
	return d.run(ctx)
}

func (d *devCluster) run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, d.stop()) }()
	closeControl, err := d.serveControl(ctx)
	if err != nil {
		return err
	}
	defer closeControl()
	for k := 1; k <= d.layout.Nodes; k++ {
		if err := d.startNode(k); err != nil {
			return err
		}
	}
	if err := d.startBalancers(); err != nil {
		return err
	}
	if err := d.awaitAll(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	d.sayReady()
	<-ctx.Done()
	return nil
}

func (d *devCluster) startNode(k int) error {
	id := d.layout.ID(k)
	d.mu.Lock()
	if d.stopping {
		d.mu.Unlock()
		return errors.New("the cluster is stopping")
	}
	p, err := startProcess(id, d.layout.ServeFlags(k, d.pki, d.extra), d.layout.Path(id, "log"), d.layout.Path(id, "pid"))
	if err == nil {
		d.nodes[k] = p
	}
	d.mu.Unlock()
	if err != nil {
		return err
	}
	d.say("%s: started, pid %d, log in %s", id, p.pid(), d.layout.Path(id, "log"))
	go d.reportEnd(p, fmt.Sprintf("start it again with: %s dev restart %d --dir %s", printable.ShellWord(os.Args[0]), k, d.layout.shellPath()))
	return nil
}

// reportEnd reports the end of a process that nothing asked to stop.
func (d *devCluster) reportEnd(p *child, advice string) {
	<-p.ended
	d.mu.Lock()
	asked := d.leaving[p]
	d.mu.Unlock()
	if !asked {
		d.say("%s: exited (%s); %s", p.name, p.fate(), advice)
	}
}

// awaitAll returns once every node and the balancers serve; with an error when a process ends before that.
func (d *devCluster) awaitAll(ctx context.Context) error {
	d.mu.Lock()
	balancers := d.balancers
	d.mu.Unlock()
	for k := 1; k <= d.layout.Nodes; k++ {
		if err := d.awaitNode(ctx, k, "/readyz"); err != nil {
			return err
		}
	}
	err := d.await(ctx, balancers[0], d.layout.Path(apiBalancerName, "log"), func() bool { return d.answers(ctx, d.layout.balancer()+"/readyz") })
	if err != nil || !d.layout.Kubernetes {
		return err
	}
	return d.await(ctx, balancers[1], d.layout.Path(etcdBalancerName, "log"), func() bool { return listens(d.layout.etcdBalancer()) })
}

func (d *devCluster) awaitNode(ctx context.Context, k int, path string) error {
	d.mu.Lock()
	p := d.nodes[k]
	d.mu.Unlock()
	return d.await(ctx, p, d.layout.Path(d.layout.ID(k), "log"), func() bool { return d.answers(ctx, d.layout.API(k)+path) })
}

// await waits until a process serves. It returns nil when ctx ends first.
func (d *devCluster) await(ctx context.Context, p *child, logFile string, serves func() bool) error {
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for !serves() {
		select {
		case <-p.ended:
			return fmt.Errorf("%s exited before it was ready (%s); last lines of its log:\n%s", p.name, p.fate(), logTail(logFile, p.logStart, 10))
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
	return nil
}

func (d *devCluster) answers(ctx context.Context, url string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+url, nil)
	if err != nil {
		return false
	}
	response, err := d.client.Do(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func listens(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// stop stops the nodes one after the other, so that each can transfer its leadership, and the balancers last, so that
// stopping nodes can still end their clients' connections in order.
func (d *devCluster) stop() error {
	d.mu.Lock()
	d.stopping = true
	var order []*child
	for k := d.layout.Nodes; k >= 1; k-- {
		if p := d.nodes[k]; p != nil {
			order = append(order, p)
		}
	}
	order = append(order, d.balancers...)
	for _, p := range order {
		d.leaving[p] = true
	}
	d.mu.Unlock()

	var faults []error
	for _, p := range order {
		if !p.running() {
			continue
		}
		err := p.stop(stopGrace)
		if err == nil {
			d.say("%s: stopped", p.name)
		}
		faults = append(faults, err)
	}
	return errors.Join(faults...)
}

// lockDir holds a lock on a file until unlock is called or the process ends.
func lockDir(path string) (unlock func(), err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		file.Close()
		return nil, err
	}
	return func() { file.Close() }, nil
}
