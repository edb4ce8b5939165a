package kubeadm

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// placeInText matches the end of the text before a block of aggregated-api.md.
var placeInText = regexp.MustCompile(`[Oo]n (host1|each host)[^.]*:$`)

// byBackup follows the way there of offline-migration.md, and does by commands what the page leaves to an editor.
func byBackup(t *testing.T, o *operator, w *witness) {
	backup := readPage(t, "migrate/offline-migration.md")
	o.run(t, "sed -i /^move-etcd-/d /etc/leasehold/serve.yaml; systemctl start leasehold-etcd-proxy", hosts...)
	o.run(t, backup.block(t, "trial.backup"), 1)
	o.run(t, backup.block(t, "not empty"), hosts...)
	o.stopAPIServers(t, backup)
	o.run(t, backup.block(t, "snapshot restore"), 1)
	o.run(t, "systemctl enable --now leasehold", hosts...)
	o.await(t, 1, "said=$("+backup.block(t, "leasehold status")+`); [[ $said = "healthy: all 3 nodes are ready"* ]]`)
	o.await(t, 1, o.variables()+backup.block(t, "endpoint health"))
	o.startAPIServers(t, `sed -i -e "/^    - kube-apiserver$/a\    - $(leasehold kubernetes patch flags)" \
		-e 's|path: /livez$|&?exclude=etcd-override-0|; s|path: /readyz$|&?exclude=etcd-override-0\&exclude=etcd-override-readiness-0|'`)
	o.awaitHeartbeatInLeasehold(t)
	o.run(t, strings.Replace(backup.block(t, "etcdctl del"), " --watch", "", 1), 1)
	_, notReady := w.settle(t)
	assert.Empty(t, notReady)
}

func backByBackup(t *testing.T, o *operator, _ *witness) {
	backup := readPage(t, "migrate/offline-migration.md")
	o.stopAPIServers(t, backup)
	o.run(t, backup.block(t, "to-etcd back.backup"), 1)
	o.run(t, backup.block(t, "systemctl disable"), hosts...)
	o.startAPIServers(t, `sed -i '\|overrides=coordination.k8s.io/|d'`)
	o.run(t, backup.block(t, "find /var/lib/leasehold"), hosts...)
	_, notReady := startWitness(t, o.cluster).settle(t) // the page says to restart all watchers
	assert.Empty(t, notReady)
}

func (o *operator) stopAPIServers(t *testing.T, backup page) {
	o.run(t, backup.block(t, "crictl ps"), hosts...)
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

// aggregated follows aggregated-api.md there and back.
func aggregated(t *testing.T, o *operator, _ *witness) {
	o.run(t, "sed -i '/^etcd-/d; /^move-etcd-/d' /etc/leasehold/serve.yaml", hosts...)
	follow := func(heading string) {
		section := readPage(t, "migrate/aggregated-api.md").section(t, heading)
		before := action.Split(string(section), -1)
		for i, block := range section.actions() {
			place := placeInText.FindStringSubmatch(strings.Join(strings.Fields(before[i]), " "))
			require.NotNil(t, place, "the text does not say where this runs:\n%s", block)
			o.run(t, block, places["# on "+place[1]]...)
		}
	}
	follow("Prepare")
	for _, heading := range []string{"Move", "Go back"} {
		follow(heading)
		if heading == "Move" {
			o.awaitHeartbeatInLeasehold(t)
		}
		_, notReady := startWitness(t, o.cluster).settle(t)
		assert.Empty(t, notReady)
	}
}
