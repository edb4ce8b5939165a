package chart

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

// controllerManager is followed by the names of its controllers.
const controllerManager = `kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --controllers `

const adminKubeconfig = `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin, namespace: ` + namespace + `}}]
clusters: [{name: test, cluster: {server: "https://` + hubAddress + `", certificate-authority: tls.crt}}]
users: [{name: admin, user: {token: admin}}]
`

// As with apiServer, the token of a Pod is the name of its ServiceAccount.
const tokens = `admin,admin,admin,system:masters
leasehold-pki,system:serviceaccount:` + namespace + `:leasehold-pki,pki
leasehold-check,system:serviceaccount:` + namespace + `:leasehold-check,check
leasehold-rollout,system:serviceaccount:` + namespace + `:leasehold-rollout,rollout
leasehold-wait,system:serviceaccount:` + namespace + `:leasehold-wait,wait
`

// controlPlane runs etcd, kube-apiserver and kube-controller-manager from the PATH in the hub's network. Its kubelet works only while the
// test waits in await.
type controlPlane struct {
	*kubelet
	dir     string
	daemons []*script
}

// newControlPlane takes the command that runs the StatefulSet controller.
func newControlPlane(t *testing.T, statefulSets string) *controlPlane {
	t.Parallel()
	hub, dir := newHub(t), t.TempDir()
	require.NoError(t, hub.ip("link set lo up"))
	own := issue(t, certificateSpec{CommonName: "kube", IsCA: true, DNSNames: []string{"kubernetes.default.svc"}, IPAddresses: []net.IP{net.ParseIP(hubAddress)}}, nil)
	own["kubeconfig"], own["tokens"] = []byte(adminKubeconfig), []byte(tokens)
	for file, data := range own {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), data, 0o600))
	}
	client, err := dynamic.NewForConfig(&rest.Config{
		Host: "https://" + hubAddress, BearerToken: "admin", TLSClientConfig: rest.TLSClientConfig{CAData: own["ca.crt"]}, Dial: hub.dial, QPS: -1,
	})
	require.NoError(t, err)
	pods := &cluster{hub: hub, api: &apiServer{authority: own["ca.crt"]}, claims: map[string]string{}}
	c := &controlPlane{kubelet: newKubelet(pods, client), dir: dir}

	c.daemon(t, `etcd --data-dir "$HOME/etcd" --unsafe-no-fsync --log-level error`)
	c.daemon(t, `kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address `+hubAddress+` --secure-port 443 \
		--tls-cert-file tls.crt --tls-private-key-file tls.key --token-auth-file tokens --authorization-mode RBAC \
		--service-account-issuer test --service-account-key-file tls.key --service-account-signing-key-file tls.key \
		--service-cluster-ip-range 198.51.100.0/24 --disable-admission-plugins ServiceAccount`)
	setUp := c.start(t, `until kubectl get --raw /readyz; do sleep 0.5; done
		kubectl create namespace `+namespace+` &&
		echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "`+worker+`", "labels": {"kubernetes.io/os": "linux"}}}' | kubectl create -f -`)
	select {
	case <-setUp.ended:
		require.NoError(t, setUp.exit)
	case <-time.After(patience):
		require.Fail(t, "kube-apiserver does not start")
	}
	c.daemon(t, controllerManager+"daemonset,deployment,replicaset,disruption,job,garbagecollector")
	c.daemon(t, statefulSets)
	return c
}

// daemon runs a program in the directory of the kubeconfig, since cert-manager resolves its paths from the working directory.
func (c *controlPlane) daemon(t *testing.T, command string) {
	c.daemons = append(c.daemons, c.start(t, "cd; exec "+command))
}

// script is a shell with a process group of its own.
type script struct {
	group int
	log   string // the path of its output
	ended chan struct{}
	exit  error // read it only after ended
}

// start runs a script in the repository's root, as an administrator of the cluster.
func (c *controlPlane) start(t *testing.T, text string) *script {
	log, err := os.CreateTemp(c.dir, "log")
	require.NoError(t, err)
	defer log.Close()
	cmd := exec.Command("bash", "-c", text)
	cmd.Dir, cmd.Stdout, cmd.Stderr = repository, log, log
	cmd.Env = []string{
		"HOME=" + c.dir, "KUBECONFIG=" + filepath.Join(c.dir, "kubeconfig"),
		"PATH=" + os.Getenv("PATH"), certManagerVariable + "=" + os.Getenv(certManagerVariable), statefulSetsVariable + "=" + os.Getenv(statefulSetsVariable),
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	require.NoError(t, c.hub.do(cmd.Start))
	s := &script{group: cmd.Process.Pid, log: log.Name(), ended: make(chan struct{})}
	go func() {
		s.exit = cmd.Wait()
		close(s.ended)
	}()
	t.Cleanup(func() {
		s.signal(syscall.SIGKILL)
		<-s.ended
		if out := readFile(t, s.log); t.Failed() {
			t.Logf("end of the output of %s:\n%s", text, out[max(0, len(out)-3000):])
		}
	})
	return s
}

func (s *script) signal(signal syscall.Signal) {
	if !closed(s.ended) {
		_ = syscall.Kill(-s.group, signal) // it may have ended since
	}
}

// shell returns the output of a script that has to succeed.
func (c *controlPlane) shell(t *testing.T, text string) string {
	s := c.start(t, text)
	c.await(t, text, func() bool { return closed(s.ended) })
	out := string(readFile(t, s.log))
	require.NoError(t, s.exit, "%s\n%s", text, out)
	return out
}

// await runs the kubelet until a condition holds. The cluster's copies of the Secrets are then at least as new as what the condition saw.
func (c *controlPlane) await(t *testing.T, what string, condition func() bool) {
	deadline := time.After(2 * patience)
	for {
		for _, daemon := range c.daemons {
			require.False(t, closed(daemon.ended), "a program of the control plane has exited")
		}
		done := condition()
		if c.sync(t); done {
			return
		}
		select {
		case <-deadline:
			require.Fail(t, fmt.Sprint("timed out waiting for ", what))
		case <-time.After(250 * time.Millisecond):
		}
	}
}

func closed(channel chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
