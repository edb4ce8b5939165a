package hostconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

const leftovers = "find pki -name '*.sh' -o -name '*.previous'; find . -name '?.tar' -o -name '*-renewed.tar' -o -name '*.bundle' -o -name '*-export'"

func TestFirstDeliveryInstallsAndStartsAllHostsOrNone(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}.connected()
	s.sh("rm members.json")
	s.run("init a b c")
	s.add("c.ssh", poweredOff)
	assert.Contains(t, s.delivery(1), "no host was changed")
	s.sh("rm c.ssh")
	s.delivery(3, "--dry-run")
	assert.NoDirExists(t, "a/etc")

	s.add("b.sudo", "test $1 != systemctl || exit 1")
	assert.Contains(t, s.delivery(1), "NOT UPDATED: n2 n3.")
	s.sh("rm b.sudo ?.log")
	s.delivery(0)
	assert.Equal(t, "a.log\nb.log\nc.log\n", s.sh("grep -l 'systemctl enable --now leasehold leasehold-proxy' ?.log"))
	assert.Empty(t, s.sh(leftovers))

	s.sh("rm ?.log")
	s.delivery(0)
	assert.NotContains(t, s.sh("cat ?.log"), "systemctl")
}

func TestDeliveryStartsNothingInAClusterThatWasInstalledByHand(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.run("pki revoke --user alice")
	s.add("a.ssh", poweredOff)
	s.sh("mv members.json later.json")
	s.delivery(1)
	assert.True(t, s.revokes("c", "alice"), "without a quorum")
	s.sh("mv later.json members.json; rm a.ssh")
	s.delivery(0)
	assert.NotContains(t, s.sh("cat ?.log"), "systemctl")
	assert.Empty(t, s.sh(leftovers))
}

func TestFirstDeliveryForKubeadmStartsOnlyTheProxy(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}.connected()
	s.run("pki init --dir k/etcd")
	s.run("init --kubeadm=k a b c")
	s.delivery(0)
	assert.Equal(t, "systemctl enable --now leasehold-etcd-proxy\n", s.sh("grep systemctl a.log"))

	s.add("a/etc/leasehold/etcd/apiserver-etcd-client.key", "")
	s.sh("rm ?.log")
	s.run("pki renew --kubeadm=k")
	s.delivery(0)
	assert.Equal(t, "a.log\n", s.sh("grep -l '^install .*apiserver-etcd-client' ?.log"))
	assert.Empty(t, s.sh(leftovers))
}

func TestDeliveryFinishesTheChangesOfTheMembersThatWereNotUndone(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	before := s.sh("cat admin.kubeconfig | grep server: | sort")
	_, undo, _ := strings.Cut(program.Messages(t, "init", "--join", "x", "--replace", "b"), "before the cluster has changed: ")
	s.sh(strings.Split(undo, "\n")[0])
	assert.Equal(t, before, s.sh("cat admin.kubeconfig | grep server: | sort"))

	s.run("init --join d --replace c")
	s.run("init --join e")
	s.run("pki revoke --user alice --force")
	s.delivery(3, "--dry-run")
	assert.NotContains(t, s.sh("cat cluster.log"), "remove")
	s.sh("touch unhealthy")
	s.delivery(1)
	s.delivery(1)
	s.sh("rm unhealthy")
	s.delivery(0)
	assert.Equal(t, "cluster remove n3", strings.Split(s.sh("grep remove cluster.log"), " --")[0])
	assert.Equal(t, "d.log\ne.log\n", s.sh("grep -l 'systemctl enable' ?.log"))
	assert.Equal(t, "./x.tar\n", s.sh(leftovers))
}

func TestDeliveryRemovesNoNodeWhoseRemovalWasUndoneWithoutDeletingItsScript(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("init --remove n3")
	s.sh("mv pki/cluster.yaml.previous pki/cluster.yaml")
	s.delivery(0)
	assert.NotContains(t, s.sh("cat cluster.log"), "remove")
}

func TestEachDeliveryFinishesOneRemoval(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("init --remove n2")
	s.run("init --remove n3")
	assert.Contains(t, s.delivery(1), "n3 is removed from the cluster")
	s.setMembers("n1", "n2")
	assert.Contains(t, s.delivery(0), "n2: no longer a member")
	assert.Empty(t, s.sh(leftovers))
}

func TestDeliveryAdoptsEditsAndRebuildsALostDirectory(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.edit("a", "rights/team.yaml", binding("ann"))
	s.edit("b", "rights/team.yaml", binding("bob"))
	s.run("config adopt")
	s.delivery(1, "--dry-run")
	assert.Contains(t, s.delivery(1), "to skip the import, delete pki/deliver.sh")
	s.run("config adopt --prefer b")
	s.add("c.ssh", poweredOff)
	s.delivery(1)
	assert.NoFileExists(t, "pki/deliver.sh", "a later delivery adopts nothing")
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
	s.sh("rm members.json")
	s.run("init --join d --replace c")
	s.delivery(0, "d.tar")
	assert.Contains(t, s.read("d", "serve.yaml"), "id: n4")
	assert.NotContains(t, s.sh("cat d.log"), "systemctl")
}
