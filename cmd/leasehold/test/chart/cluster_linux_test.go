package chart

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// cluster stands in for a Kubernetes cluster with one release.
type cluster struct {
	hub     *host
	api     *apiServer
	objects objects
	set     appsv1.StatefulSet
	nodes   []*pod
	jobs    int               // that have run
	claims  map[string]string // the directory of each persistent volume
}

func newCluster(t *testing.T) *cluster {
	hub := newHub(t)
	return &cluster{hub: hub, api: newAPIServer(t, hub), claims: map[string]string{}}
}

// apply installs or upgrades the release, and runs its jobs. It starts no node.
func (c *cluster) apply(t *testing.T, values ...string) {
	c.objects = render(t, values...)
	c.set = only[appsv1.StatefulSet](t, c.objects, "StatefulSet")
	require.Equal(t, appsv1.ParallelPodManagement, c.set.Spec.PodManagementPolicy)
	c.api.grant(t, c.objects)
	c.issueCertificates(t)
	for _, job := range ofKind[batchv1.Job](t, c.objects, "Job") {
		c.run(t, job.Spec)
	}
	for _, node := range c.nodes {
		node.mount(t)
	}
}

// run returns the log of a job that has to succeed.
func (c *cluster) run(t *testing.T, job batchv1.JobSpec) string {
	c.jobs++
	p := c.newPod(t, "job", podAddress(100+c.jobs))
	p.start(t, job.Template.Spec)
	p.succeeds(t)
	return p.log.String()
}

// startNodes starts the nodes that have not run yet, and waits until all are ready.
func (c *cluster) startNodes(t *testing.T) {
	for i := len(c.nodes); i < int(*c.set.Spec.Replicas); i++ {
		c.startNode(t, i)
	}
	for _, node := range c.nodes {
		node.probe(t, node.spec.Containers[0].ReadinessProbe, http.StatusOK)
	}
}

func (c *cluster) startNode(t *testing.T, ordinal int) *pod {
	if ordinal == len(c.nodes) {
		c.nodes = append(c.nodes, c.newPod(t, fmt.Sprint(c.set.Name, "-", ordinal), podAddress(ordinal)))
	}
	node, spec := c.nodes[ordinal], c.set.Spec.Template.Spec.DeepCopy()
	for _, claim := range c.set.Spec.VolumeClaimTemplates {
		source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + node.name}
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: claim.Name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: source}})
	}
	node.start(t, *spec)
	return node
}

const asAdmin = "--kubeconfig=/client/kubeconfig"

// admin runs leasehold with the chart's kubeconfig and the files of the user admin.
func (c *cluster) admin(t *testing.T, args ...string) []byte {
	c.nodes[0].write(t, "/client", c.configMap(t, name+"-client"), 0o644)
	c.nodes[0].write(t, "/client", c.user(t, "admin"), 0o644)
	return c.nodes[0].exec(t, append(args, asAdmin)...)
}

func (c *cluster) user(t *testing.T, user string) files { return c.api.secret(t, name+"-user-"+user) }

// hosts returns the names of the cluster's DNS, as /etc/hosts. A Service with an address of its own leads to the first pod.
func (c *cluster) hosts(t *testing.T) []byte {
	hosts := []byte(hubAddress + " kubernetes.default.svc\n")
	for _, service := range ofKind[corev1.Service](t, c.objects, "Service") {
		host := service.Name + "." + service.Namespace + ".svc"
		if service.Spec.ClusterIP != corev1.ClusterIPNone {
			hosts = fmt.Appendf(hosts, "%s %s\n", podAddress(0), host)
		} else if service.Name == c.set.Spec.ServiceName && service.Spec.PublishNotReadyAddresses {
			for i := range 9 { // later pods too, since Go caches the file
				hosts = fmt.Appendf(hosts, "%s %s-%d.%s.cluster.local\n", podAddress(i), c.set.Name, i, host)
			}
		}
	}
	return hosts
}

func (c *cluster) configMap(t *testing.T, name string) files {
	all := ofKind[corev1.ConfigMap](t, c.objects, "ConfigMap")
	i := slices.IndexFunc(all, func(one corev1.ConfigMap) bool { return one.Name == name })
	require.NotEqual(t, -1, i, "no ConfigMap %s", name)
	found := files{}
	for key, text := range all[i].Data {
		found[key] = []byte(text)
	}
	return found
}

func podAddress(number int) string { return fmt.Sprint("192.0.2.", 10+number) }
