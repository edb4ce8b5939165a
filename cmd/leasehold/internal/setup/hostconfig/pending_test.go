package hostconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

const leftovers = "find pki -name '*.sh' -o -name '*.previous' -o -path 'pki/pending/[a-z]*'; find . -name '?.tar' -o -name '*-renewed.tar' -o -name '*.bundle*' -o -name '*-export'"

// hurried shortens the wait for a cluster that never serves.
const hurried = "--timeout=1s"

func TestFirstDeliveryInstallsAndStartsAllHostsOrNone(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}.connected()
	s.run("init a b c")
	s.add("c.ssh", poweredOff)
	assert.Contains(t, s.delivery(1), "no host was changed")
	s.sh("rm c.ssh")
	s.delivery(3, "--dry-run")
	assert.NoDirExists(t, "a/etc")

	s.add("b.sudo", "test $1 != systemctl || exit 1")
	assert.Contains(t, s.delivery(1), "NOT UPDATED: n2 n3.")
	s.sh("rm b.sudo ?.log; touch unready")
	assert.Contains(t, s.delivery(1, hurried), "NOT READY: n3")
	s.sh("rm unready ?.log")
	assert.Contains(t, s.delivery(0), "its members are n1, n2, n3\n")
	assert.Equal(t, "a.log\nb.log\nc.log\n", s.sh("grep -l 'systemctl enable --now leasehold leasehold-proxy' ?.log"))
	assert.Empty(t, s.sh(leftovers))

	s.sh("rm -r ?.log members a b c")
	assert.Contains(t, s.delivery(1, hurried), "the cluster does not serve")
	assert.NotContains(t, s.sh("cat ?.log"), "systemctl", "wiped hosts form no empty cluster")
}

func TestNodesThatWereChangedBeforeTheFirstDeliveryFormTheCluster(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}.connected()
	s.run("init a b typo")
	s.run("init --join c --replace typo")
	assert.Contains(t, s.delivery(0), "its members are n1, n2, n4\n")
	s.delivery(0, "--dry-run")
}

func TestDeliveryStartsNothingInAClusterThatWasInstalledByHand(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.delivery(0)
	s.run("kubeconfig --user alice")
	s.run("pki revoke --user alice")
	s.add("a.ssh", poweredOff)
	s.setMembers()
	s.delivery(1)
	assert.True(t, s.revokes("c", "alice"), "without a quorum")
	assert.NotContains(t, s.sh("cat ?.log"), "systemctl")
}

func TestDeliveryForKubeadmStartsANodeOnlyAfterKubeadmHasJoinedItsHost(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}.connected()
	s.run("pki init --dir k/etcd")
	s.run("init --kubeadm=k a b c")
	assert.Contains(t, s.delivery(0), "the nodes are not started yet")
	assert.Equal(t, "systemctl enable --now leasehold-etcd-proxy\n", s.sh("grep systemctl a.log"))

	s.setMembers("n1", "n2", "n3")
	s.run("init --join d")
	s.add("d.sudo", "case $1 in mkdir | tee) exit 0;; esac")
	assert.Contains(t, s.delivery(1), "n4: run kubeadm join")
	s.add("d/etc/kubernetes/pki/apiserver-etcd-client.key", "")
	assert.Contains(t, s.delivery(0), "its members are n1, n2, n3, n4\n")
	assert.Empty(t, s.sh(leftovers))
}

func TestEachPreparedChangeCanBeUndoneAndTheOthersAreCarriedOut(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	const servers = "grep server: admin.kubeconfig | sort -u"
	before := s.sh(servers)
	var undos []string
	for _, change := range []string{"--join x --replace a", "--remove b", "--join c --replace c", "--join y --replace x"} {
		_, undo, _ := strings.Cut(program.Messages(t, strings.Fields("init "+change)...), "before the cluster has changed: ")
		undos = append(undos, strings.Split(undo, "\n")[0])
		assert.Contains(t, s.sh(servers), "https://b:", "the file names every member")
	}
	for _, k := range []int{1, 3, 0, 2, 2} {
		s.sh(undos[k])
	}
	assert.Equal(t, before, s.sh(servers))

	s.run("init --join d --replace c")
	s.run("init --join e")
	s.run("init --remove a")
	assert.Contains(t, s.delivery(3, "--dry-run"), "add n7 (d:7443), add n8 (e:7443), remove n")
	s.sh("touch unready")
	assert.Contains(t, s.delivery(1, hurried), "NOT READY: n8")
	assert.NoFileExists(t, "cluster.log", "no working node is removed before the new ones have joined")
	assert.NotContains(t, s.read("d", "revoked.txt"), `"n3"`, "the new node could not reach that member")
	s.sh("rm unready")
	assert.Contains(t, s.delivery(0), "its members are n2, n7, n8\n")
	assert.Regexp(t, `(?s)"n4".*"n3".*"n1"`, s.read("d", "revoked.txt"))
	assert.Equal(t, "https://b:7443 https://d:7443 https://e:7443\n", s.sh(servers+" | awk '{print $2}' | xargs"))
	assert.Empty(t, s.sh(leftovers))
	s.refuses("init --keep n3", "already removed and revoked n3")
}

func TestDeliveryStopsBeforeAClientLosesItsLastMember(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user job --lock job")
	s.run("kubeconfig --user shared --lock job --server https://elsewhere:7443")
	for _, change := range []string{"d --replace a", "e --replace b", "f --replace c"} {
		s.run("init --join " + change)
	}
	for range 2 {
		assert.Contains(t, s.delivery(1, "--yes"), "no member of the cluster:\n  job.kubeconfig (user \"job\")\ncopy")
	}
	assert.Equal(t, "n1 n2 n3 n4 n5 n6", s.sh("cat members"))
	assert.Contains(t, s.delivery(0, "--clients-updated"), "its members are n4, n5, n6\n")

	s.run("init --remove d --remove e")
	s.delivery(0)
	s.run("init --join a --replace f")
	assert.Contains(t, s.delivery(1), "job.kubeconfig (user", "the confirmed copies name only f")
}

func TestDeliveryFinishesTheChangesThatAnEarlierReleaseHasSaved(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "v0.7.0-pending").connected("n1", "n2", "n3")
	assert.Contains(t, s.delivery(0), "its members are n1, n4, n5\n")
	assert.Contains(t, s.sh("cat pki/.gitignore"), "*.key\n")
	assert.True(t, s.revokes("d", "alice"))
	assert.Empty(t, s.sh(leftovers))
}

func TestRecordedRequestsAreCarriedOut(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "pending-requests").connected()
	s.edit("a", "serve.yaml", "log-level: debug")
	assert.Regexp(t, "(?s)adopted serve.yaml: log-level.*waiting for n1, n2, n3", s.delivery(0))
	assert.Empty(t, s.sh(leftovers))
}

func TestDeliveryAdoptsEditsAndRebuildsALostDirectory(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.edit("a", "rights/team.yaml", binding("ann"))
	s.edit("b", "rights/team.yaml", binding("bob"))
	s.run("config adopt")
	s.delivery(1, "--dry-run")
	assert.Contains(t, s.delivery(1), "to skip the import, delete pki/pending/adoption")
	s.run("config adopt --prefer b")
	s.add("c.ssh", poweredOff)
	s.delivery(1)
	assert.NoFileExists(t, "pki/pending/adoption", "a later delivery adopts nothing")
	s.sh("rm c.ssh; echo rescued >a.tar")
	s.delivery(0)
	s.sh("rm a.tar")
	assert.Contains(t, s.read("c", "rights/team.yaml"), "bob")

	before := s.installed()
	s.sh("rm -r pki admin.kubeconfig")
	s.run("init --adopt a b c")
	assert.Contains(t, s.delivery(0), "rebuilt pki without the CA keys")
	assert.Equal(t, before, s.installed())
	assert.FileExists(t, "pki/config/rights/team.yaml")
	assert.Empty(t, s.sh(leftovers))
}

func TestFirstBundleOfAReplacementIsDeliveredWithoutAQuorum(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.setMembers()
	s.run("init --join d --replace c")
	s.delivery(0, "d.tar")
	assert.Contains(t, s.read("d", "serve.yaml"), "id: n4")
	assert.NotContains(t, s.sh("cat d.log"), "systemctl")
}

func TestDeliveryNeverChangesAnotherCluster(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.sh("mkdir other; cd other; leasehold init --ca-cert ../pki/ca.crt --ca-key ../pki/ca.key a b c 2>&1; cp ../pki/ca.* pki")
	before := s.installed()
	s.sh("cd other; leasehold init --replace n3 c 2>&1")
	s.add("c/var/lib/leasehold/raft.db", "")
	assert.Regexp(t, `(?s)different peer CA.*On n4:.*has the data of node "n3", which has a different peer CA`, s.delivery(1, "--dir", "other/pki"))
	assert.Equal(t, before, s.installed())
	assert.NoFileExists(t, "cluster.log")
	assert.FileExists(t, "c/var/lib/leasehold/raft.db")
}

func TestDeliveryFailsIfARunningNodeHasItsFilesElsewhere(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("b.sudo", `mkdir -p ../wrong; HOST_ROOT=$PWD/../wrong`)
	assert.Contains(t, s.delivery(1), "n2 is running, but its files are not where")
	assert.NoDirExists(t, "wrong/etc")
}

func TestDeliveryStartsNoNodeThatHasDataFromAnotherTime(t *testing.T) {
	skip.Slow(t)
	s := newSite(t).connected()
	s.add("a/var/lib/leasehold/applied", "")
	assert.Contains(t, s.delivery(1), "no new cluster is formed", "it was installed by hand")

	s.setMembers("n1", "n2", "n3")
	s.run("init --join d")
	s.install(".tar", "d")
	s.add("d/var/lib/leasehold/applied", "")
	assert.Contains(t, s.delivery(1), "Bring back the other hosts")
	assert.NotContains(t, s.sh("cat ?.log"), "systemctl")
}

func TestDeliveryFailsIfTheHostOfAMemberWasReinstalled(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.setMembers("n1", "n2?", "n3")
	s.sh("rm -r b/etc")
	assert.Contains(t, s.delivery(1), "leasehold init --join b:7443 --replace n2")
}

func TestRetiredAddressInAnotherClusterProvesNothing(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("init --remove n3")
	s.delivery(0)
	s.sh("rm -r c; mkdir other; cd other; leasehold init --ca-cert ../pki/ca.crt --ca-key ../pki/ca.key x y z c 2>&1; leasehold config install --root ../c c.tar")
	s.setMembers("n4")
	assert.Contains(t, s.delivery(1, hurried), "the cluster does not serve")
}

func TestDeliveryFailsWhileASecondClusterServes(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("former-serving", "old:7543")
	assert.Contains(t, s.delivery(1), "another cluster serves at old:7543")
}
