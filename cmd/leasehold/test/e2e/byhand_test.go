package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// partitionable is a cluster whose nodes were started one by one with leasehold serve, and reach each other through
// relays. There is one relay for each direction of a pair, since a relay cannot tell which node connects.
type partitionable struct {
	*cluster
	links map[[2]int]*devtest.Relay // from, to
}

// startPartitionable makes certificates, tokens and a cluster with dev, and then runs the nodes without dev.
func startPartitionable(t *testing.T) *partitionable {
	t.Helper()
	c := startCluster(t, unpublished)
	c.stop()
	p := &partitionable{c, map[[2]int]*devtest.Relay{}}
	for from := 1; from <= 3; from++ {
		for _, to := range others(from) {
			p.links[[2]int{from, to}] = devtest.StartRelay(t, p.peer(to))
		}
	}
	for k := 1; k <= 3; k++ {
		p.serve(k)
	}
	for k := 1; k <= 3; k++ {
		client := p.client()
		require.Eventually(t, func() bool {
			code, _, err := p.ask(client, k, http.MethodGet, "/readyz", "")
			return err == nil && code == http.StatusOK
		}, patience, 50*time.Millisecond)
	}
	return p
}

func (p *partitionable) peer(k int) string {
	return devtest.Loopback(p.port + 100 + k - 1)
}

// serve runs node k until the end of the test.
func (p *partitionable) serve(k int) {
	p.t.Helper()
	members := []string{nodeName(k) + "=" + p.peer(k)}
	for _, other := range others(k) {
		members = append(members, nodeName(other)+"="+p.links[[2]int{k, other}].Address())
	}
	log, err := os.OpenFile(p.path(nodeName(k), "log"), os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(p.t, err)
	defer log.Close()
	node := exec.Command(leasehold, "serve",
		"--id", nodeName(k),
		"--data-dir", p.path(nodeName(k), "data"),
		"--listen", fmt.Sprintf("127.0.0.1:%d", p.port+k-1),
		"--tls-cert-file", p.path(nodeName(k), "server.crt"),
		"--tls-private-key-file", p.path(nodeName(k), "server.key"),
		"--token-auth-file", p.path("tokens.csv"),
		"--peer-listen", p.peer(k),
		"--peer-cert-file", p.path(nodeName(k), "peer.crt"),
		"--peer-key-file", p.path(nodeName(k), "peer.key"),
		"--peer-ca-file", p.path("peer-ca.crt"),
		"--initial-cluster", strings.Join(members, ","),
		unpublished,
		"--peer-advertise", "none") // each other node reaches it through another relay
	node.Stdout, node.Stderr = log, log
	devtest.Start(p.t, node)
}

// cut separates node k from the others; heal reconnects it.
func (p *partitionable) cut(k int) { p.each(k, (*devtest.Relay).Cut) }

func (p *partitionable) heal(k int) { p.each(k, (*devtest.Relay).Heal) }

func (p *partitionable) each(k int, do func(*devtest.Relay)) {
	for _, other := range others(k) {
		do(p.links[[2]int{k, other}])
		do(p.links[[2]int{other, k}])
	}
}
