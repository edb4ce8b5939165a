package chart

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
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
	hooks   objects // of the last check
	set     appsv1.StatefulSet
	nodes   []*pod
	jobs    int               // that have run
	claims  map[string]string // the directory of each persistent volume
}

func newCluster(t *testing.T) *cluster {
	hub := newHub(t)
	return &cluster{hub: hub, api: newAPIServer(t, hub), claims: map[string]string{}}
}

// apply installs or upgrades the release, and runs its jobs. It starts no node. Like Argo CD, it also runs the hook at first,
// and does not repeat a Job that exists.
func (c *cluster) apply(t *testing.T, values ...string) {
	log, err := c.tryApply(t, values...)
	require.NoError(t, err, log)
}

// tryApply returns the log and the error of the first job that fails.
func (c *cluster) tryApply(t *testing.T, values ...string) (string, error) {
	if hook := c.check(t, nil, values...); hook.wait(t) != nil {
		return hook.log.String(), hook.exit
	}
	c.objects = slices.DeleteFunc(render(t, values...), isHook)
	for _, c.set = range ofKind[appsv1.StatefulSet](t, c.objects, "StatefulSet") {
		require.Equal(t, appsv1.ParallelPodManagement, c.set.Spec.PodManagementPolicy)
	}
	c.issueCertificates(t)
	for _, job := range ofKind[batchv1.Job](t, c.objects, "Job") {
		var exists bool
		if c.api.locked(func() { _, exists = c.api.jobs[job.Name] }); exists {
			continue
		}
		log, err := c.tryRun(t, job.Spec)
		if err != nil {
			c.api.locked(func() { c.api.jobs[job.Name] = batchv1.JobFailed })
			return log, err
		}
		c.api.locked(func() { c.api.jobs[job.Name] = batchv1.JobComplete })
	}
	for i, node := range c.nodes {
		if node.mount(t); i >= int(*c.set.Spec.Replicas) {
			node.kill()
		}
	}
	return "", nil
}

// check starts the hook that precedes a change to these values.
func (c *cluster) check(t *testing.T, flags []string, values ...string) *pod {
	spec := c.prepareCheck(t, values...)
	spec.Containers[0].Args = append(spec.Containers[0].Args, flags...)
	return c.startJob(t, spec)
}

// prepareCheck returns the hook's Pod.
func (c *cluster) prepareCheck(t *testing.T, values ...string) corev1.PodSpec {
	all := render(t, values...)
	c.api.grant(t, all)
	c.hooks = hooks(all, preUpgrade)
	spec := only[batchv1.Job](t, c.hooks, "Job").Spec.Template.Spec
	c.api.publish(c.set, c.nodes[:min(len(c.nodes), int(*cmp.Or(c.set.Spec.Replicas, new(int32))))])
	return spec
}

// run returns the log of a job that has to succeed.
func (c *cluster) run(t *testing.T, job batchv1.JobSpec) string {
	log, err := c.tryRun(t, job)
	require.NoError(t, err, log)
	return log
}

func (c *cluster) tryRun(t *testing.T, job batchv1.JobSpec) (log string, err error) {
	spec := job.Template.Spec
	for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
		spec.Containers = []corev1.Container{container}
		p := c.startJob(t, spec)
		err = p.wait(t)
		if log += p.log.String(); err != nil {
			break
		}
		c.issueCertificates(t) // a step may have emptied a Secret
	}
	return log, err
}

func (c *cluster) newJobPod(t *testing.T) *pod {
	c.jobs++
	return c.newPod(t, "job", podAddress(100+c.jobs))
}

func (c *cluster) startJob(t *testing.T, spec corev1.PodSpec) *pod {
	p := c.newJobPod(t)
	p.start(t, spec)
	return p
}

// startNodes starts the nodes that have not run yet, and waits until all are ready.
func (c *cluster) startNodes(t *testing.T) {
	for i := len(c.nodes); i < int(*c.set.Spec.Replicas); i++ {
		c.startNode(t, i)
	}
	for _, node := range c.nodes {
		probe := node.spec.Containers[0].ReadinessProbe.DeepCopy()
		probe.HTTPGet.Path = "/readyz" // there is no DNS cache to wait for
		node.probe(t, probe, http.StatusOK)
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
	node.uid, node.annotations = rand.Text(), c.set.Spec.Template.Annotations
	node.start(t, *spec)
	return node
}

// loseVolumes replaces Pods by ones with empty volumes.
func (c *cluster) loseVolumes(t *testing.T, ordinals ...int) {
	for _, i := range ordinals {
		c.nodes[i].kill()
		require.NoError(t, os.RemoveAll(c.claims["data-"+c.nodes[i].name]))
		delete(c.claims, "data-"+c.nodes[i].name)
	}
	for _, i := range ordinals {
		c.startNode(t, i)
	}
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
	all := ofKind[corev1.ConfigMap](t, slices.Concat(c.objects, c.hooks), "ConfigMap")
	i := slices.IndexFunc(all, func(one corev1.ConfigMap) bool { return one.Name == name })
	require.NotEqual(t, -1, i, "no ConfigMap %s", name)
	found := files{}
	for key, text := range all[i].Data {
		found[key] = []byte(text)
	}
	return found
}

func podAddress(number int) string { return fmt.Sprint("192.0.2.", 10+number) }
