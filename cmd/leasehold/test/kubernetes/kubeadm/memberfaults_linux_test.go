package kubeadm

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

const etcdctl = "etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/peer.crt --key /etc/kubernetes/pki/etcd/peer.key"

// member describes the static Pods that store the Leases, in shell commands.
type member struct {
	process, ready string
	lead           string // runs on host1, and makes the member on host $1 the leader
	peerPort       int
}

var (
	leaseholdMember = member{process, nodeReady, "leasehold cluster transfer-leader host$1", 7543}
	etcdMember      = member{"pgrep -x etcd", "curl -fsS -m 5 http://127.0.0.1:2381/readyz",
		etcdctl + " --endpoints https://host1:2379,https://host2:2379,https://host3:2379 move-leader $(" + etcdctl + ` member list | awk -F ', ' "/host$1/"' { print $1 }')`, 2380}
)

// dropPackets cuts a member off from its peers. verb is -I to begin and -D to end.
func (m member) dropPackets(verb string) string {
	return fmt.Sprintf("for chain in INPUT OUTPUT; do iptables -w %s $chain -p tcp -m multiport --ports %d -j DROP; done", verb, m.peerPort)
}

// memberFaults kills, freezes and unplugs each member, and logs what clients notice. Only clients of the member's own host may lose
// their Leases. The members on host1 and host3 fail as the leader, that on host2 as a follower.
func (p *podTest) memberFaults(t *testing.T, m member) {
	for _, host := range hosts {
		p.on(t, host, "systemctl restart kubelet") // it forgets earlier crashes
	}
	for _, fault := range []struct{ name, begin, end string }{
		{"Killed", "kill -KILL $(" + m.process + ")", ":"},      // the kubelet restarts it at once
		{"KilledAgain", "kill -KILL $(" + m.process + ")", ":"}, // and now after a back-off of 10 s
		{"Frozen", "kill -STOP $(" + m.process + ")", "kill -CONT $(" + m.process + ")"},
		{"Unplugged", m.dropPackets("-I"), m.dropPackets("-D")},
	} {
		var requests, failed, balanced, local int
		for _, host := range hosts {
			p.await(t, 1, fmt.Sprintf("set -- %d\n%s", map[int]int{1: 1, 2: 1, 3: 3}[host], m.lead))
			var lost map[int]int
			l, _ := p.witness.endure(t, p.operator, func() {
				stop := startElectors(t, p.cluster)
				p.on(t, host, fault.begin)
				time.Sleep(faultLasts)
				p.on(t, host, fault.end)
				p.await(t, host, m.ready+"\n"+apiServerReady)
				lost = stop()
			})
			p.await(t, 1, fmt.Sprintf("kubectl -n kube-system wait --for=condition=Ready pod/kube-apiserver-host%d", host))
			requests, failed, balanced, local = requests+l.requests, failed+len(l.failed), balanced+lost[balancerHost], local+lost[host]
			delete(lost, balancerHost)
			delete(lost, host)
			assert.Empty(t, lost, "%s on host%d: electors of other hosts have lost their Leases", fault.name, host)
		}
		t.Logf("RESULT %s: %d of %d requests failed; leaderships lost: %d of %d behind the load balancer, %d of %d on the member's host",
			fault.name, failed, requests, balanced, len(hosts)*holders, local, len(hosts))
	}
}

// startElectors returns once client-go electors with default timings lead: some behind the balancer, and one at each kube-apiserver, like
// kubeadm's controller manager. stop returns how many have lost their Leases, by the host that they call.
func startElectors(t *testing.T, c *cluster) (stop func() map[int]int) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var mu sync.Mutex // guards lost
	lost, run := map[int]int{}, strconv.FormatInt(time.Now().UnixMilli(), 36)
	for i, host := range append(make([]int, holders, holders+len(hosts)), hosts...) {
		config := c.clientOf(t, host)
		config.Timeout = 5 * time.Second // as in resourcelock.NewFromKubeconfig
		leading := make(chan struct{})
		running.Go(func() {
			leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
				Lock: &resourcelock.LeaseLock{
					LeaseMeta: metav1.ObjectMeta{Namespace: "default", Name: fmt.Sprintf("elector-%s-%d", run, i)},
					Client:    coordination.NewForConfigOrDie(config), LockConfig: resourcelock.ResourceLockConfig{Identity: "elector"},
				},
				LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
				Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) { close(leading) }, OnStoppedLeading: func() {}},
			})
			mu.Lock()
			defer mu.Unlock()
			if ctx.Err() == nil {
				lost[host]++
			}
		})
		select {
		case <-leading:
		case <-time.After(patience):
			cancel()
			t.Fatalf("no election through host%d", host)
		}
	}
	return func() map[int]int {
		cancel()
		running.Wait()
		return lost
	}
}
