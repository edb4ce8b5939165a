package testbed

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
)

// apiServerBalancer is HAProxy's configuration for the kube-apiservers. Its checks ignore etcd, so an election disconnects no client.
// With L7OKC, a server that is stopping gets no new connections, and closes its watches gradually. One that does not respond loses its clients.
const apiServerBalancer = `global
    maxconn %d
listen kube-apiserver
    bind %s
    mode tcp
    balance leastconn
    timeout connect 5s
    option redispatch 1
    timeout client 24h
    timeout server 24h
    option httpchk
    http-check send meth GET uri /readyz?exclude=etcd&exclude=etcd-readiness hdr Authorization "Bearer %s"
    http-check expect error-status L7OKC status 200
    timeout check 2s
    default-server check check-ssl verify required ca-file %q inter 2s fastinter 100ms fall 2 rise 1 on-marked-down shutdown-sessions
`

// stacked reports whether each node is a member of etcd with its own kube-apiserver, as in kubeadm's stacked topology. A fault strikes both.
func (t *Testbed) stacked() bool { return t.runsEtcd() && t.options.Front.Hosts > 0 }

// startAPIServer starts a node's kube-apiserver. It saves CPU time wherever it can: it has no authorization, no API Priority and Fairness, and
// no TLS to etcd. The caller holds n.mu.
func (t *Testbed) startAPIServer(n *node) (err error) {
	argv := append(t.apiServerCommand(n.apiAddress, filepath.Join(t.secrets(), n.id, serverName)),
		"--etcd-servers", "http://"+t.net.addresses(n.id).etcd, "--client-ca-file", t.CAFile(), "--enable-priority-and-fairness=false",
		"--shutdown-delay-duration", "3s", "--shutdown-watch-termination-grace-period", "10s", "--shutdown-send-retry-after")
	log, life := filepath.Join(n.dir, "kube-apiserver.log"), n.starts
	if n.apiServer.running() { // etcd has exited by itself
		return nil
	}
	n.apiServer, err = startProcess(t.net.thread(n.id), argv, t.options.environment(), log, func(p *process) {
		if !p.asked.Load() && t.options.OnExit != nil {
			t.options.OnExit(Exit{Node: n.id, Life: life, Fate: "kube-apiserver: " + p.cmd.ProcessState.String(), Tail: logTail(log, 20)})
		}
	})
	return err
}

// apiServerOf returns a node's running kube-apiserver, or nil.
func (t *Testbed) apiServerOf(name string) *process {
	n := t.nodes[name]
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.apiServer.running() {
		return nil
	}
	return n.apiServer
}

// signalAPIServer sends a signal to a node's kube-apiserver, if it has one. After SIGTERM it waits for the exit, which needs etcd.
func (t *Testbed) signalAPIServer(s syscall.Signal, name string) error {
	p := t.apiServerOf(name)
	if p == nil {
		return nil
	}
	if s != syscall.SIGKILL && s != syscall.SIGTERM {
		return p.signal(s)
	}
	p.asked.Store(true)
	if err := p.signal(s); err != nil || s == syscall.SIGKILL || p.await(stoppedWithin) {
		return err
	}
	return fmt.Errorf("the kube-apiserver of %s did not exit within %s", name, stoppedWithin)
}

// balanceAPIServers starts HAProxy as the Front.
func (t *Testbed) balanceAPIServers(ctx context.Context) (err error) {
	version, errVersion := t.etcdVersion(ctx)
	files, errFiles := t.openFiles()
	t.front.route = fmt.Sprintf("through HAProxy to one kube-apiserver per etcd member (%s)", version)
	t.front.address, err = t.frontAddress()
	if err := errors.Join(err, errVersion, errFiles); err != nil {
		return err
	}
	config := fmt.Sprintf(apiServerBalancer, min(4*t.options.Front.Hosts+1000, files/2-100), t.front.address, t.token, t.CAFile())
	for _, node := range t.order {
		config += fmt.Sprintf("    server %s %s\n", node, t.nodes[node].apiAddress)
	}
	if err := t.runHAProxy(ctx, config); err != nil {
		return err
	}
	return t.awaitFront(ctx, "haproxy", "/api/v1/namespaces/kube-node-lease")
}
