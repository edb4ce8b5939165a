package kubeadm

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// installDeb also starts sshd, through which host1 delivers bundles.
const installDeb = "dpkg --force-depends -i leasehold.deb; systemctl start sshd"

type steps func(*testing.T, *operator, *witness)

// TestPackage has parts that build on each other, so the first that fails ends it.
func TestPackage(t *testing.T) {
	guide := readPackageGuide(t)
	o := &operator{cluster: startCluster(t, "up"), variables: guide.variables, restartBlock: guide.restart}
	o.installPackage(t)
	w := startWitness(t, o.cluster)
	for _, part := range []struct {
		name string
		run  steps
	}{
		{"RestartWithoutLeasehold", restartWithoutLeasehold},
		{"Prepare", prepare},
		{"There", there},
		{"Faults", faults},
		{"HostLoss", hostLoss},
		{"Outage", outage},
		{"LostFlag", lostFlag},
		{"ProxyDown", proxyDown},
		{"RenewCertificates", renewCertificates},
		{"AddHost", addHost},
		{"Back", back},
		{"HostsUseTheBalancer", letHostsUseTheBalancer},
		{"ThereAgain", there},
		{"BackAgain", back},
		{"Remove", func(t *testing.T, o *operator, _ *witness) { o.follow(t, guide.remove) }},
		{"ByBackup", unlessShort(byBackup)},
		{"BackByBackup", unlessShort(backByBackup)},
		{"Aggregated", unlessShort(aggregated)},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, o, w) }) {
			return
		}
	}
}

func unlessShort(run steps) steps {
	return func(t *testing.T, o *operator, w *witness) {
		if testing.Short() {
			t.Skip("not on the recommended way")
		}
		run(t, o, w)
	}
}

// installPackage installs the .deb of make release. In a cluster that was kept, running nodes keep their program until they restart.
func (o *operator) installPackage(t *testing.T) {
	packages, err := filepath.Glob(filepath.Join(repository, "dist", "leasehold_*_"+runtime.GOARCH+".deb"))
	require.NoError(t, err)
	require.Len(t, packages, 1, "run make release")
	local(t, "cp", packages[0], o.shared("leasehold.deb"))
	for _, host := range hosts {
		o.on(t, host, installDeb)
	}
}

func local(t *testing.T, program string, args ...string) {
	out, err := exec.Command(program, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// restartWithoutLeasehold shows what a roll costs by itself: kubeadm's scheduler calls only the kube-apiserver of its own host.
func restartWithoutLeasehold(t *testing.T, o *operator, w *witness) {
	const scheduler = "kubectl -n kube-system get lease kube-scheduler -o jsonpath={..holderIdentity}"
	w.settle(t)
	before := o.on(t, 1, scheduler)
	o.on(t, hostOf(before), "mkdir -p /etc/kubernetes/patches")
	// kubeadm restarts only a Pod whose manifest changes.
	o.on(t, 1, "kubectl -n kube-system get configmap kubeadm-config -o yaml | sed 's/value: 1s/value: 2s/' | kubectl replace -f -")
	w.observe(t, o, func() { o.restart(t, hostOf(before)) })
	assert.NotEqual(t, before, o.on(t, 1, scheduler), "the manual says that a restart ends the leaders on that host")
}

func prepare(t *testing.T, o *operator, _ *witness) {
	o.follow(t, readPackageGuide(t).prepare)
	o.await(t, 1, "kubectl get --raw /readyz") // the balancer's stand-in for a reload is a restart
}

func there(t *testing.T, o *operator, w *witness) {
	l := w.observe(t, o, func() { o.follow(t, readPackageGuide(t).migrate) })
	assert.Empty(t, l.failed)
	assert.Empty(t, l.conflicts)
	o.assertOverrides(t, "coordination.k8s.io/leases#https://127.0.0.1:7642,/events#https://localhost:2379")
	o.awaitHeartbeatInLeasehold(t)
}

func (o *operator) awaitHeartbeatInLeasehold(t *testing.T) {
	renewal := "get lease -n kube-node-lease host1 -o jsonpath={..renewTime}"
	first := o.on(t, 1, "kubectl --kubeconfig admin.kubeconfig "+renewal)
	o.await(t, 1, fmt.Sprintf(`now=$(kubectl --kubeconfig admin.kubeconfig %s); test "$now" != %s`, renewal, first))
}

func back(t *testing.T, o *operator, w *witness) {
	l := w.observe(t, o, func() { o.follow(t, readPackageGuide(t).rollBack) })
	assert.Empty(t, l.failed)
	for holder, conflicts := range l.conflicts {
		assert.Equal(t, 1, conflicts, "%s: only its version from Leasehold is refused", holder)
	}
	o.assertOverrides(t, "/events#https://localhost:2379")
}

// assertOverrides checks the flag of the running kube-apiservers.
func (o *operator) assertOverrides(t *testing.T, want string) {
	for _, host := range hosts {
		assert.Contains(t, strings.Fields(o.on(t, host, "pgrep -ax kube-apiserver")), "--etcd-servers-overrides="+want)
	}
}

// letHostsUseTheBalancer removes the only excuse for a change of leader, or a node that is NotReady.
func letHostsUseTheBalancer(t *testing.T, o *operator, w *witness) {
	for _, host := range hosts {
		o.on(t, host, `for name in kubelet controller-manager scheduler; do
			kubectl --kubeconfig /etc/kubernetes/$name.conf config set-cluster kubernetes --server https://host0:6443
		done
		systemctl restart kubelet
		for name in controller-manager scheduler; do
			for id in $(ctr -n k8s.io containers ls -q 'labels."io.kubernetes.container.name"=='kube-$name); do
				ctr -n k8s.io tasks kill -s KILL $id || : # it may have ended before
			done
		done`)
	}
	w.settle(t)
}

func (o *operator) hostsUseTheBalancer(t *testing.T) bool {
	return strings.Contains(o.on(t, 1, "grep server: /etc/kubernetes/scheduler.conf"), "host0")
}
