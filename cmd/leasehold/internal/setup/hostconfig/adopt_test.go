package hostconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

func TestAdoptionKeepsTheEditsOfAFormerInstallation(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "v0.4.0")
	s.refuses("config bundle", "config adopt` first")
	s.run("pki init --dir corp")
	corp := s.sh("cat corp/ca.crt")
	s.edit("abc", "serve.yaml", "# for the CI\r\ntoken-auth-file: /etc/leasehold/my/t.csv\r\ncollect-expired: {ci: 24h}")
	s.edit("abc", "my/t.csv", token)
	s.edit("abc", "tokens.csv", "unused-0123456789,root,0,system:masters")
	s.edit("abc", "rights/team.yaml", binding("app"))
	s.edit("abc", "ca.crt", corp)
	s.edit("ab", "serve.yaml", "backup-dir: /srv/backups")
	s.edit("b", "serve.yaml", "log-level: debug")
	s.add("a/etc/systemd/system/leasehold.service.d/own.conf", "[Service]\nMemoryMax=1G")
	s.sh(`sed -i.bak 's/--backends/--metrics-listen :7494 &/' ?/etc/*/proxy.env; sed -i.bak 's/ a:7543/ 10.0.0.1:7543/' ?/etc/*/serve.yaml`)

	assert.Contains(t, program.Messages(t, strings.Fields(s.adopt("abc"))...), "own.conf on n1 was not imported")
	assert.Contains(t, s.install(".bundle", "abc"), "n1: RESTART NEEDED for revocation-file:")
	assert.NotContains(t, s.read("c", "serve.yaml"), "backup-dir")
	assert.Contains(t, s.read("b", "serve.yaml"), "log-level: debug")
	assert.NoFileExists(t, "pki/config/tokens.csv")

	s.run("init --join d --replace n3")
	s.install(".tar", "d")
	for _, host := range []string{"a", "d"} {
		for _, want := range []string{"# for the CI\n", "token-auth-file: /etc/leasehold/my/t.csv", "{ci: 24h}", "backup-dir: /srv/backups", "n1: 10.0.0.1:7543"} {
			assert.Contains(t, s.read(host, "serve.yaml"), want)
		}
		assert.NotContains(t, s.read(host, "serve.yaml"), "log-level")
		assert.Equal(t, token+"\n"+binding("app")+"\n", s.read(host, "my/t.csv")+s.read(host, "rights/team.yaml"))
		assert.Equal(t, s.sh("cat pki/ca.crt")+corp, s.read(host, "ca.crt"))
		assert.Contains(t, s.read(host, "../"+bundle.ProxyEnv), `"--listen 127.0.0.1:7493 --metrics-listen :7494 --kubeconfig `)
	}
}

func TestAdoptionSpreadsNoPermissionThatTheHostsDisagreeAbout(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "v0.4.0")
	s.edit("bc", "rights/former.yaml", binding("gone"))
	s.refuses(s.adopt("ab"), "rights/former.yaml: version 1 in n2; missing in n1")
	s.run(s.adopt("ab") + " --prefer n1")
	s.run(s.adopt("ab")) // the repeated script
	s.install(".bundle", "ab")
	assert.NoFileExists(t, "b/etc/leasehold/rights/former.yaml")

	s.refuses("config install --root c c.bundle", "have not been adopted")
	s.refuses(s.adopt("abc"), "rights/former.yaml")
	s.deliver(s.adopt("abc") + " --prefer config")
	assert.NoFileExists(t, "c/etc/leasehold/rights/former.yaml")
}

func TestLaterAdoptionMergesWithChangesInTheSource(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("pki/config/rights/one.yaml", binding("one"))
	s.add("pki/config/rights/two.yaml", binding("two"))
	s.deliver("config bundle")
	s.sh("rm a/etc/leasehold/rights/one.yaml pki/config/rights/two.yaml")
	s.edit("b", "rights/three.yaml", binding("three"))
	s.edit("b", "revoked.txt", "user admin")
	s.add("pki/config/serve.yaml", "backup-retain: 3")
	s.deliver(s.adopt("abc"))
	assert.Equal(t, "three.yaml\n", s.sh("ls c/etc/leasehold/rights"))
	assert.Contains(t, s.read("c", "serve.yaml"), "backup-retain: 3")
	assert.Error(t, s.revoked("c").CheckClient(s.chain("admin.kubeconfig")))

	s.edit("a", "serve.yaml", "max-watches: 1")
	s.add("pki/config/serve.yaml", "max-watches: 2")
	s.refuses(s.adopt("abc"), "serve.yaml: max-watches")
	s.run(s.adopt("abc") + " --prefer n1")
	s.edit("a", "serve.yaml", "log-level: warn")
	s.refuses("config install --root a a.bundle", "has local edits")
}

func TestAdoptionWithoutThePackageKeepsEachNodesPaths(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("init --no-package a")
	s.run("config install a.tar")
	s.add("leasehold-n1/serve.yaml", "audit-log-path: leasehold-n1/audit.log\ntoken-auth-file: shared.csv")
	s.add("a.json", s.run("config export ./leasehold-n1/"))
	s.run("config adopt a.json")
	s.run("init --join b")
	s.refuses("config install b.tar", "--token-auth-file: open shared.csv")
	s.add("shared.csv", token)
	s.run("config install b.tar")
	assert.Contains(t, s.sh("cat leasehold-n2/serve.yaml"), "audit-log-path: leasehold-n2/audit.log\ntoken-auth-file: shared.csv\n")
}

func TestFormerInstallationIsRenewedAndAdoptedBeforeOtherChanges(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "v0.4.0")
	s.run("pki renew")
	s.run("init --join d --replace n3")
	assert.NoFileExists(t, "d.tar", "it would have the default settings")
	s.refuses("pki revoke --user alice", "add --force")
	s.run("pki revoke --user alice --force")
	assert.FileExists(t, "pki/pending/adoption")
	s.run(s.adopt("abc"))
	s.install(".bundle", "abd")
	assert.Error(t, s.revoked("d").CheckClient(s.chain("alice.lost")), "a certificate that was never recorded")
	assert.Equal(t, s.sh("tar -xOf a-renewed.tar leasehold/peer.crt"), s.read("a", "peer.crt"))
}

func TestAdoptionRejectsTheFilesOfAnotherClusterAndPathsOutsideTheNode(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	command := s.adopt("a")
	s.sh(`sed 's#"leasehold/revoked.txt"#"leasehold/../revoked.txt"#g' a.json >edited; mv edited a.json`)
	s.refuses(command, "does not belong to node n1")

	s.sh("rm admin.kubeconfig")
	s.run("init --dir other d")
	s.install(".tar", "d")
	s.refuses(s.adopt("d"), "may belong to another cluster")
}

func TestAdoptionRejectsAHostWithAnotherRevocationFileOrWithoutTheClustersCA(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh("sed 's/revoked.txt/other.txt/' a/etc/leasehold/serve.yaml >edited; mv edited a/etc/leasehold/serve.yaml; touch a/etc/leasehold/other.txt")
	s.refuses(s.adopt("a"), "move the revocation list to")
	s.sh("cp pki/peer-ca.crt b/etc/leasehold/ca.crt")
	s.refuses(s.adopt("b"), "n2 does not trust a CA")
}

func TestAdoptionMovesNoOtherHostsDataDirectory(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh(`sed -i.bak 's,^data-dir.*,data-dir: /mnt/ssd,' [ab]/etc/leasehold/serve.yaml`)
	s.deliver(s.adopt("abc"))
	assert.Contains(t, s.read("b", "serve.yaml"), "data-dir: /mnt/ssd")
	assert.Contains(t, s.read("c", "serve.yaml"), "data-dir: /var/lib/leasehold")
}

func TestEtcdProxyFollowsEtcdListen(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("pki init --dir k/etcd")
	s.add("pki/config/serve.yaml", "etcd-listen: 0.0.0.0:2479")
	s.run("init --kubeadm=k a b c")
	assert.Contains(t, s.sh("tar -xOf a.tar leasehold-proxy/etcd-proxy.env"), "--forward-port 2479")
}

func TestLateHostDoesNotSilentlyGainPermissions(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "v0.4.0")
	s.edit("a", "rights/former.yaml", binding("gone"))
	s.run(s.adopt("a"))
	s.install(".bundle", "a")
	s.refuses(s.adopt("abc"), "missing in n2, n3")
	s.deliver(s.adopt("abc") + " --prefer n2")
	assert.NoFileExists(t, "a/etc/leasehold/rights/former.yaml")
}

func TestRestoredBackupAdoptsAfterARotationHasStarted(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh("cp -a pki backup")
	s.add("pki/config/rights/app.yaml", binding("app"))
	s.deliver("config bundle")
	s.sh("rm -r pki; mv backup pki")
	s.run("pki rotate start")
	s.deliver(s.adopt("abc") + " --prefer n1")
	assert.FileExists(t, "a/etc/leasehold/rights/app.yaml")
	for _, name := range []string{"ca.crt", "peer-ca.crt", "../" + bundle.ProxyCA} {
		assert.Len(t, bundle.Certificates([]byte(s.read("a", name))), 2, name)
	}
}

func TestRemovedCAIsNotSilentlyTrusted(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.run("pki init --dir corp")
	old, corp := s.sh("cat pki/ca.crt"), s.sh("cat corp/ca.crt")
	s.deliver("pki rotate start")
	s.deliver("pki rotate switch --force")
	s.edit("abc", "ca.crt", corp)
	s.run("pki rotate finish --force")
	s.deliver(s.adopt("abc") + " --prefer n1")
	assert.Equal(t, s.sh("cat pki/rotation/new-ca.crt")+corp, s.read("a", "ca.crt"))
	s.add("pki/config/ca.crt", old)
	assert.Contains(t, program.Messages(t, "config", "bundle"), "rotated out")
}

func TestOnlyAHostThatMissedARotationIsToldToForce(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh("cp -a pki backup")
	for _, phase := range []string{"start", "switch", "finish"} {
		s.run("pki rotate --force " + phase)
		s.install(".bundle", "a")
	}
	s.refuses("config install --root b b.bundle", "add --force")
	s.sh("rm -r pki; mv backup pki")
	s.run("config bundle")
	s.refuses("config install --root a a.bundle", "which was rotated out")
}

func TestProxyKeepsAPathThatStartsLikeTheDefault(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "v0.4.0")
	s.sh(`sed -i.bak 's/ca.crt/&.corp/' ?/etc/*/proxy.env; for ca in ?/etc/*-proxy/ca.crt; do cp $ca $ca.corp; done`)
	s.deliver(s.adopt("abc"))
	assert.Contains(t, s.read("a", "../leasehold-proxy/proxy.env"), ":7493 --ca-file /etc/leasehold-proxy/ca.crt.corp ")
}

func TestOutdatedCopyIsDetectedAfterAChangeWasUndone(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("pki/config/rights/gone.yaml", binding("gone"))
	s.deliver("config bundle")
	s.sh("cp -a pki backup; rm pki/config/rights/gone.yaml")
	s.deliver("config bundle")
	s.sh("rm -r pki; mv backup pki")
	s.run("config bundle")
	s.refuses("config install --root a a.bundle", "another copy of the pki directory")
	s.deliver(s.adopt("abc") + " --prefer n1")
	assert.NoFileExists(t, "a/etc/leasehold/rights/gone.yaml")
}

func TestRestoredBackupAdoptsLaterRevocations(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.run("kubeconfig --user alice")
	s.sh("cp -R pki backup")
	s.deliver("pki revoke --user alice")
	s.sh("rm -r pki; mv backup pki")
	s.deliver(s.adopt("abc"))
	assert.Error(t, s.revoked("a").CheckClient(s.chain("alice.kubeconfig")))
}

func TestOutdatedCopyOfTheDirectoryBringsNoPermissionBack(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("pki/config/rights/gone.yaml", binding("gone"))
	s.deliver("config bundle")
	s.sh("cp -a pki backup; rm pki/config/rights/gone.yaml")
	s.add("pki/config/serve.yaml", "token-auth-file: .tokens")
	s.add("pki/config/.tokens", token)
	s.deliver("config bundle")
	s.sh("rm -r pki; mv backup pki")
	s.run("config bundle")
	s.refuses("config install --root a a.bundle", "another copy of the pki directory")
	s.refuses(s.adopt("abc"), "rights/gone.yaml: version 1 in pki/config; missing in n1, n2, n3")
	s.deliver(s.adopt("abc") + " --prefer n1")
	assert.Equal(t, "n1: up to date\nn2: up to date\nn3: up to date\n", s.deliver("config bundle"))
	assert.NoFileExists(t, "c/etc/leasehold/rights/gone.yaml")
	assert.Equal(t, token+"\n", s.read("c", ".tokens"))
}
