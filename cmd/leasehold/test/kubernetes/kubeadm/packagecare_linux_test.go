package kubeadm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// printedSteps runs a command on host1, and returns its standard output.
func (o *operator) printedSteps(t *testing.T, command string) string {
	o.run(t, "exec > steps\n"+command, 1)
	return o.on(t, 1, "cat steps")
}

// runPrinted runs steps on host1, and joins host4 where a comment asks for that.
func (o *operator) runPrinted(t *testing.T, steps string) {
	for line := range strings.SplitSeq(steps, "\n") {
		if strings.Contains(line, "Now run kubeadm join") {
			o.do(t, "join", "4", "--patches", "/etc/kubernetes/patches")
		} else if !strings.HasPrefix(line, "#") {
			o.run(t, line, 1)
		}
	}
}

func renewCertificates(t *testing.T, o *operator, w *witness) {
	const serials = "for file in /etc/leasehold/{server,peer,etcd/server,etcd/apiserver-etcd-client}.crt; do openssl x509 -noout -serial -in $file; done"
	before := strings.Fields(o.on(t, 2, serials))
	l := w.observe(t, o, func() {
		guide := readPackageGuide(t)
		o.run(t, guide.renewKubeadm, hosts...)
		o.run(t, guide.renewLeasehold, 1)
		for _, serial := range before {
			assert.NotContains(t, o.on(t, 2, serials), serial)
		}
		for _, host := range hosts { // the proxy and kube-apiserver must accept the new certificates
			o.await(t, host, `test "$( (openssl s_client -alpn h2 -connect 127.0.0.1:7643 < /dev/null 2> /dev/null || :) | openssl x509 -noout -serial)" = \
				$(openssl x509 -noout -serial -in /etc/leasehold/etcd/server.crt)`)
			o.on(t, host, o.variables+"ETCDCTL_ENDPOINTS=https://127.0.0.1:7642 etcdctl endpoint health")
		}
	})
	assert.Empty(t, l.failed)
	assert.Contains(t, o.on(t, 1, "leasehold status --kubeconfig admin.kubeconfig"), "healthy: all 3 nodes")
}

// addHost follows the steps that init --join prints, and retires the host again.
func addHost(t *testing.T, o *operator, w *witness) {
	o.do(t, "add", "4")
	o.on(t, 4, installDeb)
	w.endure(t, o, func() {
		steps := o.printedSteps(t, readPackageGuide(t).addHost)
		require.Contains(t, steps, "Now run kubeadm join")
		o.runPrinted(t, steps)
		o.await(t, 1, `[[ $(leasehold status --kubeconfig admin.kubeconfig) = *"all 4 nodes are ready"* ]]`)
		o.on(t, 4, apiServerReady)

		o.runPrinted(t, o.printedSteps(t, "leasehold init --remove n4"))
		o.on(t, 4, "kubeadm reset --force; systemctl disable --now leasehold leasehold-etcd-proxy")
		o.on(t, 1, `kubectl delete node host4; kubectl -n kube-system delete lease -l kubernetes.io/hostname=host4`)
	})
}

// proxyDown stops one host's proxy. Its kube-apiserver stays ready, so status must report it.
func proxyDown(t *testing.T, o *operator, w *witness) {
	const status = "leasehold status --kubeconfig admin.kubeconfig"
	o.await(t, 1, `[[ $(`+status+`) = healthy:* ]]`)
	o.on(t, 2, "systemctl stop leasehold-etcd-proxy")
	o.await(t, 1, `[[ $(`+status+`) = *'the kube-apiserver on "host2" has not renewed'* ]]`)
	o.on(t, 2, "systemctl start leasehold-etcd-proxy")
	o.await(t, 1, `[[ $(`+status+`) = healthy:* ]]`)
	o.await(t, 2, apiServerReady)
	o.await(t, 1, "kubectl wait --for=condition=Ready node/host2")
	w.settle(t)
}
