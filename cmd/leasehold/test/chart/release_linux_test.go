package chart

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
			alone.probe(t, container.StartupProbe, http.StatusOK)
			alone.probe(t, container.LivenessProbe, http.StatusOK)
			alone.probe(t, container.ReadinessProbe, http.StatusInternalServerError)

			c.startNodes(t)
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

func TestNodesCanBeAddedReplacedAndRemoved(t *testing.T) {
	t.Parallel()
	const noDelay = "config: {shutdown-delay: 0s}"
	c := newCluster(t)
	c.apply(t, noDelay)
	c.startNodes(t)
	c.createLock(t, "admin")

	c.apply(t, noDelay, "replicas: 5", "bootstrap: false")
	c.startNodes(t)
	c.awaitVoters(t, 5)

	c.nodes[1].kill()
	c.remove(t, name+"-1")
	require.NoError(t, os.RemoveAll(c.claims["data-"+name+"-1"]))
	delete(c.claims, "data-"+name+"-1")
	c.startNode(t, 1).answers(t, leases(t, c.user(t, "admin"), "/lock"), http.StatusOK, "")
	c.awaitVoters(t, 5)

	c.remove(t, name+"-4")
	c.nodes[4].succeeds(t)
	c.startNode(t, 4).succeeds(t) // the kubelet restarts it, and it must not join again
	c.awaitVoters(t, 4)
}

func TestAReleaseCanBeginWithABackup(t *testing.T) {
	t.Parallel()
	former, c := newCluster(t), newCluster(t)
	former.apply(t)
	former.startNodes(t)
	former.createLock(t, "admin")
	former.admin(t, "snapshot", "save", "/var/lib/leasehold/saved")
	c.api.put("backup", files{"leases.backup": readFile(t, former.nodes[0].root, "/var/lib/leasehold/saved")})

	c.apply(t, restoring)
	require.Zero(t, *c.set.Spec.Replicas)
	claim := only[corev1.PersistentVolumeClaim](t, c.objects, "PersistentVolumeClaim")
	assert.Contains(t, c.claims, claim.Name)
	assert.Equal(t, "keep", claim.Annotations["helm.sh/resource-policy"])
	c.apply(t, "replicas: 4")
	c.startNodes(t)
	c.nodes[3].answers(t, leases(t, c.user(t, "admin"), "/lock"), http.StatusOK, "")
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
		table := c.admin(t, "cluster", "members")
		if len(regexp.MustCompile(`(?m)^`+name+`-\d +\S+ +(voter|leader)`).FindAll(table, -1)) != want {
			return fmt.Errorf("want %d voters:\n%s", want, table)
		}
		return nil
	})
}

// remove asks until the member is no longer listed: a removal that reports a failure may still happen.
func (c *cluster) remove(t *testing.T, id string) {
	c.nodes[0].await(t, func() error {
		if !strings.Contains(string(c.admin(t, "cluster", "members")), id) {
			return nil
		}
		_, err := c.nodes[0].execOnce(t, "cluster", "remove", id, asAdmin)
		return err
	})
}
