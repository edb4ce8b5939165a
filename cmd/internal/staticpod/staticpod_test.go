package staticpod

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func podOn(address string, hosts ...string) Pod {
	pod := Default()
	pod.Address, pod.Hosts = address, hosts
	return pod
}

func render(t *testing.T, p Pod) (pod corev1.Pod, local *Local) {
	text, err := p.Manifest()
	require.NoError(t, err)
	require.NoError(t, yaml.UnmarshalStrict(text, &pod))
	file := filepath.Join(t.TempDir(), "leasehold.yaml")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	local, err = fromManifest(file)
	require.NoError(t, err)
	return pod, local
}

func TestThePodMountsOneKeyAndHasNoPrivileges(t *testing.T) {
	pod, _ := render(t, podOn("b", "a", "b"))
	mounted := map[string]corev1.HostPathType{}
	for _, volume := range pod.Spec.Volumes {
		mounted[volume.HostPath.Path] = *volume.HostPath.Type
	}
	assert.Equal(t, map[string]corev1.HostPathType{
		"/var/lib/leasehold": "DirectoryOrCreate", "/var/backups/leasehold": "DirectoryOrCreate",
		"/etc/kubernetes/pki/etcd/ca.crt": "File", "/etc/kubernetes/pki/etcd/peer.crt": "File", "/etc/kubernetes/pki/etcd/peer.key": "File",
	}, mounted)
	container := pod.Spec.Containers[0]
	for _, mount := range container.VolumeMounts {
		assert.Equal(t, mounted[mount.MountPath] == "File", mount.ReadOnly, mount.MountPath)
	}
	assert.Equal(t, &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}, container.SecurityContext)
	assert.Equal(t, "/livez", container.LivenessProbe.HTTPGet.Path, "a lost quorum must restart no node")
}

func TestProbesTolerateAWaveOfReconnections(t *testing.T) {
	pod, _ := render(t, podOn("b", "a", "b"))
	container := pod.Spec.Containers[0]
	for _, probe := range []*corev1.Probe{container.StartupProbe, container.LivenessProbe, container.ReadinessProbe} {
		assert.Greater(t, probe.TimeoutSeconds, int32(8), "a TLS handshake can queue for 8 s")
		assert.Greater(t, probe.FailureThreshold, int32(1), "and can then be rejected")
	}
}

func TestEveryPodHasJoinAndOnlyTheFirstAMarker(t *testing.T) {
	const marker = "--bootstrap-marker-file=/etc/kubernetes/pki/leasehold/bootstrapped"
	alone := podOn("a")
	alone.Init = true
	pod, local := render(t, alone)
	assert.Contains(t, pod.Spec.Containers[0].Args, marker)
	assert.Equal(t, []string{"a"}, local.Hosts)

	pod, local = render(t, podOn("fd00::2", "10.0.0.1", "fd00::2", "fd00::3", "10.0.0.1"))
	assert.NotContains(t, pod.Spec.Containers[0].Args, marker)
	assert.Contains(t, pod.Spec.Containers[0].Args, "--initial-cluster=$(NODE_NAME)=[fd00::2]:7543")
	assert.Equal(t, []string{"10.0.0.1", "fd00::3"}, local.Hosts)
	assert.Equal(t, "https://[fd00::3]:7443", local.Kubeconfig().Clusters["node-3"].Server)
}

func TestCommandsReadTheManifestBack(t *testing.T) {
	p := podOn("b", "a")
	p.CertDir, p.DataDir, p.EtcdEndpoints, p.EtcdPrefix = "/srv/pki/", "/srv/données", []string{"https://s1:2379", "https://[::1]:2379"}, "123"
	_, local := render(t, p)
	assert.Equal(t, &Local{
		DataDir: "/srv/données", CA: "/srv/pki/etcd/ca.crt", Cert: "/srv/pki/etcd/peer.crt", Key: "/srv/pki/etcd/peer.key",
		Hosts: []string{"a"}, EtcdEndpoints: p.EtcdEndpoints, EtcdPrefix: "123", file: local.file, args: local.args,
	}, local)
	assert.Equal(t, "/srv/pki/ca.crt", local.KubernetesCA())
}

func TestBadSettingsAreNamed(t *testing.T) {
	for want, change := range map[string]func(*Pod){
		"--address is required":                     func(p *Pod) { p.Address = "" },
		"omit any scheme or port":                   func(p *Pod) { p.Address = "b:7443" },
		`other hosts cannot reach "127.0.1.1"`:      func(p *Pod) { p.Address = "127.0.1.1" },
		`--hosts: other hosts cannot reach "0.0.0.`: func(p *Pod) { p.Hosts = []string{"0.0.0.0"} },
		"or use --init if this is the first":        func(p *Pod) { p.Hosts = []string{"b"} },
		"exceed the limit":                          func(p *Pod) { p.Hosts = slices.Repeat([]string{"a"}, 51) },
		`--image: "a\nb: c"`:                        func(p *Pod) { p.Image = "a\nb: c" },
		`--data-dir: "data" must be an absolute`:    func(p *Pod) { p.DataDir = "data" },
		`--backup-dir: "/$(HOME)" must be`:          func(p *Pod) { p.BackupDir = "/$(HOME)" },
		"--data-dir and --backup-dir must be separ": func(p *Pod) { p.BackupDir = p.DataDir + "/backups" },
		"--cert-dir and --backup-dir must be separ": func(p *Pod) { p.BackupDir = "/etc" }, // the Pod would see the CA's key
		`"10.0.0.256" is neither`:                   func(p *Pod) { p.Address = "10.0.0.256" },
		"separate from /var/lib/etcd":               func(p *Pod) { p.DataDir = "/var/lib/etcd/" },
		"is Leasehold's own port":                   func(p *Pod) { p.EtcdEndpoints = []string{"https://127.0.0.1:7642"} },
		"is not https://HOST:PORT":                  func(p *Pod) { p.EtcdEndpoints = []string{"shard:2379"} },
	} {
		pod := podOn("b", "a")
		change(&pod)
		text, err := pod.Manifest()
		assert.ErrorContains(t, err, want)
		assert.Empty(t, text)
	}
}

func TestTheRevocationFileIsMountedWithItsDirectorySoThatItCanBeReplaced(t *testing.T) {
	p := podOn("b", "a")
	p.RevocationFile = "/etc/leasehold/revoked.txt"
	pod, _ := render(t, p)
	assert.Contains(t, pod.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: "revocation", MountPath: "/etc/leasehold", ReadOnly: true})
	for _, p.RevocationFile = range []string{"revoked.txt", "/etc/kubernetes/revoked.txt", "/etc/kubernetes/pki/etcd/revoked.txt", "/srv/$(A)", "/srv/a/"} {
		_, err := p.Manifest()
		assert.ErrorContains(t, err, "--revocation-file", p.RevocationFile)
	}
}
