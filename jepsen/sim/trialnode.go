package sim

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// trialNode is a process of a trial, with sites around its calls.
type trialNode struct {
	*process
	*instance
	trial  *trial
	flags  flags
	exited chan struct{} // capacity 1: the node has called Exit

	pausedUntil atomic.Int64  // in Unix nanoseconds; each site holds its caller until then
	slowUntil   atomic.Int64  // likewise; until then each write of a store takes up to a second
	logBusy     chan struct{} // capacity 1: held during a change of the segments, so that none waits for their mutex
	appending   atomic.Bool
	unwritten   chan []*raft.Log // appends of Raft, in order, until the disk has them; two at most
	progress    progress
	wire        atomic.Pointer[wire]
}

// open opens the node of a process on the product's peer port.
func (t *trial) open(p *process, config cluster.Config) error {
	i := t.instancesWith(func(i *instance) bool { return i.name == p.id })[0]
	n := &trialNode{
		process: p, instance: i, trial: t, flags: *i.nextFlags.Load(),
		exited: make(chan struct{}, 1), logBusy: make(chan struct{}, 1), unwritten: make(chan []*raft.Log, 2),
	}
	t.mu.Lock()
	former := t.hosts[n.flags.address]
	t.nodes[p.id], t.hosts[n.flags.address] = n, p.id
	t.mu.Unlock()
	_ = t.bed.each([]string{former}, func(m *machine) { // this machine resets the connections of the address's former owner
		if m.powerOn != nil {
			m.powerOn()
		}
	})
	n.note("starts", i.incarnation, n.flags)

	config.ID, config.Advertise, config.Initial, config.Join = i.nodeID, n.flags.address, n.flags.initial, n.flags.join
	config.Exit, config.Logger, config.Revoked = n.exit, siteLogger{config.Logger, n, false}, i.revoked
	if config.Seed = i.seed.Load(); t.plan.Restored && p.id == t.bed.nodes[0] {
		config.Seed = t.backup()
	}
	if t.move != nil {
		config.Answer = func(ctx context.Context, question string) ([]byte, error) { return t.move.answer(ctx, p, question) }
	}
	simulation := cluster.Simulation{
		Vary: t.constant, Wrap: n.wrap, StoreCall: n.storeCall, SyncSegment: n.syncSegment, RaftLogger: config.Logger.Named("raft"),
		Dial: n.dial, Handshaker: plainHandshake(i.nodeID),
		WrapPeers: func(c *cluster.Config) {
			n.wire.Store(newWire(n, c.Transport))
			c.Transport, c.Dial, c.JoinDial = n.wire.Load(), n.withSites("call", c.Dial), n.withSites("join", c.JoinDial)
			if t.tamper != nil {
				t.tamper(c)
			}
			config = *c // for p.open, which closes the port if the node exits during its start
		},
	}
	return p.open(&config, func(c cluster.Config) (*cluster.Node, error) {
		return simulation.Open(c, t.bed.network.listen(p, servicePeers))
	})
}

// dial implements cluster.Simulation.Dial.
func (n *trialNode) dial(ctx context.Context, address string) (net.Conn, error) {
	n.trial.mu.Lock()
	host := cmp.Or(n.trial.hosts[address], nemesis.Client) // which has no peer port
	n.trial.mu.Unlock()
	return n.trial.bed.network.dial(ctx, n.process, host, servicePeers)
}

type dialer = func(context.Context, string) (net.Conn, error)

func (n *trialNode) withSites(name string, dial dialer) dialer {
	return func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := dial(ctx, to)
		if err != nil {
			return nil, err
		}
		return siteConn{conn, n, name}, nil
	}
}

// constant implements cluster.Simulation.Vary.
func (t *trial) constant(name string, value, least int64) int64 {
	t.mu.Lock()
	drawn, known := t.constants[name]
	if !known {
		drawn = t.plan.constant(name, value, least)
		t.constants[name] = drawn
	}
	t.mu.Unlock()
	if !known {
		t.note("plan", name, drawn)
	}
	return drawn
}

// backup returns a restored state with one object, which every read must show from then on.
func (t *trial) backup() *fsm.State {
	const revision = 2 * fsm.FirstRevision
	object := &fsm.Object{Key: trialKey("restored"), UID: "restored", Revision: revision, Created: revision, Data: []byte("restored")}
	var dump bytes.Buffer
	t.fail(fsm.Dump(&dump, new(fsm.State).With(object), revision, 1, 1))
	state, err := fsm.Load(&dump)
	t.fail(err)
	t.fail(t.oracle.saw(object.Key, revision, object.Data))
	return state
}

func (p *process) dead() bool { return p.ctx.Err() != nil }

// check fails the trial unless err is nil. It ignores a dead or foreign process, and all after a rollback.
func (n *trialNode) check(err error) {
	if err != nil && !n.dead() && !n.foreign && !n.trial.rolledBack.Load() {
		n.trial.fail(fmt.Errorf("%s: %w", n.id, err))
	}
}

func (n *trialNode) note(what string, details ...any) {
	if !n.dead() {
		n.trial.note(n.id, what, details...)
	}
}

// storeCall implements cluster.Simulation.StoreCall.
func (n *trialNode) storeCall(operation string) (done func()) {
	name, _, _ := strings.Cut(operation, " in ")
	if strings.HasPrefix(name, "read Leasehold") { // a start reads these keys under mutexes that the peer port needs
		return func() {}
	}
	appends := strings.HasPrefix(name, "write log")
	n.pass("before", name)
	writes := !strings.HasPrefix(name, "read")
	if round := n.trial.round.Load(); writes && round != nil && time.Now().UnixNano() < n.slowUntil.Load() {
		n.wait(*round, spread(rand.Float64(), 200*ms, time.Second))
	}
	if fsync := time.Duration(n.trial.fsync.Load()); writes && fsync > 0 {
		if !appends { // a transaction of bolt has two
			fsync *= 2
		}
		sleep(n.ctx, fsync)
	}
	exclusive := n.files != nil && writes
	if exclusive {
		n.logBusy <- struct{}{}
		if n.appending.Store(appends); !appends {
			n.awaitSync()
		}
	}
	return func() {
		if exclusive {
			n.appending.Store(false)
			<-n.logBusy
		}
		if appends && len(n.unwritten) > 0 { // Raft does not write the first entry of a cluster
			n.oracle.written(n.id, <-n.unwritten)
		}
		n.pass("after", name)
	}
}

// syncSegment implements cluster.Simulation.SyncSegment. Only the sync of an append takes time here: during a deletion
// readers wait for a mutex.
func (n *trialNode) syncSegment(file *os.File) error {
	if n.appending.Load() {
		n.pass("before", "sync")
		n.awaitSync()
	}
	return n.files.sync(file)
}

func (n *trialNode) awaitSync() { sleep(n.ctx, n.trial.plan.Sync/2+rand.N(n.trial.plan.Sync)) }

// tryImage checks that the node could start if its power failed now. An image with a shape of names that the trial has
// already tried is left out.
func (n *trialNode) tryImage() {
	if n.files == nil || n.dead() || n.trial.visit("image", n.files.shape()).visits > 1 {
		return
	}
	n.trial.still()
	image, err := n.files.image(true)
	if err == nil {
		err = cluster.Simulation{Vary: n.trial.constant}.TryStores(image.dir, n.check)
	}
	if err != nil {
		n.check(fmt.Errorf("node would fail to restart after a crash: %w", err))
	}
}

// siteConn is a connection for calls between nodes, which may break when an answer arrives.
type siteConn struct {
	net.Conn
	node *trialNode
	name string
}

func (c siteConn) Read(p []byte) (int, error) {
	count, err := c.Conn.Read(p)
	if err == nil && c.node.pass("answer", c.name) {
		c.node.trial.count("faults.reset")
		_ = c.Close()
		return 0, errReset
	}
	return count, err
}

// PeerCertificates is only for the connection of a join.
func (c siteConn) PeerCertificates() []*x509.Certificate {
	return c.Conn.(interface{ PeerCertificates() []*x509.Certificate }).PeerCertificates()
}

// Close may come late on a connection for a join, so that a response can win the race with its timeout. Other connections are
// closed under a mutex.
func (c siteConn) Close() error {
	if c.name == "join" {
		c.node.pass("close", c.name)
	}
	return c.Conn.Close()
}

// siteLogger writes to the trace, and makes a site of each message of the Raft library. Those lie between the steps of a call.
type siteLogger struct {
	hclog.Logger
	node  *trialNode
	sites bool
}

func (l siteLogger) Named(name string) hclog.Logger {
	return siteLogger{l.Logger, l.node, name == "raft" || name == "snapshot"} // other loggers are called under a mutex
}

func (l siteLogger) With(...any) hclog.Logger         { return l }
func (l siteLogger) Info(message string, args ...any) { l.log(message, args) }
func (l siteLogger) Warn(message string, args ...any) { l.log(message, args) }

// Error takes a moment. Raft logs one at each turn of its loops without a pause, as when it shuts down during a transfer of the
// leadership, and simulated time would stand still.
func (l siteLogger) Error(message string, args ...any) {
	l.node.note(message, args...)
	if l.sites {
		time.Sleep(ms / 10)
	}
}

func (l siteLogger) log(message string, args []any) {
	l.node.note(message, args...)
	if !l.sites {
		l.node.reachIf(strings.Contains(message, "asked a faster member to lead"), slowLeaderYielded)
		l.node.reachIf(strings.Contains(message, "much slower connections to the leader"), lossyLeaderReplaced)
		l.node.reachIf(strings.Contains(message, "no longer trusted"), revokedClosed)
		l.node.reachIf(message == "rejected a join", revokedJoin)
		if strings.Contains(message, "revert to a VM snapshot") {
			l.node.check(fmt.Errorf("node has lost no log entry, but logged %q", message))
		}
		return
	}
	if slices.Contains(args, "path") { // the library is about to create or remove files
		l.node.tryImage()
	}
	l.node.pass("at", message)
}
