package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// TestLockWorksWithAKubeAPIServer runs the tests of leasehold lock against a kube-apiserver that keeps its Leases in etcd.
func TestLockWorksWithAKubeAPIServer(t *testing.T) {
	p := startControlPlane(t, "kube-apiserver", 1)
	p.leasehold.stop() // it has only made the certificates
	server := p.servers[0]
	server.start(t, p.flags(t, toEtcd))

	t.Run("InAPodWithThePagesRole", func(t *testing.T) { lockInAPod(t, server, p.leasehold.path("ca.crt")) })
	t.Run("Lead", func(t *testing.T) { leadHandsOver(t, server) })

	config, err := clientcmd.LoadFromFile(p.leasehold.path("kube-apiserver.kubeconfig"))
	require.NoError(t, err)
	config.Clusters[config.Contexts[config.CurrentContext].Cluster].Server = server.config.Host
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*config, file))
	testLock(t, "TestLock", "LEASEHOLD_LOCK_KUBECONFIG="+file, fmt.Sprint("LEASEHOLD_LOCK_LEADER=", p.etcd.leader(t).cmd.Process.Pid))
}

func TestLockTable(t *testing.T) {
	if os.Getenv("LEASEHOLD_KUBETEST_LOCK_TABLE") == "" {
		t.Skip("make lock-table runs this")
	}
	p := startControlPlane(t, "kube-apiserver", 0, "--peer-auto-tls")
	p.leasehold.stop()
	t.Run("Commands", func(t *testing.T) {
		testLock(t, "TestTable", "LEASEHOLD_LOCK_ETCD="+strings.ReplaceAll(p.etcd.endpoints(), "https://", ""),
			"LEASEHOLD_LOCK_ETCDCTL="+programs["etcdctl"]+" "+strings.Join(p.etcd.clientFlags("--")[2:], " "))
	})
	etcdFlags := "LEASEHOLD_E2E_ETCD_FLAGS=" + strings.Join(p.etcd.clientFlags("--"), " ")
	t.Run("Turns", func(t *testing.T) {
		testIn(t, "../e2e", "TestTurnTable", etcdFlags, "LEASEHOLD_E2E_ETCDCTL="+programs["etcdctl"])
	})
	t.Run("Queues", func(t *testing.T) {
		testIn(t, "../e2e", "TestQueueTable", etcdFlags, "LEASEHOLD_E2E_ETCDCTL="+programs["etcdctl"])
	})
	t.Run("Elections", func(t *testing.T) {
		pids := "LEASEHOLD_E2E_ETCD_PIDS="
		for _, member := range p.etcd.members {
			pids += fmt.Sprint(member.cmd.Process.Pid, " ")
		}
		testIn(t, "../e2e", "TestElectionTable", pids, etcdFlags)
	})
}

func testLock(t *testing.T, name string, env ...string) {
	testIn(t, "../../internal/lock", name, env...)
}

func testIn(t *testing.T, dir, name string, env ...string) {
	test := exec.Command("go", "test", "-C", dir, "-vet=off", "-count=1", "-v", "-timeout=30m", "-run", "^"+name+"$", ".")
	test.Env, test.Stdout, test.Stderr = append(os.Environ(), env...), t.Output(), t.Output()
	require.NoError(t, test.Run())
}

func (e *etcdMembers) leader(t *testing.T) *process {
	for i, url := range e.urls("https", 0) {
		status, err := e.Status(t.Context(), url)
		require.NoError(t, err)
		if status.Leader == status.Header.MemberId {
			return e.members[i]
		}
	}
	require.FailNow(t, "etcd has no leader")
	return nil
}

// lockInAPod gives a service account the role of docs/develop/distributed-locks.md, and puts its files where a kubelet does, in a mount namespace.
func lockInAPod(t *testing.T, server *apiserver, authority string) {
	unshare := []string{"--user", "--map-root-user", "--mount"}
	if out, err := try(t, "unshare", append(unshare, "/bin/true")...); err != nil {
		t.Skipf("no mount namespace: %v %s", err, out)
	}
	var role rbacv1.Role
	block := manual.Read(t, "../../../../docs/develop/distributed-locks.md").Code("yaml", "")
	require.NoError(t, yaml.UnmarshalStrict([]byte(block), &role))
	namespace, name, create := server.namespace(t), metav1.ObjectMeta{Name: role.Name}, metav1.CreateOptions{}
	_, err := server.RbacV1().Roles(namespace).Create(t.Context(), &role, create)
	require.NoError(t, err)
	_, err = server.RbacV1().RoleBindings(namespace).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: name, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: role.Name}, Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: role.Name}},
	}, create)
	require.NoError(t, err)
	_, err = server.CoreV1().ServiceAccounts(namespace).Create(t.Context(), &corev1.ServiceAccount{ObjectMeta: name}, create)
	require.NoError(t, err)
	token, err := server.CoreV1().ServiceAccounts(namespace).CreateToken(t.Context(), role.Name, &authenticationv1.TokenRequest{}, create)
	require.NoError(t, err)

	inPod := func(lease string) (string, error) {
		return try(t, "unshare", append(unshare, "/bin/sh", "-ec", `export PATH=/usr/bin:/bin HOME=/none KUBERNETES_SERVICE_HOST=${0%:*} KUBERNETES_SERVICE_PORT=${0#*:}
			mount -t tmpfs none /var/run; d=/var/run/secrets/kubernetes.io/serviceaccount; mkdir -p $d
			printf %s "$1" > $d/token; printf %s "$2" > $d/namespace; cp "$3" $d/ca.crt
			exec "$4" lock "$5" -- echo ran`,
			strings.TrimPrefix(server.config.Host, "https://"), token.Status.Token, namespace, authority, programs["leasehold"], lease)...)
	}
	for range 2 { // a create, then an update
		out, err := inPod(role.Name)
		require.NoError(t, err, out)
		require.Equal(t, "ran\n", out)
	}
	out, err := inPod("another")
	require.ErrorContains(t, err, "exit status 125")
	require.Contains(t, out, "forbidden")
}
