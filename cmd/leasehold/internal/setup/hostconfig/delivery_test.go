package hostconfig

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

func TestOneRejectionKeepsTheChangeButNotTheRevocationsFromAllHosts(t *testing.T) {
	skip.UnderRace(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.add("pki/config/serve.yaml", "audit-log-path: /srv/audit")
	s.sh("mkdir -p c/srv/audit")
	s.run("config bundle")
	before := s.installed()
	assert.Regexp(t, `(?s)On n3:\n  REJECTED: .*audit-log-path: .* is not a regular file.*no host was changed`, s.delivery(1))
	assert.Equal(t, before, s.installed())
	assert.Equal(t, "c/c.bundle\n", s.sh("ls ?/*.bundle"), "only the host that may need --force keeps its bundle")

	s.edit("b", "serve.yaml", "log-level: [")
	s.run("pki revoke --user alice")
	assert.Contains(t, s.delivery(1), "only the revocations are installed on n1, n2, n3")
	for _, host := range []string{"a", "b", "c"} {
		assert.True(t, s.revokes(host, "alice"), host)
		assert.NotContains(t, s.read(host, "serve.yaml"), "audit")
	}

	s.sh("rmdir c/srv/audit; sed '$d' b/etc/leasehold/serve.yaml >fixed; mv fixed b/etc/leasehold/serve.yaml")
	assert.Contains(t, s.delivery(0), "n3: RESTART NEEDED for audit-log-path")
	assert.Empty(t, s.sh("find . -name '*.bundle'"))
}

func TestHostThatIsDownOrHangsFailsTheDeliveryAfterTheOthersHaveTheChange(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.run("config bundle")
	s.add("a.ssh", poweredOff)
	s.add("b.sudo", "exec sleep 60")
	assert.Regexp(t, `(?s)On n2:\n  not checked: ssh: no response.*NOT UPDATED: n1 n2\.`, s.delivery(1, "--timeout", "1s"))
	assert.FileExists(t, "c/etc/leasehold/rights/team.yaml")
	s.sh("rm a.ssh b.sudo")
	assert.Regexp(t, "(?s)n1: updated .*n2: updated .*n3: up to date", s.delivery(0))
}

func TestFailedOrInterruptedInstallationReachesNoFurtherHost(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.run("config bundle")
	for code, message := range map[int]string{130: "interrupted; the bundle is installed on n1;", 1: "the installation failed on n2"} {
		s.sh(`echo "case \$* in *--dry-run*) ;; *) exit $0;; esac" >b.sudo`, strconv.Itoa(code))
		assert.Contains(t, s.delivery(code), message)
		assert.NoFileExists(t, "c/etc/leasehold/rights/team.yaml")
	}
	s.sh("echo 'exit 130' >b.ssh; rm c.log")
	s.run("config adopt")
	s.delivery(130)
	assert.NoFileExists(t, "c.log")
}

func TestOnlyHostsThatUseTheKeyForEtcdGetIt(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}.connected("n1", "n2", "n3")
	s.run("pki init --dir k/etcd")
	s.sh("mkdir -p pki/config; printf 'move-etcd-%s:\n' endpoints cacert cert key >pki/config/serve.yaml")
	assert.NotContains(t, s.run("init --kubeadm=k a b c"), "apiserver-etcd-client")
	s.install(".tar", "abc")
	s.add("a/etc/leasehold/etcd/apiserver-etcd-client.key", "")
	s.add("a/etc/kubernetes/pki/apiserver-etcd-client.key", "")
	s.add("b/etc/kubernetes/pki/apiserver-etcd-client.key", "")
	s.run("pki renew --kubeadm=k")
	s.delivery(0)
	assert.Equal(t, "a.log\n", s.sh("grep -l '^install .*apiserver-etcd-client' ?.log"))
	assert.NotContains(t, s.run("init --join d --kubeadm=k"), "apiserver-etcd-client")
}

func TestDryRunTellsByItsExitCodeAndChangesNothing(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user worker")
	s.add("pki/config/rights/team.yaml", binding("worker"))
	s.deliver("config bundle")
	before := s.installed()
	assert.Equal(t, "On n1, n2, n3:\n  no changes\n", s.delivery(0, "--dry-run"))
	s.add("pki/config/n2/serve.yaml", "log-level: debug")
	assert.Contains(t, s.delivery(3, "--dry-run"), "On n2:\n  log-level: (not set) -> debug (needs a restart)\n")
	s.sh(`echo "$0" >pki/config/rights/team.yaml`, strings.Replace(binding("wroker"), "edit", "editor", 1))
	assert.Regexp(t, `(?s)user "worker" loses in all namespaces: .*no ClusterRole \\*"editor.*no issued certificate or static token has the user "wroker"`, s.delivery(4, "--dry-run"))
	s.add("c.ssh", poweredOff)
	s.delivery(1, "--dry-run")
	s.delivery(0, "--help")
	s.delivery(1, "--dryrun")
	assert.Equal(t, before, s.installed())
}

func TestDryRunFailsUnlessEveryHostAcceptsItsBundleAndLeavesNoneBehind(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("pki renew")
	s.run("pki node --id n1 --name extra --out a/etc/leasehold --force")
	assert.Contains(t, s.delivery(1, "--dry-run", "--only", "certificates"), "the certificates were rejected by n1")
	assert.Empty(t, s.sh("find a -name 'a-renewed.tar*'"))

	s.run("init --remove n3")
	s.setMembers()
	assert.Contains(t, s.delivery(1, "--dry-run"), "removing n3 requires a quorum")
}

func TestDryRunRevokesNothingWhileAHostHangs(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("pki revoke --user alice --force")
	s.add("a.sudo", "exec sleep 60")
	before := s.installed()
	s.delivery(1, "--dry-run", "--timeout", "1s")
	assert.Equal(t, before, s.installed())
}

func TestHostThatIsDownFailsTheDeliveryButNotTheChangeOfTheMembers(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("init --join d --replace n3")
	s.add("b.ssh", poweredOff)
	s.setMembers("n1", "n2?", "n3")
	assert.Contains(t, s.delivery(1), "NOT UPDATED: n2.")
	assert.Equal(t, "n1 n2? n4", s.sh("cat members"))
}

// The hosts may have another version, which accepts more.
func TestInvalidBundleIsNotInstalledEvenIfTheHostsAcceptIt(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	for _, host := range []string{"a", "b", "c"} {
		s.add(host+".sudo", `"$@" --root "$HOST_ROOT" | sed 's/"problems":/"ignored":/'; exit`)
	}
	s.add("pki/config/rights/team.yaml", "kind: [")
	out := s.delivery(1)
	assert.NotContains(t, out, "REJECTED")
	assert.Contains(t, out, "no host was changed")
}

func TestHostWithAnOutdatedBinaryIsNamedAndLeftUnchanged(t *testing.T) {
	skip.Slow(t)
	for name, sudo := range map[string]string{
		"no config command": `echo 'leasehold: unknown command "config" for "leasehold"' >&2; exit 1`,
		"no dry run":        `echo 'leasehold: unknown flag: --dry-run; see "leasehold config install --help"' >&2; exit 1`,
		"no digest":         `"$@" --root "$HOST_ROOT" | sed 's/"digest":"[^"]*",//'; exit`,
	} {
		s := newConnectedSite(t)
		s.add("a.sudo", sudo)
		s.add("pki/config/rights/team.yaml", binding("app"))
		assert.Contains(t, s.delivery(1), "NOT UPDATED: n1: the host's version of leasehold is too old", name)
		assert.NoFileExists(t, "a/etc/leasehold/rights/team.yaml", name)
		assert.FileExists(t, "b/etc/leasehold/rights/team.yaml", name)
	}
}

func TestNewNodeDoesNotStartAfterAnInstallationHasFailed(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("init --join d")
	s.add("d.ssh", "echo '# after the check' >>c/etc/leasehold/serve.yaml")
	assert.Contains(t, s.delivery(1), "NOT UPDATED: n3 n4.")
	assert.NoDirExists(t, "d/etc")
}

func TestMistakenDeliveryChangesNothing(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	for args, message := range map[string]string{
		"--timeout 0": "must be positive", "d.tar": "invalid bundle name", "--dir none": "does not exist",
		"--only revocations": "--only must be certificates", "a.bundle a-renewed.tar": "a duplicate bundle for node n1",
	} {
		s.refuses("config deliver "+args, message)
	}
}

func TestNodeIsRemovedOnlyIfAMajorityOfTheHostsAcceptsAndNoneRejects(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("init --join d --replace n3")
	s.setMembers("n1", "n2", "n3?")
	s.add("b.ssh", keyRejected)
	assert.Regexp(t, "(?s)requires a majority.*NOT REMOVED: n3", s.delivery(1))
	s.sh("rm b.ssh; cp b/etc/leasehold/serve.yaml saved")
	s.edit("b", "serve.yaml", "log-level: debug")
	assert.Regexp(t, "(?s)rejected by n2.*NOT REMOVED: n3", s.delivery(1))
	assert.NoFileExists(t, "cluster.log")
	assert.NoDirExists(t, "d/etc")

	s.sh("cp saved b/etc/leasehold/serve.yaml")
	assert.Regexp(t, "(?s)n3: no longer a member.*n4: installed", s.delivery(0), "a dead node leaves first")
	assert.Contains(t, s.read("b", "revoked.txt"), `node "n3"`)
}

func TestWorkingNodeIsNotRemovedUnlessItsReplacementCanStart(t *testing.T) {
	skip.Slow(t)
	for _, host := range []string{"c", "d"} {
		s := newConnectedSite(t)
		s.run("init --replace n3 " + host)
		s.add(host+".ssh", poweredOff)
		out := s.delivery(1)
		assert.Contains(t, out, "NOT REMOVED: n3")
		assert.NotContains(t, s.read("a", "revoked.txt"), "n3")
		assert.NotContains(t, out, "--remove n4\n", "that advice would leave n3 retired")
		assert.Contains(t, program.Messages(t, "init", "--remove", "n4"), "also removes the working node n3")
	}
}

func TestReplacementOnTheSameHostSetsTheDataAsideOnce(t *testing.T) {
	skip.Slow(t)
	if runtime.GOOS != "linux" {
		t.Skip("the package is for Linux")
	}
	s := newConnectedSite(t)
	s.add("a/var/lib/leasehold/former", "")
	s.sh("mkdir a/var/lib/leasehold-n1") // an interrupted run has created the directory
	s.run("init --replace n1 a")
	s.setMembers()
	s.delivery(1)
	assert.NotContains(t, s.sh("cat a.log"), "stop", "a member that could not be removed is not stopped")
	s.setMembers("n1", "n2", "n3")
	s.add("a.sudo", `test "$2" != enable || { sed -i '$d' ../a.log; exit 1; }`)
	s.delivery(1)
	s.add("a/var/lib/leasehold/next", "")
	s.sh("rm a.sudo")
	s.delivery(0)
	assert.Equal(t, "leasehold-n1/former\nleasehold/next\n", s.sh("cd a/var/lib; find * -type f | LC_ALL=C sort"))
}

func TestWithoutAQuorumTheHostsRevokeUsersButNoNode(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.run("init --remove n3")
	s.run("pki revoke --user alice")
	s.setMembers()
	assert.Contains(t, s.delivery(1), "removing n3 requires a quorum")
	assert.True(t, s.revokes("a", "alice"))
	assert.NotContains(t, s.read("a", "revoked.txt"), "n3")
}

func TestRevocationReachesAHostWithAnUnreadableFileOrALateEdit(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.run("pki revoke --user alice")
	s.add("c.ssh", "echo '# after the check' >>b/etc/leasehold/serve.yaml")
	s.sh("ln -s missing a/etc/leasehold/rights/link.yaml")
	s.delivery(1)
	for _, host := range []string{"a", "b", "c"} {
		assert.True(t, s.revokes(host, "alice"), host)
	}
}

func TestDeliveryInstallsOnlyTheBundleThatItHasCheckedOnAllMembers(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("pki/config/rights/draft.yaml", binding("draft"))
	s.run("config bundle")
	s.sh("cp a.bundle other; rm pki/config/rights/draft.yaml")
	s.add("a.ssh", "[ ${0##*/} = scp ] || cp other a/a.bundle")
	assert.Contains(t, s.delivery(1), "a concurrent `leasehold config deliver` replaced the bundle")
	s.sh("rm a.ssh")
	s.add("b.ssh", "cp other a/a.bundle")
	s.setMembers("n1", "n2", "n3", "n4")
	assert.Contains(t, s.delivery(1), "the member n4 is not in cluster.yaml")
	assert.NoFileExists(t, "a/etc/leasehold/rights/draft.yaml")
}

func TestRenewalBeforeTheAdoptionKeepsTheSettingsOfTheHosts(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "v0.4.0").connected("n1", "n2", "n3")
	s.edit("b", "serve.yaml", "log-level: debug")
	settings := s.read("b", "serve.yaml")
	for name, deliver := range map[string]func(){
		"--only certificates": func() { s.delivery(0, "--only", "certificates") },
		"config deliver":      func() { s.delivery(0) },
		"without ssh": func() {
			s.refuses("config install --root b b-renewed.tar", "have not been adopted")
			s.run("config install --only certificates --root b b-renewed.tar")
		},
	} {
		s.run("pki renew")
		deliver()
		assert.Equal(t, s.sh("cat pki/n2/peer.crt"), s.read("b", "peer.crt"), name)
		assert.Equal(t, settings, s.read("b", "serve.yaml"), name)
	}
	assert.Contains(t, s.delivery(1, "a-renewed.tar", "b.bundle"), "config adopt` first")
}

func TestOnlyCertificatesIgnoresOtherChangesAndLocalEdits(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("pki/config/rights/draft.yaml", "kind: [")
	s.edit("b", "serve.yaml", "log-level: debug")
	s.run("pki renew")
	s.sh("cp pki/config/serve.yaml saved.yaml; echo 'log-level: [' >>pki/config/serve.yaml")
	s.run("pki node --id n1 --name extra --out a/etc/leasehold --force")
	assert.Regexp(t, `(?s)is not a renewal of the installed certificate.*NOT UPDATED: n1\.`, s.delivery(1, "--only", "certificates"))
	assert.Equal(t, s.sh("cat pki/n2/peer.crt pki/n2/server.key"), s.read("b", "peer.crt")+s.read("b", "server.key"))
	assert.NoFileExists(t, "b/etc/leasehold/rights/draft.yaml")
	s.sh("rm pki/config/rights/draft.yaml; mv saved.yaml pki/config/serve.yaml")
	s.run("config bundle")
	assert.Contains(t, s.install(".bundle", "c"), "up to date")
}

func TestOnlyUnrevokeUndoesARevocation(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.sh("cp -a pki outdated")
	s.run("pki revoke --user alice")
	s.run("init --remove n3")
	s.install(".bundle", "ab")
	s.edit("a", "serve.yaml", "log-level: debug")
	s.edit("a", "revoked.txt", "usr typo")
	s.run("config bundle --dir outdated")
	s.refuses("config install --root a a.bundle", "has local edits")
	s.refuses("config install --root a a.bundle", `lacks the revocation of node "n3"`)
	assert.Contains(t, s.run("config install --force --root a a.bundle"), `kept the revocation of user "alice"`)
	assert.True(t, s.revokes("a", "alice"))
	assert.Contains(t, s.read("a", "revoked.txt"), `node "n3"`)

	s.sh("rm pki/revoked.txt")
	s.run("config bundle")
	s.refuses("config install --root b b.bundle", "to undo it, add --unrevoke alice")
	s.refuses("config install --unrevoke bob --root b b.bundle", "lacks the revocation")
	assert.Contains(t, s.run("config install --unrevoke alice --root b b.bundle"), `undid the revocation of user "alice"`)
	assert.False(t, s.revokes("b", "alice"))
}
