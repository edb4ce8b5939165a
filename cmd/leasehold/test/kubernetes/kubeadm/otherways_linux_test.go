package kubeadm

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// byBackup follows the way there of offline-migration.md, and does by commands what the page leaves to an editor.
func byBackup(t *testing.T, o *operator, w *witness) {
	guide := readOfflineGuide(t)
	o.run(t, guide.withoutMove+"leasehold config bundle", 1) // the page runs it before init, but the hosts are set up already
	o.run(t, "leasehold config install $(hostname).bundle; systemctl start leasehold-etcd-proxy", hosts...)
	o.run(t, guide.checkEtcd, 1)
	o.run(t, guide.checkEmpty, hosts...)
	o.stopAPIServers(t, guide)
	o.run(t, guide.copyLeases, 1)
	o.run(t, "systemctl enable --now leasehold", hosts...)
	o.await(t, 1, "said=$("+guide.status+`); [[ $said = "healthy: all 3 nodes are ready"* ]]`)
	o.await(t, 1, o.variables+guide.checkPorts)
	o.startAPIServers(t, `sed -i -e "/^    - kube-apiserver$/a\    - $(leasehold kubernetes patch flags)" \
		-e 's|path: /livez$|&?exclude=etcd-override-0|; s|path: /readyz$|&?exclude=etcd-override-0\&exclude=etcd-override-readiness-0|'`)
	o.awaitHeartbeatInLeasehold(t)
	o.run(t, guide.deleteOld, 1)
	_, notReady := w.settle(t)
	assert.Empty(t, notReady)
}

func backByBackup(t *testing.T, o *operator, _ *witness) {
	guide := readOfflineGuide(t)
	o.stopAPIServers(t, guide)
	o.run(t, guide.copyBack, 1)
	o.run(t, guide.stopLeasehold, hosts...)
	o.startAPIServers(t, `sed -i '\|overrides=coordination.k8s.io/|d'`)
	o.run(t, guide.deleteData, hosts...)
	_, notReady := startWitness(t, o.cluster).settle(t) // the page says to restart all watchers
	assert.Empty(t, notReady)
}

func (o *operator) stopAPIServers(t *testing.T, guide offlineGuide) {
	o.run(t, guide.stopAPIServer, hosts...)
	for _, host := range hosts {
		o.await(t, host, `test -z "$(crictl ps --name kube-apiserver)"`)
	}
}

// startAPIServers first applies a command to each manifest.
func (o *operator) startAPIServers(t *testing.T, edit string) {
	o.run(t, edit+" /etc/kubernetes/kube-apiserver.yaml\n"+startAPIServer, hosts...)
	for _, host := range hosts {
		o.await(t, host, apiServerReady)
	}
	o.await(t, 1, "kubectl get --raw /readyz")
}

// aggregated follows the section "Aggregated API" of offline-migration.md there and back.
func aggregated(t *testing.T, o *operator, _ *witness) {
	// The guide begins with an installation without the etcd port. Its first steps deliver this.
	o.run(t, `sed -i /^move-etcd-/d pki/config/serve.yaml
		printf '%s:\n' move-etcd-{endpoints,cacert,cert,key} etcd-{listen,cert-file,key-file,client-ca-file,client-names} >> pki/config/serve.yaml`, 1)
	guide := readAggregatedGuide(t)
	assertNodesReady := func() {
		_, notReady := startWitness(t, o.cluster).settle(t)
		assert.Empty(t, notReady)
	}
	o.follow(t, guide.prepare)
	o.follow(t, guide.migrate)
	o.awaitHeartbeatInLeasehold(t)
	assertNodesReady()
	o.follow(t, guide.rollBack)
	assertNodesReady()
}
