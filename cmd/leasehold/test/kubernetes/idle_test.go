package kubernetes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/watch"
)

// idleTime covers many pings and compactions, the expiry of Leasehold's history, and kube-apiserver's check of its cache,
// which comes every five minutes.
const idleTime = 10 * time.Minute

func TestIdleConnectionsStayOpen(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten minutes")
	}
	inBothModes(t, func(t *testing.T, c *cluster) {
		c.join(t)
		t.Parallel()
		kube, direct := c.leases(t)
		from := create(t, kube, "before").ResourceVersion
		watches := []watch.Interface{watchFrom(t, kube, from), watchFrom(t, direct, from)}
		connections, logged := c.leasehold.etcdConnections(t), len(readFile(t, c.kube.logFile))

		select {
		case <-c.kube.ended:
			t.Fatal("kube-apiserver has ended")
		case <-time.After(idleTime):
		}

		later := create(t, kube, "later")
		for _, w := range watches {
			assert.Equal(t, later, next(t, w, watch.Added))
		}
		if c.mode == aggregated {
			return // the rest is about kube-apiserver's etcd client and its cache
		}
		complaint := regexp.MustCompile(`(?m)^.*(too_many_pings|GoAway|GOAWAY|"logger":"etcd-client").*|^[EW].*(compact|[Ll]ease|coordination).*`)
		assert.Empty(t, complaint.FindAllString(readFile(t, c.kube.logFile)[logged:], 10))
		require.NotEmpty(t, connections)
		assert.Subset(t, c.leasehold.etcdConnections(t), connections)
		checks := regexp.MustCompile(`apiserver_storage_consistency_checks_total.*resource="lease.*`).FindAllString(get(t, c.kube.Clientset, "/metrics"), -1)
		t.Logf("%d connections; %s", len(connections), checks)
		assert.Len(t, checks, 2, "one line for Leases, one for LeaseCandidates")
		for _, line := range checks {
			assert.Contains(t, line, `status="success"`)
		}
	})
}

// etcdConnections returns the open connections to the nodes' etcd ports, as Linux lists them.
func (l *leasehold) etcdConnections(t *testing.T) (open []string) {
	const established = "01"
	for line := range strings.Lines(readFile(t, "/proc/net/tcp")) {
		fields := strings.Fields(line)
		local, remote, state := fields[1], fields[2], fields[3]
		for k := range nodes {
			if state == established && strings.HasSuffix(remote, fmt.Sprintf(":%04X", l.port+etcdOffset+k)) {
				open = append(open, local+" "+remote)
			}
		}
	}
	return open
}
