package sim

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// process is a node's process, from its start to its end.
type process struct {
	id    string
	disk  *disk
	files *files // replace disk, unless nil

	opened  chan struct{} // closed once node and handler are final
	node    *cluster.Node
	handler http.Handler

	ctx      context.Context // ends with the process
	end      context.CancelFunc
	offline  bool           // it can neither open nor accept connections; guarded by the network's mu
	requests sync.WaitGroup // requests that are being answered
}

// settings are common to all nodes of a cluster.
type settings struct {
	cluster.Config // without the fields that belong to one process
	documents      discovery.Documents
	// open, unless nil, completes the configuration of a process and opens its node, which serves no HTTP.
	open func(*process, cluster.Config) error
}

// with returns the settings for one start of a node, which may have additional flags. It knows only the flags that matter in a simulation.
func (s settings) with(life nemesis.StartOptions) (*settings, error) {
	for _, flag := range life.Flags {
		name, value, _ := strings.Cut(flag, "=")
		var err error
		var bytes int64
		switch name {
		case "--election-timeout":
			s.ElectionTimeout, err = time.ParseDuration(value)
		case "--snapshot-bytes":
			bytes, err = strconv.ParseInt(value, 10, 64)
			s.SnapshotBytes = min(s.SnapshotBytes, bytes)
		case "--trailing-bytes":
			bytes, err = strconv.ParseInt(value, 10, 64)
			s.TrailingBytes = min(s.TrailingBytes, bytes)
		default:
			err = fmt.Errorf("%w: simulated nodes do not support this flag", nemesis.ErrUnsupported)
		}
		if err != nil {
			return nil, fmt.Errorf("flag %s: %w", flag, err)
		}
	}
	if len(life.Env) > 0 {
		return nil, fmt.Errorf("%w: simulated nodes do not support environment variables", nemesis.ErrUnsupported)
	}
	return &s, nil
}

// start starts the node. It calls exit when the process ends itself. If that happens during the start, start succeeds, and the
// process is over.
func (p *process) start(incarnation string, n *network, s *settings, exit func(*process, error)) error {
	defer close(p.opened)
	logger := s.Logger.Named(p.id)
	config := s.Config
	config.ID, config.Incarnation, config.Logger = p.id, incarnation, logger
	if p.files != nil {
		config.Dir = p.files.dir
	} else {
		config.Logs, config.Stable, config.Snapshots = p.disk, p.disk, snapshots{p.disk}
	}
	if s.open != nil {
		return s.open(p, config)
	}
	config.Listener = n.listen(p, serviceCalls)
	config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(p.ctx, cancel)()
		return n.dial(ctx, p, to, serviceCalls)
	}
	config.Exit = func(err error) { exit(p, err) }
	config.Transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  raftLayer{n.listen(p, serviceRaft)},
		MaxPool:                 4,
		Timeout:                 callTimeout,
		Logger:                  logger.Named("transport"),
		MsgpackUseNewTimeFormat: true,
	})
	err := p.open(&config, cluster.Open)
	if err == nil && p.node != nil {
		p.handler, err = httpapi.New(httpapi.Config{Authenticator: allowAll{}, Logger: logger.Named("httpapi"), Documents: s.documents}, p.node)
	}
	return err
}

// callTimeout bounds a call of Raft, as in production.
const callTimeout = 2 * time.Second

// open opens the node. If the node cannot trust its disk, it ends its process at once: the goroutine that opens it ends without a result,
// and p.node stays nil.
func (p *process) open(config *cluster.Config, open func(cluster.Config) (*cluster.Node, error)) (err error) {
	over := make(chan struct{})
	go func() {
		defer close(over)
		p.node, err = open(*config)
	}()
	<-over
	if p.node == nil && err == nil {
		_ = config.Transport.(io.Closer).Close()
		_ = config.Listener.Close()
		if config.Release != nil {
			_ = config.Release()
		}
	}
	return err
}

// stop ends the process gracefully: first the node, then the requests that are being answered. When ctx ends, it breaks them off.
func (p *process) stop(ctx context.Context) error {
	err := p.node.Close(ctx)
	answered := make(chan struct{})
	go func() {
		p.requests.Wait()
		close(answered)
	}()
	select {
	case <-answered:
	case <-ctx.Done():
	}
	p.end()
	<-answered
	return err
}

// cleanUp ends the goroutines of a dead process.
func (p *process) cleanUp() {
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	<-p.opened
	if p.node != nil {
		_ = p.node.Close(gone) // errors of a dead process do not matter
	}
	p.requests.Wait()
}

// allowAll authenticates each request as an administrator, because permissions do not concern the cluster.
type allowAll struct{}

var administrator = &auth.User{Name: "simulated", Groups: []string{auth.Masters, auth.Authenticated}}

func (allowAll) Authenticate(*http.Request) (*auth.User, error) { return administrator, nil }

// sample returns the status of a node. The hash is optional, because computing it reads everything stored.
func (p *process) sample(hash bool) history.Sample {
	status := p.node.Summary()
	if hash {
		status = p.node.Status()
	}
	return history.Sample{
		Role: status.Role, Leader: status.Leader, Term: status.Term, Revision: status.Revision, Commit: status.CommitIndex,
		Applied: status.AppliedIndex, HashIndex: status.HashIndex, Hash: status.Hash, Ready: status.Ready,
	}
}
