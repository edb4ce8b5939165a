package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/keyutil"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// podHosts runs the manifests of leasehold kubernetes manifest as processes on loopback. make kubeadm runs them under real kubelets.
type podHosts struct {
	*cluster
	etcdCA tls.Certificate
	env    map[int][]string
}

func newPodHosts(t *testing.T) *podHosts {
	h := &podHosts{cluster: newCluster(t, t.TempDir(), devtest.Ports(t)), env: map[int][]string{}}
	h.ours("pki", "init", "--dir", h.dir)
	var err error
	h.etcdCA, err = tls.LoadX509KeyPair(h.path("ca.crt"), h.path("ca.key"))
	require.NoError(t, err)
	return h
}

func (h *podHosts) write(data []byte, path ...string) {
	require.NoError(h.t, os.MkdirAll(filepath.Dir(h.path(path...)), 0o700))
	require.NoError(h.t, os.WriteFile(h.path(path...), data, 0o600))
}

// issue writes the files of kubeadm's etcd peer certificate, and a kubeconfig with it.
func (h *podHosts) issue(name, address string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(h.t, err)
	cert, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name, "localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, NotAfter: time.Now().AddDate(1, 0, 0),
	}, h.etcdCA.Leaf, key.Public(), h.etcdCA.PrivateKey)
	require.NoError(h.t, err)
	encoded, err := keyutil.MarshalPrivateKeyToPEM(key)
	require.NoError(h.t, err)
	h.write(encoded, name, "pki/etcd/peer.key")
	h.write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), name, "pki/etcd/peer.crt")
	h.write([]byte(h.file("ca.crt")+"\n"), name, "pki/etcd/ca.crt")
	h.write(fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
		"clusters": [{"name": "c", "cluster": {"server": "https://%s", "certificate-authority": "pki/etcd/ca.crt"}}],
		"users": [{"name": "u", "user": {"client-certificate": "pki/etcd/peer.crt", "client-key": "pki/etcd/peer.key"}}]}`, address), name, "kubeconfig")
}

// run does for host k what kubeadm and the kubelet do.
func (h *podHosts) run(k int, flags ...string) *devtest.Process {
	name := fmt.Sprint("host", k)
	h.issue(name, devtest.Loopback(h.port+k))
	local := []string{"$(NODE_NAME)", name, "0.0.0.0:7443", devtest.Loopback(h.port + k), "0.0.0.0:7543", devtest.Loopback(h.port + 100 + k),
		"127.0.0.1:7642", devtest.Loopback(h.port + 200 + k), "127.0.0.1:2379,https://[::1]:2379", devtest.Loopback(h.port)}
	for other := 1; other <= 3; other++ {
		local = append(local, fmt.Sprintf("host%d:7543", other), devtest.Loopback(h.port+100+other))
	}
	manifest := h.ours(append([]string{"kubernetes", "manifest", "--address", name, "--hosts", "host1,host2,host3",
		"--cert-dir", h.path(name, "pki"), "--data-dir", h.path(name, "data"), "--backup-dir", h.path(name, "backups")}, flags...)...)
	var pod corev1.Pod
	require.NoError(h.t, yaml.UnmarshalStrict([]byte(strings.NewReplacer(local...).Replace(manifest)), &pod))
	for _, volume := range pod.Spec.Volumes {
		if *volume.HostPath.Type == corev1.HostPathDirectoryOrCreate {
			require.NoError(h.t, os.MkdirAll(volume.HostPath.Path, 0o755))
		}
	}
	h.env[k] = []string{"HOME=" + h.dir}
	for _, variable := range pod.Spec.Containers[0].Env {
		h.env[k] = append(h.env[k], variable.Name+"="+variable.Value)
	}
	node := exec.Command(leasehold, pod.Spec.Containers[0].Args...)
	node.Env = h.env[k]
	return devtest.Start(h.t, node)
}

// await repeats a command in the Pod of host k until its output matches a pattern.
func (h *podHosts) await(k int, pattern string, args ...string) {
	h.t.Helper()
	require.EventuallyWithT(h.t, func(t *assert.CollectT) {
		command := exec.Command(leasehold, args...)
		command.Env = h.env[k]
		out, _ := command.CombinedOutput()
		assert.Regexp(t, pattern, string(out))
	}, patience, 200*time.Millisecond)
}

func (h *podHosts) awaitMembers(k int, pattern string) {
	h.t.Helper()
	h.await(k, pattern, "cluster", "members", "--kubeconfig", h.path(fmt.Sprint("host", k), "kubeconfig"))
}

func TestStaticPodsSurviveAResetOfTheSecondHostAndTheLossOfTheFirstDirectory(t *testing.T) {
	t.Parallel()
	h := newPodHosts(t)
	first, second := h.run(1, "--init"), h.run(2)
	h.awaitMembers(1, `host2 .* non-voter +yes`)
	require.NoError(t, second.Stop(patience))
	h.awaitMembers(1, `host1 .* leader .*\nhost2 .* non-voter +no`)

	second, third := h.run(2), h.run(3)
	const threeVoters = `(host\d .* (voter|leader) +yes.*\n){3}`
	h.awaitMembers(1, threeVoters)
	h.await(1, `^healthy: all 3 nodes are ready`, "status")

	// While the others are down, only the marker can keep the first node from bootstrapping.
	for _, node := range []*devtest.Process{first, second, third} {
		require.NoError(t, node.Stop(patience))
	}
	require.NoError(t, os.RemoveAll(h.path("host1", "data")))
	first = h.run(1, "--init")
	h.await(1, `waiting to join`, "status")
	h.run(2)
	h.run(3)
	require.Error(t, first.Wait(t), "the cluster knows host1 with another directory")
	h.ours("cluster", "remove", "host1", "--kubeconfig", h.path("host2", "kubeconfig"))
	h.run(1, "--init")
	h.awaitMembers(2, threeVoters)
}
