package kubeadm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const (
	// faultLasts is longer than a leader can go without a renewal: its retry period of 2 s and its deadline of 10 s.
	faultLasts = 15 * time.Second
	// dropPackets discards all that a node sends and gets, on loopback too. %s is -I to begin and -D to end.
	dropPackets = `iptables -w %[1]s INPUT -p tcp -m multiport --dports 7443,7543,7643 -j DROP
		iptables -w %[1]s OUTPUT -m owner --uid-owner leasehold -j DROP`
)

// faults takes each Leasehold node away in three ways. A request under way there may fail, but no leader may change.
// A fault drives the connections to the other nodes, so the next fault is on another host.
func faults(t *testing.T, o *operator, w *witness) {
	fault := func(name string, host, where int, begin, end string) {
		t.Run(fmt.Sprint(name, host), func(t *testing.T) {
			// n1 and n3 fail as Leasehold's leader, n2 as a follower.
			o.await(t, 1, fmt.Sprint("leasehold cluster transfer-leader --kubeconfig admin.kubeconfig n", map[int]int{1: 1, 2: 1, 3: 3}[host]))
			assert.NotEmpty(t, o.on(t, host, "ss -Htn state established sport = :7643"), "no kube-apiserver uses this node")
			w.observe(t, o, func() {
				o.on(t, where, begin)
				time.Sleep(faultLasts)
				o.on(t, where, end)
				o.await(t, host, nodeReady+"\n"+apiServerReady)
			})
		})
	}
	for _, host := range hosts {
		fault("Killed", host, host, "SIGNAL=KILL systemctl stop leasehold", "systemctl start leasehold")
	}
	for _, host := range hosts {
		fault("Frozen", host, host, "kill -STOP $(cat /run/leasehold.pid)", "kill -CONT $(cat /run/leasehold.pid)")
	}
	for _, host := range hosts {
		if o.leadingHosts(t)[host] { // no leader can outlast the unplugging of its own host
			fault("NodeUnplugged", host, host, fmt.Sprintf(dropPackets, "-I"), fmt.Sprintf(dropPackets, "-D"))
		} else {
			fault("HostUnplugged", host, balancerHost, fmt.Sprintf("ip link set to%d nomaster", host), fmt.Sprintf("ip link set to%d master eth0", host))
		}
	}
}

// hostLoss powers each control plane host off, and on again. Only clients that call nothing but that host may lose their Leases.
func hostLoss(t *testing.T, o *operator, w *witness) {
	for _, host := range hosts {
		_, losses := w.endure(t, o, func() {
			stop := startElectors(t, o.cluster)
			o.do(t, "power_off", fmt.Sprint(host))
			time.Sleep(faultLasts)
			o.do(t, "restore_power", fmt.Sprint(host))
			o.await(t, host, nodeReady+"\n"+etcdMember.ready+"\n"+apiServerReady)
			o.await(t, host, "kubectl wait --for=condition=Ready node/$(hostname)")
			assert.Equal(t, map[int]int{host: 1}, stop(), "lost Leases, by the host that the electors call")
		})
		for _, lost := range losses {
			assert.Equal(t, host, lost.host, "%v", lost)
		}
	}
}

// outage shows that other resources work through the API's balancer while Leasehold has no majority.
func outage(t *testing.T, o *operator, w *witness) {
	w.settle(t)
	for _, host := range hosts[1:] {
		o.on(t, host, "systemctl stop leasehold")
	}
	for _, host := range hosts { // from now on, a balancer that checks plain /healthz drops them all
		o.await(t, host, "test $(curl -sk -o /dev/null -w %{http_code} https://127.0.0.1:6443/healthz) = 500")
	}
	for began := time.Now(); time.Since(began) < 2*faultLasts; time.Sleep(time.Second) {
		o.on(t, 1, "kubectl create configmap outage; kubectl delete configmap outage")
	}
	assert.Equal(t, "true true true", o.on(t, 1, "kubectl -n kube-system get pods -l component=kube-apiserver -o jsonpath={..containerStatuses[0].ready}"))
	_, err := o.try(1, "kubectl get leases --request-timeout 2s")
	assert.Error(t, err)

	for _, host := range hosts[1:] {
		o.on(t, host, "systemctl start leasehold")
	}
	began := time.Now()
	for _, host := range hosts {
		o.await(t, host, apiServerReady)
	}
	t.Logf("all kube-apiservers reach Leasehold %v after its start", time.Since(began).Round(time.Second))
	_, notReady := w.settle(t)
	assert.Empty(t, notReady)
}

// lostFlag takes the flag from a kube-apiserver that has no leader beside it, and mends that as the manual says.
func lostFlag(t *testing.T, o *operator, w *witness) {
	const status = "leasehold move status --kubeconfig admin.kubeconfig"
	w.settle(t)
	leading := o.leadingHosts(t)
	host := hosts[slices.IndexFunc(hosts, func(host int) bool { return !leading[host] })]
	o.on(t, host, `sed 's|coordination.k8s.io/leases#[^,]*,||' /etc/kubernetes/manifests/kube-apiserver.yaml > /etc/kubernetes/kube-apiserver.yaml
		`+startAPIServer)
	await(t, func() error {
		if out, err := o.try(1, status); err == nil || !strings.Contains(out, fmt.Sprint("host", host)) {
			return fmt.Errorf("no alarm names the host: %s", out)
		}
		return nil
	})
	o.run(t, status+" || :", 1)
	_, err := o.try(host, "kubectl --server https://$(hostname):6443 -n kube-system get lease kube-scheduler")
	assert.ErrorContains(t, err, "Error from server", "the seal keeps its clients from an election")

	o.restart(t, host)
	o.await(t, 1, status)
	leaders, notReady := w.settle(t)
	assert.Empty(t, leaders)
	t.Logf("NotReady meanwhile: %v", notReady) // that host's kubelet may call only the kube-apiserver without the flag
}
