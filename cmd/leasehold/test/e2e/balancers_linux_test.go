package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Offsets from a cluster's base port, beside those that dev uses.
const (
	haproxyPort = 60 + iota
	haproxyEtcdPort
	nginxPort
)

// quietTime is longer than the node's pause between pings, and than the idle timeout in kubeadm's example for HAProxy.
const quietTime = 36 * time.Second

func TestExamplesOfBalancersLeaveANodeWithoutQuorumAndKeepQuietWatches(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"haproxy", "nginx"} {
		if _, err := exec.LookPath(program); err != nil {
			lackClient(t, "no "+program)
		}
	}
	p := startPartitionable(t)
	p.startExampleBalancers()
	_, lost := p.leader()
	clients := map[int]*http.Client{}
	for _, port := range []int{haproxyPort, haproxyEtcdPort, nginxPort} {
		clients[port] = p.clientOf(port, lost)
	}
	p.cut(lost)
	p.notReady(lost)

	// The node answers /version and keeps that connection, so only the balancer can move the client.
	for _, port := range []int{haproxyPort, haproxyEtcdPort} {
		require.Eventually(t, func() bool {
			node, code := p.through(clients[port], port, "/version")
			return code == http.StatusOK && node != nodeName(lost)
		}, patience, 50*time.Millisecond)
		assert.NotContains(t, p.reached(port), nodeName(lost))
	}
	// nginx checks nothing. The node itself closes the connection, and new ones still reach it.
	require.Eventually(t, func() bool {
		_, code := p.through(clients[nginxPort], nginxPort, leasesPath)
		return code == http.StatusOK
	}, patience, 50*time.Millisecond)
	assert.Contains(t, p.reached(nginxPort), nodeName(lost))

	var watches []*bufio.Reader
	for _, port := range []int{haproxyPort, nginxPort} {
		watches = append(watches, p.watchThrough(port, 1), p.watchThrough(port, 2))
	}
	time.Sleep(quietTime)
	code, body, err := p.ask(p.client(), others(lost)[0], http.MethodPost, leasesPath, `{"metadata":{"name":"late"}}`)
	require.NoError(t, err)
	require.Equal(t, http.StatusCreated, code, body)
	for _, watch := range watches {
		event, err := watch.ReadString('\n')
		assert.NoError(t, err)
		assert.Contains(t, event, `"name":"late"`)
	}
}

// startExampleBalancers runs the examples with the cluster's addresses and authority. The API ports stand in for the etcd ports.
func (c *cluster) startExampleBalancers() {
	example := func(name string, port int) string {
		text, err := os.ReadFile(filepath.Join("../../../../docs/deploy/balancers", name))
		require.NoError(c.t, err)
		places := []string{"0.0.0.0:6443", c.addressAt(port), "127.0.0.1:7642", c.addressAt(haproxyEtcdPort), "/etc/haproxy/leasehold-ca.crt", c.path("ca.crt")}
		for i := range 3 {
			host := "host" + strconv.Itoa(i+1)
			places = append(places, host+":7443", c.addressAt(i), host+":7643 port 7443", fmt.Sprintf("%s port %d", c.addressAt(i), c.port+i))
		}
		config := strings.NewReplacer(places...).Replace(string(text))
		require.NotRegexp(c.t, `host\d|0\.0\.0\.0`, config, "the addresses of the example must not be used")
		require.NoError(c.t, os.WriteFile(c.path(name), []byte(config), 0o600))
		return c.path(name)
	}
	nginx := []string{"-e", "stderr", "-c", example("nginx.conf", nginxPort), "-g", "daemon off; master_process off; pid " + c.path("nginx.pid") + ";"}
	if said, _ := exec.Command("nginx", append(nginx, "-t")...).CombinedOutput(); strings.Contains(string(said), "dlopen()") {
		lackClient(c.t, "no module stream of nginx")
	}
	c.runBeside("nginx", nginx...)
	c.runBeside("haproxy", "-db", "-f", example("haproxy.cfg", haproxyPort))
}

func (c *cluster) getThrough(client *http.Client, port int, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+c.addressAt(port)+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.file("admin.token"))
	return client.Do(request)
}

// through requests a path from the balancer at port. It returns the node that answered and its code, or nothing.
func (c *cluster) through(client *http.Client, port int, path string) (node string, code int) {
	response, err := c.getThrough(client, port, path)
	if err != nil {
		return "", 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.TLS.PeerCertificates[0].Subject.CommonName, response.StatusCode
}

// clientOf returns a client whose connection through the balancer at port ends at node k.
func (c *cluster) clientOf(port, k int) (client *http.Client) {
	require.Eventually(c.t, func() bool {
		client = c.client()
		node, _ := c.through(client, port, "/version")
		return node == nodeName(k)
	}, patience, 20*time.Millisecond)
	return client
}

// reached returns the nodes at which a round of new connections through the balancer at port ends.
func (c *cluster) reached(port int) (nodes []string) {
	for range 6 {
		if node, _ := c.through(c.client(), port, "/version"); !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// watchThrough opens a watch through the balancer at port, with a major version of HTTP.
func (c *cluster) watchThrough(port, version int) (events *bufio.Reader) {
	client := c.client()
	client.Timeout = quietTime + patience
	client.Transport.(*http.Transport).ForceAttemptHTTP2 = version == 2
	require.Eventually(c.t, func() bool {
		response, err := c.getThrough(client, port, leasesPath+"?watch=true")
		if err != nil {
			return false
		}
		c.t.Cleanup(func() { response.Body.Close() })
		assert.Equal(c.t, version, response.ProtoMajor)
		events = bufio.NewReader(response.Body)
		return response.StatusCode == http.StatusOK
	}, patience, 20*time.Millisecond)
	return events
}
