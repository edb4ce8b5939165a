package jepsen

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/report"
	"github.com/leasehold/leasehold/jepsen/testbed"
	"github.com/leasehold/leasehold/jepsen/viaetcd"
	"github.com/leasehold/leasehold/jepsen/workload"
)

// cluster is the cluster under test.
type cluster struct {
	endpoints []workload.Endpoint
	nodes     []string
	bed       *testbed.Testbed // nil for a remote cluster
	target    nemesis.Target   // nil if there can be no faults
	// listIdentities asks a node for the identity Leases. It is nil if nodes have none.
	listIdentities func(ctx context.Context, node string) (history.Census, error)
	mode, why      string
	version        string // output of the server's command "version"
	close          func() error

	mu    sync.Mutex    // guards exits
	exits []report.Exit // processes that ended although the harness had not ended them
}

func (c *cluster) note(e report.Exit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exits = append(c.exits, e)
}

// openCluster starts a cluster for the run, or connects to the spec's remote one. now returns the time on the history's clock.
func openCluster(ctx context.Context, spec Spec, dir string, now func() int64, logger hclog.Logger) (*cluster, error) {
	if spec.Remote != nil {
		return remoteCluster(*spec.Remote)
	}
	c := &cluster{}
	bed, err := testbed.Open(ctx, testbed.Options{
		Binary: spec.Binary, Former: spec.Former, Nodes: spec.Nodes, Mode: testbed.Mode(spec.Mode), Dir: dir, Flags: spec.Flags, Env: spec.Env, Logger: logger,
		Etcd: spec.Protocol == protocolEtcd, RoundTrip: spec.RoundTrip, Front: spec.front(), DiskBytes: spec.diskBytes(), Direct: spec.direct(),
		OnExit: func(e testbed.Exit) { c.note(report.Exit{Node: e.Node, At: now(), What: e.String(), Last: e.Tail}) },
	})
	if err != nil {
		return nil, err
	}
	c.bed, c.target, c.nodes, c.close = bed, bed, bed.Nodes(), bed.Close
	c.mode, c.why, c.version = string(bed.Mode()), bed.Why(), bed.Version()
	if bed.Publishes() && !spec.holds() {
		c.listIdentities = bed.Census
	}
	for _, node := range c.nodes {
		c.endpoints = append(c.endpoints, workload.Endpoint{Node: node, URL: bed.URL(node), Client: bed.Client(node), Token: bed.Token()})
	}
	if spec.Protocol == protocolEtcd {
		if err := c.useEtcd(bed); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	return c, nil
}

// useEtcd makes the clients reach Leases by the nodes' etcd ports.
func (c *cluster) useEtcd(bed *testbed.Testbed) error {
	for i, e := range c.endpoints {
		transport, err := viaetcd.New(func(ctx context.Context) (net.Conn, error) { return bed.DialEtcd(ctx, e.Node) }, e.Client.Transport)
		if err != nil {
			return err
		}
		c.endpoints[i].Client = &http.Client{Transport: transport}
		closeRest := c.close
		c.close = func() error { return errors.Join(transport.Close(), closeRest()) }
	}
	return nil
}

// remoteCluster connects to a cluster that the harness did not start.
func remoteCluster(r Remote) (*cluster, error) {
	c := &cluster{mode: "url", why: "no faults are injected into an existing cluster (--url)"}
	config := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: r.Insecure}
	if r.CAFile != "" {
		pem, err := os.ReadFile(r.CAFile)
		if err != nil {
			return nil, fmt.Errorf("--ca-file: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--ca-file: %s contains no PEM certificate", r.CAFile)
		}
	}
	var transports []*http.Transport
	for i, url := range r.URLs {
		node := fmt.Sprintf("n%d", i+1)
		transport := &http.Transport{TLSClientConfig: config.Clone(), MaxIdleConnsPerHost: 512, Proxy: http.ProxyFromEnvironment}
		transports = append(transports, transport)
		c.nodes = append(c.nodes, node)
		c.endpoints = append(c.endpoints, workload.Endpoint{Node: node, URL: url, Client: &http.Client{Transport: transport}, Token: r.Token})
	}
	c.close = func() error {
		for _, t := range transports {
			t.CloseIdleConnections()
		}
		return nil
	}
	return c, nil
}
