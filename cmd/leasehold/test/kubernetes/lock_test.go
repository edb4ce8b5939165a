package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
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
