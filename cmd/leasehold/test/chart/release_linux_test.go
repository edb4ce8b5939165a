package chart

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

const withClients = `
serviceMonitor: {enabled: true}
config: {history-bytes: 67108864}
users: {app: [electors]}
rights:
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: electors}
  roleRef: {kind: ClusterRole, name: "leasehold:elector"}
  subjects: [{kind: Group, name: electors}]`

func TestPodsServeClientsProbesAndPrometheus(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"job", "cert-manager"} {
		t.Run(source, func(t *testing.T) {
			c := newCluster(t)
			c.apply(t, withClients, "certificates: {source: "+source+"}")

			alone := c.startNode(t, 0)
			container := alone.spec.Containers[0]
			for _, probe := range []*corev1.Probe{container.StartupProbe, container.LivenessProbe, container.ReadinessProbe} {
				assert.Greater(t, probe.TimeoutSeconds, int32(8), "a TLS handshake can queue for 8 s")
				assert.Greater(t, probe.FailureThreshold, int32(1), "and can then be rejected")
			}
			alone.probe(t, container.StartupProbe, http.StatusOK)
			alone.probe(t, container.LivenessProbe, http.StatusOK)
			alone.probe(t, container.ReadinessProbe, http.StatusServiceUnavailable)

			c.startNodes(t)
			alone.probe(t, container.ReadinessProbe, http.StatusOK)
			c.createLock(t, "app")
			scrape, job := c.scrape(t)
			assert.Equal(t, "leasehold", job)
			for _, node := range c.nodes {
				node.answers(t, scrape, http.StatusOK, "leasehold_raft_term")
				node.answers(t, leases(t, c.user(t, "app"), "/lock"), http.StatusOK, "")
				node.answers(t, leases(t, c.user(t, "prometheus"), "/lock"), http.StatusForbidden, "")
			}
			assert.Contains(t, string(c.nodes[1].exec(t, "status")), name+"-2")
			c.awaitVoters(t, 3)
			c.startJob(t, only[corev1.Pod](t, hooks(render(t), "test"), "Pod").Spec).succeeds(t)
		})
	}
}

func TestANewCertificateNeedsNoRestart(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.apply(t)
	c.startNodes(t)
	assert.Contains(t, c.run(t, only[batchv1.CronJob](t, c.objects, "CronJob").Spec.JobTemplate.Spec), "up to date")

	byNewName := leases(t, c.user(t, "admin"), "")
	byNewName.tls.ServerName = "leases.example.org"
	c.apply(t, "certificates: {dnsNames: [leases.example.org]}")
	for _, node := range c.nodes {
		node.answers(t, byNewName, http.StatusOK, "")
	}
}

func TestCredentialsAreDeliveredAndRenewedInOtherNamespaces(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"job", "cert-manager"} {
		c := newCluster(t)
		c.apply(t, withClients, "certificates: {source: "+source+"}", "userNamespaces: {app: [a, b, locks]}")
		first := c.user(t, "app")
		assert.Equal(t, first, c.api.secretIn("a", name+"-user-app"))
		assert.Nil(t, c.api.secretIn("a", name+"-user-admin"))

		c.api.mu.Lock()
		delete(c.api.secrets, namespace+"/"+name+"-user-app")
		c.api.mu.Unlock()
		c.issueCertificates(t)
		c.run(t, only[batchv1.CronJob](t, c.objects, "CronJob").Spec.JobTemplate.Spec)
		assert.NotEqual(t, first, c.user(t, "app"))
		assert.Equal(t, c.user(t, "app"), c.api.secretIn("b", name+"-user-app"))
	}
}

func TestCommandsWorkThroughAPortForwardWhereThePodsNamesDoNotResolve(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.apply(t, "replicas: 1")
	c.startNodes(t)
	outside := strings.NewReplacer(name+"-proxy."+namespace+".svc:", "127.0.0.1:", "cluster.local", "invalid")
	node := c.nodes[0]
	node.write(t, "/client", files{"kubeconfig": []byte(outside.Replace(string(c.configMap(t, name+"-client")["kubeconfig"])))}, 0o644)
	node.write(t, "/client", c.user(t, "admin"), 0o644)
	for _, command := range []string{"status", "cluster members", "snapshot save -"} {
		assert.Contains(t, string(node.exec(t, append(strings.Fields(command), "--kubeconfig=/client/kubeconfig")...)), node.name)
	}
}

func TestAReleaseCanBeginWithABackup(t *testing.T) {
	t.Parallel()
	former, c := newCluster(t), newCluster(t)
	former.apply(t)
	former.startNodes(t)
	former.createLock(t, "admin")
	former.nodes[0].exec(t, "snapshot", "save", "/var/lib/leasehold/saved")
	c.api.put("backup", files{"leases.backup": readFile(t, former.nodes[0].root, "/var/lib/leasehold/saved")})

	rejectsTheStart := func(reason string) {
		log, err := c.tryApply(t)
		require.Error(t, err)
		assert.Contains(t, log, "would start without the backup, because the Job "+name+"-restore "+reason)
	}
	for _, wrong := range []string{"lease.backup", "old/leases.backup", "."} {
		log, err := c.tryApply(t, restoring, "restore: {file: "+wrong+"}")
		require.Error(t, err)
		assert.Contains(t, log, "files on the volume:\n  /backup/leases.backup")
	}
	rejectsTheStart("has failed")
	c.set.Name = name // scaled to zero
	rejectsTheStart("has failed")
	c.set.Name = ""
	c.api.locked(func() { clear(c.api.jobs) })
	rejectsTheStart("does not exist")

	c.api.locked(func() { c.api.jobs[name+"-restore"] = "" }) // it has just been created, as by a single kubectl apply
	c.check(t, nil, restoring).succeeds(t)
	c.api.locked(func() {
		assert.Contains(t, c.api.jobs, name+"-restore")
		clear(c.api.jobs)
	})

	c.apply(t, restoring)
	c.apply(t, restoring)
	require.Empty(t, c.set.Name, "kubectl apply must leave a running StatefulSet alone")
	claim := only[corev1.PersistentVolumeClaim](t, c.objects, "PersistentVolumeClaim")
	assert.Contains(t, c.claims, claim.Name)
	assert.Equal(t, "keep", claim.Annotations["helm.sh/resource-policy"])
	c.apply(t, "{replicas: 4, bootstrap: false}")
	c.api.locked(func() { assert.NotContains(t, c.api.jobs, name+"-restore", "its Pod would keep the claim") })
	c.startNodes(t)
	c.nodes[3].answers(t, leases(t, c.user(t, "admin"), "/lock"), http.StatusOK, "")

	c.nodes[0].kill()
	c.set, c.nodes = appsv1.StatefulSet{}, nil
	log, err := c.tryApply(t, restoring)
	require.Error(t, err, "a restore replaces no data of a node")
	assert.Contains(t, log, "is not empty")
}

func TestTheHookRejectsValuesWithWhichANodeCannotStart(t *testing.T) {
	t.Parallel()
	const (
		audit  = "config: {audit-log-path: /audit/log}"
		volume = "{extraVolumes: [{name: audit, emptyDir: {}}], extraVolumeMounts: [{name: audit, mountPath: /audit/}]}"
		names  = "config: {requestheader-allowed-names: proxy}"
	)
	c := newCluster(t)
	for values, want := range map[string]string{
		strings.Replace(withClients, "subjects", "subject", 1): "subject",
		"config: {history-age: wrong}":                         "history-age",
		"config: {histroy-age: 1m}":                            "histroy-age",
		"config: {token-auth-file: /etc/leasehold/tokens}":     "no volume",
		"extraEnv: [{name: LEASEHOLD_LOG_LEVEL, value: loud}]": "loud",
		names: "requires --requestheader-client-ca-file",
		audit: "no writable volume",
		audit + "\n---\n" + strings.Replace(volume, "/audit/}", "/audit, readOnly: true}", 1): "no writable volume",
		"config: {token-auth-file: tokens}":                                                   "no volume",
		"config: {log-levle: null}":                                                           "log-levle",
	} {
		hook := c.check(t, nil, values)
		require.Error(t, hook.wait(t), values)
		assert.Contains(t, hook.log.String(), want)
	}
	c.check(t, nil, audit, volume).succeeds(t)
	hook := c.check(t, nil, strings.Replace(withClients, "leasehold:elector", "leasehold:electer", 1))
	hook.succeeds(t)
	assert.Contains(t, hook.log.String(), `there is no ClusterRole "leasehold:electer"`)
	c.check(t, nil, names, "extraEnv: [{name: LEASEHOLD_REQUESTHEADER_CLIENT_CA_FILE, value: /ca}, {name: B, valueFrom: {secretKeyRef: {name: new, key: b}}}]").succeeds(t)
	c.check(t, nil, "{bootstrap: false, config: {join-as-nonvoter: true}}", `extraEnv:
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: LEASEHOLD_AUDIT_LOG_PATH, value: "/var/lib/leasehold/$(LEASEHOLD_ID)-$(POD_NAME).log"}`).succeeds(t)
	c.set = only[appsv1.StatefulSet](t, render(t, audit), "StatefulSet")
	c.check(t, nil, audit).succeeds(t) // the running Pods have the path, for example from a patch
}

func TestAnOutdatedPodRestartsWithItsOwnSettings(t *testing.T) {
	c := running(t, "replicas: 1", "rights: [{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: a}}]")
	c.apply(t, "replicas: 1", "{config: {token-auth-file: /a/tokens}, extraVolumes: [{name: a, emptyDir: {}}], extraVolumeMounts: [{name: a, mountPath: /a}]}")
	node := c.nodes[0]
	node.kill()
	require.NoError(t, os.RemoveAll(filepath.Join(node.root, "etc/leasehold"))) // a kubelet deletes the files of keys that are gone
	node.start(t, node.spec)
	c.awaitLock(t, http.StatusOK)
}

func TestJobsWaitForTheirNetwork(t *testing.T) {
	const backups = "backups: {enabled: true, volume: {persistentVolumeClaim: {claimName: backups}}}"
	c := running(t, "replicas: 1", backups)
	specs := []corev1.PodSpec{c.prepareCheck(t, noDelay, "replicas: 1", backups)}
	for _, job := range ofKind[batchv1.CronJob](t, c.objects, "CronJob") {
		spec := job.Spec.JobTemplate.Spec.Template.Spec
		for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
			spec.Containers = []corev1.Container{container}
			specs = append(specs, spec)
		}
	}
	for _, spec := range specs {
		p := c.newJobPod(t)
		require.NoError(t, p.host.ip("rule add ipproto tcp unreachable"))
		p.start(t, spec)
		p.await(t, p.host.lackedARoute)
		require.NoError(t, p.host.ip("rule delete ipproto tcp unreachable"))
		require.NoError(t, p.wait(t), "%q", spec.Containers[0].Args)
	}
}

func TestClientsOfTheProxiesNeedNoDNS(t *testing.T) {
	t.Parallel()
	const values = "userNamespaces: {admin: [a]}"
	for _, source := range []string{"job", "cert-manager"} {
		c := newCluster(t)
		certificates := "certificates: {source: " + source + "}"
		c.apply(t, values, certificates)
		byName := string(c.configMap(t, name+"-client")["kubeconfig"])
		require.Contains(t, byName, "//"+name+"-proxy.locks.svc:")
		assert.YAMLEq(t, strings.Replace(byName, name+"-proxy.locks.svc", podAddress(0), 1), string(c.user(t, "admin")["kubeconfig"]))
		assert.NotContains(t, c.user(t, "leasehold-chart"), "kubeconfig")
		if source == "job" { // for clients that ignore tls-server-name
			assert.NoError(t, pairIn(t, c.api.secret(t, name+"-server")).Leaf.VerifyHostname(podAddress(0)))
		}

		c.api.locked(func() { delete(c.api.secrets, "a/"+name+"-user-admin") }) // with its namespace
		c.apply(t, values, certificates)
		assert.Equal(t, c.user(t, "admin"), c.api.secretIn("a", name+"-user-admin"))

		c.apply(t, certificates, "proxy: {enabled: false}")
		assert.NotContains(t, c.user(t, "admin"), "kubeconfig")
	}
	all, err := renderIn(t, existing{"Service": "{kind: Service, spec: {clusterIP: 10.0.0.7}}"}, values, certManager)
	require.NoError(t, err)
	assert.Contains(t, fmt.Sprint(ofKind[struct{ Spec certificateSpec }](t, all, "Certificate")), "10.0.0.7")
}

func TestJoinedPodsServeTheUsersThatTheClusterAllows(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	proxy := issue(t, certificateSpec{CommonName: "proxy"}, issue(t, certificateSpec{CommonName: "proxy-ca", IsCA: true}, nil))
	c.apply(t, fmt.Sprintf("join: {enabled: true, frontProxyCA: %q, frontProxyNames: [other, proxy]}", proxy["ca.crt"]))
	c.startNodes(t)
	proxy["ca.crt"] = c.api.secret(t, name+"-server")["ca.crt"]
	for user, status := range map[string]int{"scheduler": http.StatusOK, "guest": http.StatusForbidden} {
		forwarded := leases(t, proxy, "")
		forwarded.header.Set("X-Remote-User", user)
		c.nodes[0].answers(t, forwarded, status, "")
	}
}

// createLock creates the Lease "lock" until it exists: the answer to the first try may get lost in an election.
func (c *cluster) createLock(t *testing.T, user string) {
	create := leases(t, c.user(t, user), "")
	create.method, create.body = "POST", `{"metadata": {"name": "lock"}}`
	c.nodes[0].answers(t, create, http.StatusConflict, "AlreadyExists")
}

func (c *cluster) awaitVoters(t *testing.T, want int) {
	c.nodes[0].await(t, func() error {
		table := c.nodes[0].exec(t, "cluster", "members")
		if len(regexp.MustCompile(`(?m)^`+name+`-\d +\S+ +(voter|leader)`).FindAll(table, -1)) != want {
			return fmt.Errorf("want %d voters:\n%s", want, table)
		}
		return nil
	})
}
