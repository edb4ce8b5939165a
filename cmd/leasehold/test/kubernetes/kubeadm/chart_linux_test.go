package kubeadm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

const adminVolume = "projected: {sources: [{configMap: {name: leasehold-client}}, {secret: {name: leasehold-user-admin}}]}"

// TestChart follows docs/operations/helm.md. Each part leaves a healthy release of three Pods for the next, so the first that fails ends it.
func TestChart(t *testing.T) {
	c := startChartTest(t)
	for _, part := range []podPart{
		{"CorrectedInstall", c.correctedInstall},
		{"Install", c.install},
		{"Drain", c.drain},
		{"DrainDuringRollout", c.drainDuringRollout},
		{"EvictionsDuringUpgrades", c.evictionsDuringUpgrades},
		{"StuckRollout", c.stuckRollout},
		{"EveryWay", c.everyWay},
		{"NotReadyWorker", c.notReadyWorker},
		{"DeadWorker", c.deadWorker},
		{"FullHosts", c.fullHosts},
		{"SlowNetwork", c.slowNetwork},
		{"Credentials", c.credentials},
		{"Revoke", c.revoke},
		{"RemovedUser", c.removedUser},
		{"UnsafeUpgrade", c.unsafeUpgrade},
		{"LostVolumes", c.lostVolumes},
		{"Scale", c.scale},
		{"Restore", c.restore},
		{"Rendered", c.rendered},
		{"RenderedRestore", c.renderedRestore},
		{"FormerRelease", c.formerRelease},
	} {
		if !t.Run(part.name, part.run) {
			return
		}
	}
}

// startAdminElectors starts both groups of electors in the namespace of a healthy release.
func (c *chartTest) startAdminElectors(t *testing.T) *electors {
	t.Helper()
	c.awaitHealthy(t, 3)
	return c.startElectors(t, "leasehold", adminVolume, withClientGo, withLeaselock)
}

// correctedInstall corrects one mistake after another: a misspelled image, requests that fit no host, and a missing file, which makes
// the containers exit.
func (c *chartTest) correctedInstall(t *testing.T) {
	c.resetRelease(t)
	c.setValues(t, `{image: {repository: registry.example.org/leashold, pullPolicy: Never}, resources: {requests: {cpu: 100}},
  config: {token-auth-file: /a/tokens}, extraVolumes: [{name: a, emptyDir: {}}], extraVolumeMounts: [{name: a, mountPath: /a}],
  rights: [{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: a},
    roleRef: {kind: ClusterRole, name: "leasehold:electer"}, subjects: [{kind: User, name: a}]}]}`)
	c.fails(t, strings.Replace(readChartSection(t, "Install")[0], "--create-namespace", "--create-namespace --timeout 15s", 1))
	for _, next := range []struct{ correction, problem string }{
		{"image: {repository: " + chartRepository + "}", "cannot be scheduled"},
		{"resources: null", "/a/tokens"},
	} {
		c.setValues(t, next.correction)
		assert.Contains(t, c.fails(t, strings.TrimSpace(readChartSection(t, "If Helm times out")[0])+" --timeout 45s"), next.problem)
	}
	c.setValues(t, "config: null")
	assert.Contains(t, c.follow(t, "If Helm times out"), "grants no permissions because there is no ClusterRole")
	c.succeeds(t, allUpdated+"\nhelm test leasehold")
	c.eventually(t, "[ $(kubectl get jobs -o name | wc -l) = 1 ]") // the failed changes have left none
}

// install sets only the image. The parts that follow rely on the defaults for the proxies and the priority.
func (c *chartTest) install(t *testing.T) {
	c.resetRelease(t)
	assert.Contains(t, c.follow(t, "Install"), "healthy: all 3 nodes are ready")
	c.startAdminElectors(t)
}

// drain drains the workers as fast as the disruption budget allows, like an upgrade of a node pool. Each Pod has a local volume, and so
// stays pending until its worker is uncordoned.
func (c *chartTest) drain(t *testing.T) {
	const drain = "kubectl drain host%d --ignore-daemonsets --timeout %s"
	c.startAdminElectors(t).keepsLeases(t, func() {
		for i, worker := range workers {
			c.succeeds(t, fmt.Sprintf(drain, worker, "5m"))
			next := workers[(i+1)%len(workers)]
			assert.Contains(t, c.fails(t, fmt.Sprintf(drain+" --pod-selector app.kubernetes.io/component=node", next, "4s")), "disruption budget")
			c.succeeds(t, fmt.Sprintf("kubectl uncordon host%d host%d", worker, next))
			c.succeeds(t, "kubectl wait pods -l app.kubernetes.io/component=node --for condition=PodScheduled --timeout 2m")
		}
		c.awaitHealthy(t, 3)
	})
}

// deadWorker keeps each Pod's worker off for as long as the Services still send connections there, and half of all DNS queries.
func (c *chartTest) deadWorker(t *testing.T) {
	e := c.startAdminElectors(t)
	for _, pod := range []string{"leasehold-0", "leasehold-1", "leasehold-2"} {
		worker := c.workerOf(t, pod)
		c.moveDNS(t, worker)
		e.keepsLeases(t, func() {
			c.powerOff(t, worker)
			c.succeeds(t, "kubectl wait --for condition=Ready=false --timeout 3m pod/"+pod)
			c.powerOn(t, worker)
			c.awaitHealthy(t, 3)
		})
	}
}

// moveDNS puts one of the two CoreDNS Pods on a worker, and the other on the next. Their caches are full afterwards.
func (c *chartTest) moveDNS(t *testing.T, worker int) {
	c.succeeds(t, fmt.Sprintf(`dns="kubectl -n kube-system"; kubectl cordon host%[2]d
$dns scale deployment coredns --replicas 0; $dns wait pods -l k8s-app=kube-dns --for delete --timeout 1m
$dns scale deployment coredns --replicas 2; $dns rollout status deployment coredns --timeout 2m; kubectl uncordon host%[2]d
[ $($dns get pods -l k8s-app=kube-dns --field-selector spec.nodeName=host%[1]d -o name | wc -l) = 1 ]`, worker, 2+worker%3))
	c.awaitHealthy(t, 3)
}

// fullHosts asks for 20m more CPU than a host has left, which a node or a proxy could give up.
func (c *chartTest) fullHosts(t *testing.T) {
	const fill = `for host in host1 host2; do
used=$(kubectl describe node $host | awk '/^  cpu +[0-9]+m/ {print $2 + 0; exit}'); all=$(kubectl get node $host -o jsonpath={.status.allocatable.cpu})
kubectl -n default create -f - <<E
apiVersion: v1
kind: Pod
metadata: {name: filler}
spec:
  priorityClassName: apps
  nodeSelector: {kubernetes.io/hostname: $host}
  tolerations: [{operator: Exists}]
  containers: [{name: filler, image: ` + electorsImageName + `, resources: {requests: {cpu: $((all * 1000 - used + 20))m}}}]
E
kubectl -n default wait pod/filler --for condition=PodScheduled=false --timeout 1m
kubectl -n default get pod filler -o jsonpath='victims on: [{.status.nominatedNodeName}]'; kubectl -n default delete pod filler
done`
	c.startAdminElectors(t).keepsLeases(t, func() {
		c.eventually(t, `kubectl get pods -o json | jq -e '.items | all(.metadata.deletionTimestamp == null)'`)
		assert.Equal(t, 2, strings.Count(c.succeeds(t, fill), "victims on: []"))
	})
}

// slowNetwork rejects the first connections of the hook to kube-apiserver, and those of a backup to the nodes.
func (c *chartTest) slowNetwork(t *testing.T) {
	c.awaitHealthy(t, 3)
	for _, job := range []struct{ component, port, script string }{
		{"check", "6443", helmUpgrade + `--set-json 'backups={"enabled": true, "volume": {"emptyDir": {}}}'`},
		{"backup", "7443", `kubectl create job slow --from=cronjob/leasehold-backup; kubectl wait job/slow --for condition=Complete --timeout 2m
			[ -z "$(kubectl get job slow -o jsonpath={.status.failed})" ]; kubectl delete job slow`},
	} {
		rule := func(change string) {
			for _, worker := range workers {
				c.on(t, worker, "iptables -w "+change+" FORWARD -s 10.244.0.0/16 -p tcp --syn --dport "+job.port+" -j REJECT")
			}
		}
		rule("-I")
		c.during(t, job.script, func() {
			defer rule("-D")
			host := "kubectl get pods -o jsonpath={.items[0].spec.nodeName} --field-selector status.phase=Running -l app.kubernetes.io/component=" + job.component
			c.eventually(t, host)
			c.await(t, hostOf(c.succeeds(t, host)), `iptables -w -vnxL FORWARD | awk '/REJECT.*dpt:`+job.port+`/ && $1 > 0' | grep .`)
		})
	}
}
