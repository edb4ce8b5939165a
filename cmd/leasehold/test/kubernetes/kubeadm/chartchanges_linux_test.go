package kubeadm

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/version"
)

const (
	helmUpgrade = "helm upgrade leasehold docs/deploy/chart --values values.yaml "
	inFirstPod  = "kubectl exec leasehold-0 -- /leasehold "
	restoreFlag = "--set restore.enabled=true,restore.volume.secret.secretName=backup"

	revocationList = `kubectl get secret leasehold-revoked -o go-template='{{index .data "revoked.txt" | base64decode}}'`
)

// processes identifies the running containers of some Pods.
func (c *chartTest) processes(t *testing.T, pods string) string {
	return c.succeeds(t, "kubectl get pods -o jsonpath='{.items[*].status.containerStatuses[0].containerID}' "+pods)
}

func (c *chartTest) awaitVoters(t *testing.T, count int) {
	c.awaitHealthy(t, count)
	c.eventually(t, fmt.Sprintf(inFirstPod+`cluster members -o json | jq -e '.members | length == %d and all(.role == "voter" or .role == "leader")'`, count))
}

// withFirstPodDown keeps leasehold-0 pending during the steps, which must not restart the other Pods.
func (c *chartTest) withFirstPodDown(t *testing.T, steps func()) {
	host, others := fmt.Sprint("host", c.workerOf(t, "leasehold-0")), c.processes(t, "leasehold-1 leasehold-2")
	c.succeeds(t, "kubectl cordon "+host+"; kubectl delete pod leasehold-0")
	steps()
	assert.Equal(t, others, c.processes(t, "leasehold-1 leasehold-2"))
	c.succeeds(t, "kubectl uncordon "+host)
}

func (c *chartTest) unsafeUpgrade(t *testing.T) {
	c.keepsQuorum(t, c.startAdminElectors(t), func() {
		assert.Contains(t, c.fails(t, helmUpgrade+`--set-json 'rights=[{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "a"}, "subject": []}]'`),
			"could not start with these values")
		c.withFirstPodDown(t, func() {
			assert.Contains(t, c.fails(t, helmUpgrade+restoreFlag), "would stop the running nodes")
			assert.Contains(t, c.fails(t, helmUpgrade+"--set config.log-format=json --timeout 30s"), "leasehold-0 cannot be scheduled")
		})
		c.eventually(t, allUpdated) // the rollout continues by itself
	})
}

func (c *chartTest) scale(t *testing.T) {
	c.startAdminElectors(t).keepsLeases(t, func() {
		// Five Pods share three workers. The first change also replaces the proxies, and the second interrupts its rollout.
		c.setValues(t, "{antiAffinity: {required: false}, proxy: {resources: {requests: {cpu: 60m}}}}")
		c.succeeds(t, helmUpgrade+"--no-hooks")
		c.changeTemplate(t)
		c.succeeds(t, helmUpgrade+"\n"+allUpdated)
		c.eventually(t, `kubectl get pods -o json | jq -e '.items | all(.metadata.deletionTimestamp == null)'`)
		running := func() string {
			return c.processes(t, "leasehold-0 leasehold-1 leasehold-2") + c.processes(t, "-l app.kubernetes.io/component=proxy-leasehold")
		}
		before := running()
		for range 2 { // the second time with the removed members' volumes
			c.follow(t, "Scale the cluster")
			c.awaitVoters(t, 5)
			c.succeeds(t, "helm rollback leasehold")
			c.setValues(t, "replicas: null")
			c.awaitVoters(t, 3)
		}
		assert.Equal(t, before, running())
	})
}

// credentials takes the documented lock in another namespace, before and after a renewal.
func (c *chartTest) credentials(t *testing.T) {
	const lock = `kubectl create -n team-a -f - <<E
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  restartPolicy: Never
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: app
    image: %s:%s
    args: [lock, --kubeconfig=/client/kubeconfig, scheduler, --, /leasehold, version]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: client, mountPath: /client}]
  volumes: [{name: client, %s}]
E
kubectl -n team-a wait pod/app --for jsonpath={.status.phase}=Succeeded --timeout 2m || { kubectl -n team-a logs app; false; }
kubectl -n team-a delete pod app
kubectl -n team-a get secret leasehold-user-app -o jsonpath={.data} | sha256sum`
	script := fmt.Sprintf(lock, chartRepository, version.Number, strings.Replace(adminVolume, "admin", "app", 1))
	c.resetNamespace(t, "team-a")
	c.follow(t, "Connect a client")
	first := c.succeeds(t, script)
	c.follow(t, "Connect a client")
	assert.Equal(t, first, c.succeeds(t, script), "an upgrade keeps the delivered Secret")
	c.succeeds(t, `kubectl delete secret leasehold-user-app; job=$(kubectl create job renew-$RANDOM --from=cronjob/leasehold-pki -o name)
kubectl wait $job --for condition=Complete --timeout 2m`)
	assert.NotEqual(t, first, c.succeeds(t, script))

	c.succeeds(t, "rm -rf admin")
	c.follow(t, "From your workstation", "# leave this running", `> /dev/null 2>&1 & trap "kill $! || :" EXIT
for _ in $(seq 60); do ss -Hltn sport 7443 | grep -q . && break; sleep 0.5; done
kubectl --kubeconfig admin/kubeconfig get leases -A`)
}

// revision takes and releases the lock "marker", and returns a revision that is at least its fencing token.
func (c *chartTest) revision(t *testing.T) uint64 {
	c.succeeds(t, inFirstPod+"lock marker -- /leasehold version")
	revision, err := strconv.ParseUint(capture(t, c.follow(t, "Save a backup"), `at revision (\d+)`), 10, 64)
	require.NoError(t, err)
	return revision
}

func (c *chartTest) hasMarker(t *testing.T) bool {
	return strings.Contains(c.succeeds(t, inFirstPod+"leases -n default"), "marker")
}

func (c *chartTest) lostVolumes(t *testing.T) {
	e, revisions := c.startAdminElectors(t), []uint64{c.revision(t)}
	e.keepsLeases(t, func() {
		c.follow(t, "Replace one volume")
		c.awaitVoters(t, 3)
		c.follow(t, "Replace one volume", "leasehold-1", "leasehold-0", "leasehold-0", "leasehold-1")
		c.awaitVoters(t, 3)
	})

	c.succeeds(t, "kubectl delete pvc/data-leasehold-{0,1} pod/leasehold-{0,1}")
	c.eventually(t, "{ "+inFirstPod+"status || :; } | grep 'kubectl exec leasehold-2 -- /leasehold recover'")
	c.follow(t, "Recover from a lost quorum")
	c.awaitVoters(t, 3)
	assert.True(t, c.hasMarker(t))
	e.awaitRenewals(t)
	revisions = append(revisions, c.revision(t))

	c.succeeds(t, "kubectl delete pvc/data-leasehold-{0,1,2} pod/leasehold-{0,1,2}")
	c.eventually(t, "kubectl logs leasehold-0 | grep 'so that the Leases of any former cluster can expire'")
	c.awaitVoters(t, 3)
	assert.False(t, c.hasMarker(t))
	e.awaitRenewals(t)
	assert.IsIncreasing(t, append(revisions, c.revision(t)))
}

// restore restores a scheduled backup after a typing error, and then a saved one: once with a Job that is deleted early, and once with
// bootstrap=false and a NotReady worker. The clients keep running.
func (c *chartTest) restore(t *testing.T) {
	const uninstall = "helm uninstall leasehold; kubectl delete pvc data-leasehold-{0..8} --ignore-not-found; kubectl delete secret backup --ignore-not-found"
	before := c.revision(t)
	c.succeeds(t, `kubectl delete job first-backup --ignore-not-found; kubectl apply -f - <<< '---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}'`)
	file := capture(t, c.follow(t, "Schedule backups"), `(leasehold-\S+\.backup)`)
	misspelled := func() {
		c.fails(t, strings.Replace(readChartSection(t, "Restore a backup")[0], "secret.secretName=backup", "persistentVolumeClaim.claimName=backups", 1))
		assert.Contains(t, c.succeeds(t, "kubectl logs job/leasehold-restore"), file)
		assert.Contains(t, c.fails(t, helmUpgrade+"--no-hooks"), "would start without the backup")
		c.succeeds(t, "kubectl annotate pvc data-leasehold-0 leasehold/restore-") // this leaves the hook's check
		assert.Contains(t, c.fails(t, helmUpgrade), "has failed (see its log)")
		c.follow(t, "Repeat a restore", "FILE", file)
	}
	withoutJob := func() {
		install, start, _ := strings.Cut(readChartSection(t, "Restore a backup")[0], "&&\n")
		c.succeeds(t, install+"\nkubectl delete job leasehold-restore")
		c.succeeds(t, capture(t, c.fails(t, start), "If it did succeed, run `(.*)`, and repeat this command with --no-hooks"))
		c.succeeds(t, strings.Replace(start, "values.yaml", "values.yaml --no-hooks --wait", 1))
	}
	afterDisaster := func() {
		c.setValues(t, "bootstrap: false")
		c.withNotReadyWorker(t, func() { c.follow(t, "Restore a backup") })
	}
	e := c.startAdminElectors(t)
	for _, steps := range []func(){misspelled, withoutJob, afterDisaster} {
		c.succeeds(t, uninstall)
		steps()
		c.awaitVoters(t, 3)
		e.awaitRenewals(t)
		assert.True(t, c.hasMarker(t))
		assert.Greater(t, c.revision(t), before)
	}
	assert.Contains(t, c.fails(t, "helm rollback leasehold 1"), "would stop the running nodes: set restore.enabled=false")
}

// applyRendered returns the script that replaces values.yaml, and applies the release without Helm's hooks or lookups.
func applyRendered(t *testing.T, values string) string {
	return fmt.Sprintf("echo '{image: {repository: %s}, antiAffinity: {required: false}, %s}' > values.yaml\n%s",
		chartRepository, values, readChartSection(t, "Apply rendered manifests")[0])
}

// rendered begins with a single replica.
func (c *chartTest) rendered(t *testing.T) {
	apply := func(values string) string { return applyRendered(t, values) }
	c.resetNamespace(t, "leasehold")
	c.succeeds(t, apply("replicas: 1"))
	c.startElectors(t, "leasehold", adminVolume, withClientGo, withLeaselock).keepsLeases(t, func() {
		for _, replicas := range []int{5, 3} {
			c.succeeds(t, apply(fmt.Sprint("replicas: ", replicas)))
			c.awaitVoters(t, replicas)
		}
		c.succeeds(t, "kubectl diff -f leasehold.yaml")
		c.withFirstPodDown(t, func() {
			c.succeeds(t, "helm template leasehold docs/deploy/chart -f values.yaml --no-hooks "+restoreFlag+" | kubectl apply -f -")
			assert.Contains(t, c.fails(t, apply("config: {history-age: wrong}")), "could not start with these values")
		})
		// A patch of the StatefulSet changes no checksum.
		const patch = `mkdir -p patched && cp leasehold.yaml patched/ &&
  echo '{resources: [leasehold.yaml], patches: [{target: {kind: StatefulSet},
    patch: "- {op: add, path: /spec/template/metadata/labels/patched, value: a}"}]}' > patched/kustomization.yaml &&
  kubectl kustomize patched > leasehold.yaml && check=`
		c.succeeds(t, strings.Replace(apply("replicas: 3"), "check=", patch, 1))
		c.succeeds(t, allUpdated+"\nkubectl get pods -l patched=a -o name | wc -l | grep -x 3")
	})
}

// renderedRestore deletes the restored volume for a second restore, and then to replace it. Nothing prunes the restore's Job.
func (c *chartTest) renderedRestore(t *testing.T) {
	c.revision(t)
	c.succeeds(t, "kubectl delete secret backup --ignore-not-found; kubectl create secret generic backup --from-file leases.backup")
	// With that Secret, the mistaken restore of the previous part starts, and fails on the used volume.
	c.succeeds(t, "kubectl wait job/leasehold-restore --for condition=Failed --timeout 3m\n"+applyRendered(t, "replicas: 3"))
	for range 2 {
		c.succeeds(t, "kubectl delete statefulset leasehold --cascade=foreground; kubectl delete pvc data-leasehold-{0..8} --ignore-not-found --timeout 1m")
		c.succeeds(t, applyRendered(t, "restore: {enabled: true, volume: {secret: {secretName: backup}}}"))
		c.succeeds(t, applyRendered(t, "replicas: 3"))
		c.awaitVoters(t, 3)
	}
	c.follow(t, "Replace one volume", "leasehold-1", "leasehold-0", "leasehold-0", "leasehold-1")
	c.awaitVoters(t, 3)
	assert.True(t, c.hasMarker(t))
}

// formerRelease upgrades the chart and the image of the former release, and rolls back. It is installed without a values file: first as
// its guide says, and then without proxies and with a client-side apply, as in Helm 3. The upgrade also removes a user.
func (c *chartTest) formerRelease(t *testing.T) {
	export := capture(t, readPage(t, "operations/helm.md").section("Upgrade").Text, "`(helm get values [^`]*)`")
	for _, values := range []string{"proxy.enabled=true,priorityClassName=system-cluster-critical", "config.log-format=json --server-side=false"} {
		c.resetNamespace(t, "leasehold")
		c.succeeds(t, fmt.Sprintf("helm install leasehold ./%[1]s --wait --set image.repository=%[2]s,image.tag=%[1]s,users.gone={a},%[3]s",
			formerName, chartRepository, values))
		c.keepsQuorum(t, c.startAdminElectors(t), func() {
			c.succeeds(t, export)
			c.setValues(t, "{image: {tag: "+version.Number+"}, users: null}")
			c.follow(t, "Upgrade")
			c.succeeds(t, allUpdated)
			assert.Contains(t, c.succeeds(t, revocationList), `user "gone"`)
		})
		c.keepsQuorum(t, c.startAdminElectors(t), func() { // these use the proxies
			c.succeeds(t, "helm rollback leasehold --wait\n"+allUpdated)
			c.awaitHealthy(t, 3)
		})
	}
}

// saveCredentials copies a user's Secret to files whose names begin with prefix.
func (c *chartTest) saveCredentials(t *testing.T, user, prefix string) {
	c.succeeds(t, fmt.Sprintf(`for file in ca.crt tls.crt tls.key; do
		kubectl get secret leasehold-user-%s -o go-template="{{index .data \"$file\" | base64decode}}" > %s-$file; done`, user, prefix))
}

// respondsTo returns a script that succeeds if each node's response to a copy of credentials contains a text.
func respondsTo(prefix, text string) string {
	return fmt.Sprintf(`for pod in leasehold-{0,1,2}; do
		{ kubectl --kubeconfig /dev/null --server https://$(kubectl get pod $pod -o jsonpath={.status.podIP}):7443 --tls-server-name localhost \
			--certificate-authority %[1]s-ca.crt --client-certificate %[1]s-tls.crt --client-key %[1]s-tls.key \
			get --raw /apis/coordination.k8s.io/v1/leases 2>&1 || :; } | grep -o '%[2]s'; done`, prefix, text)
}

// revoke revokes a copy of the administrator's certificate while another user holds Leases, and then rolls back.
func (c *chartTest) revoke(t *testing.T) {
	const pods = "leasehold-0 leasehold-1 leasehold-2"
	c.awaitHealthy(t, 3)
	c.setValues(t, "users: {holder: [system:masters]}")
	c.succeeds(t, helmUpgrade)
	c.saveCredentials(t, "admin", "lost")
	before := c.processes(t, pods)
	c.startElectors(t, "leasehold", strings.Replace(adminVolume, "admin", "holder", 1), withClientGo, withLeaselock).keepsLeases(t, func() {
		c.succeeds(t, respondsTo("lost", "LeaseList"))
		assert.Contains(t, c.follow(t, "Revoke a certificate", "TIME", c.succeeds(t, "date -u +%FT%TZ")), `user "admin"`)
		c.succeeds(t, "helm rollback leasehold")
		c.saveCredentials(t, "admin", "new")
		c.eventually(t, respondsTo("lost", "must be logged in"))
		c.succeeds(t, respondsTo("new", "LeaseList"))
	})
	assert.Equal(t, before, c.processes(t, pods))
}

// removedUser removes a user while others hold Leases, and brings it back with a rollback.
func (c *chartTest) removedUser(t *testing.T) {
	c.startAdminElectors(t).keepsLeases(t, func() {
		c.succeeds(t, helmUpgrade+"--set users.guest={system:masters}")
		c.saveCredentials(t, "guest", "removed")
		c.succeeds(t, respondsTo("removed", "LeaseList"))
		c.succeeds(t, helmUpgrade)
		c.eventually(t, respondsTo("removed", "must be logged in"))

		c.succeeds(t, "helm rollback leasehold")
		c.saveCredentials(t, "guest", "returned")
		c.succeeds(t, respondsTo("returned", "LeaseList"))
		c.succeeds(t, respondsTo("removed", "must be logged in"))
	})
}
