package hostconfig

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

func TestEveryBundleHasTheSettingsOfTheSource(t *testing.T) {
	skip.UnderRace(t)
	s := newSite(t)
	assert.Contains(t, s.read("a", "serve.yaml"), "backup-dir: /var/lib/leasehold-backups\n")
	s.add("pki/config/rights/team.yaml", binding("app"))
	assert.NotContains(t, s.deliver("config bundle"), "RESTART")

	s.add("pki/config/tokens.csv", token)
	s.add("pki/config/serve.yaml", "audit-log-path: /srv/audit 100%/log")
	s.add("pki/config/n2/serve.yaml", "backup-dir:")
	s.add("pki/config/proxy.env", "GOMAXPROCS=1\nPROXY_FLAGS='--log-level debug'")
	s.run("pki renew")
	out := s.install("-renewed.tar", "abc")
	assert.Contains(t, out, "n1: RESTART NEEDED for audit-log-path, token-auth-file:")
	assert.Contains(t, out, "try-restart leasehold-proxy")
	assert.NotContains(t, s.read("b", "serve.yaml"), "backup-dir")

	s.run("init --join d --replace n3")
	assert.NotContains(t, s.install(".bundle", "ab")+s.install(".tar", "d"), "RESTART")
	for _, host := range []string{"a", "d"} {
		assert.Contains(t, s.read(host, "rights/team.yaml"), "app")
		assert.Contains(t, s.sh("ls -l "+host+"/etc/leasehold/tokens.csv"), "-rw-------")
		assert.DirExists(t, host+"/srv/audit 100%")
		assert.Contains(t, s.read(host, "../"+bundle.DropIn), `ReadWritePaths="-/srv/audit 100%%"`)
		assert.Equal(t, "GOMAXPROCS=1\nPROXY_FLAGS=\"--listen 127.0.0.1:7493 --log-level debug --kubeconfig /etc/leasehold-proxy/kubeconfig\"\n", s.read(host, "../"+bundle.ProxyEnv))
		assert.Contains(t, s.read(host, "../"+bundle.ProxyKubeconfig), "//d:7443")
		assert.NotContains(t, s.read(host, "../"+bundle.ProxyKubeconfig), "//c:7443")
		assert.Error(t, s.revoked(host).CheckPeer(bundle.Certificates([]byte(s.read("c", "peer.crt")))))
	}

	s.sh("rm pki/config/rights/team.yaml pki/config/tokens.csv")
	s.run("config bundle")
	s.install(".bundle", "a")
	assert.NoFileExists(t, "a/etc/leasehold/rights/team.yaml")
	assert.Contains(t, s.install(".bundle", "a"), "up to date")
	assert.Equal(t, "# No tokens.\n", s.read("a", "tokens.csv"))
}

func TestDeletedFileDoesNotStayInTheNewRBACDirectory(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("pki/config/rights/all.yaml", binding("gone"))
	s.add("pki/config/n1/serve.yaml", "rbac-path: rights/all.yaml")
	s.deliver("config bundle")
	s.sh("rm pki/config/rights/all.yaml pki/config/n1/serve.yaml")
	s.add("pki/config/rights/app.yaml", binding("app"))
	s.deliver("config bundle")
	assert.NoFileExists(t, "a/etc/leasehold/rights/all.yaml")
	s.deliver("pki revoke --user admin")
}

func TestRenamedFilesStayForTheRunningNode(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.add("pki/config/tokens.csv", token)
	s.deliver("config bundle")
	s.sh("cd pki/config; mv rights rbac; mv tokens.csv users.csv")
	s.add("pki/config/serve.yaml", "rbac-path: rbac\ntoken-auth-file: users.csv")
	assert.Regexp(t, "RESTART NEEDED for rbac-path, token-auth-file", s.deliver("config bundle"))
	assert.Equal(t, s.read("a", "rbac/team.yaml")+s.read("a", "users.csv"), s.read("a", "rights/team.yaml")+s.read("a", "tokens.csv"))
}

func TestDeletedIssuerIsReplacedByAFileWithoutIssuers(t *testing.T) {
	s := newSite(t)
	s.add("pki/config/authentication.yaml", `{apiVersion: apiserver.config.k8s.io/v1, kind: AuthenticationConfiguration, `+
		`jwt: [{issuer: {url: "https://issuer.invalid", audiences: [a]}, claimMappings: {username: {claim: sub, prefix: "oidc:"}}}]}`)
	s.run("config bundle")
	s.install(".bundle", "a")
	s.sh("rm pki/config/authentication.yaml")
	s.run("config bundle")
	s.install(".bundle", "a")
	assert.Contains(t, s.read("a", "authentication.yaml"), "jwt: []", "a running node keeps the issuers of a missing file")
}

func TestGrowingFromOneNodeGivesThatNodeJoin(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("init --no-package 127.0.0.1")
	s.run("config install 127.0.0.1.tar")
	assert.NotContains(t, s.sh("cat leasehold-n1/serve.yaml"), "join")
	s.run("init --join [::1]:7002 127.0.0.1:7003")
	assert.NotContains(t, s.run("config install 127.0.0.1.bundle"), "RESTART")
	assert.Contains(t, s.sh("cat leasehold-n1/serve.yaml"), "join: '[::1]:7102,127.0.0.1:7103'\n")
}

func TestInvalidSourceGivesNoBundle(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	for _, c := range [][3]string{
		{"serve.yaml", "backupretain: 3", "did you mean backup-retain"},
		{"serve.yaml", "backup-retain: 0", "at least 1"},
		{"serve.yaml", "backup-dir: /again", "backup-dir"},
		{"serve.yaml", "audit-log-path: log", "absolute path"},
		{"serve.yaml", "token-auth-file: tokns.csv", "does not exist"},
		{"serve.yaml", "advertise-url: https://a", "must differ"},
		{"serve.yaml", "join: &a [*a]", "serve.yaml"},
		{"n1/serve.yaml", "revocation-file:", "delete the key"},
		{"rights/team.yaml", "{apiVersion: rbac.authorization.k8s.io/v1, kind: Rol}", "rights/team.yaml"},
		{"authentication.yaml", "jwt: 1", "authentication.yaml"},
		{"proxy.env", `PROXY_FLAGS="--metrics-listn :7494"`, "proxy.env: unknown flag: --metrics-listn"},
		{"proxy.env", `PROXY_FLAGS="--log-level debug" # verbose`, "put a comment on a line of its own"},
		{"proxy.env", "PROXY_FLAGS=--metrics-listen 7494", "--metrics-listen: invalid address"},
		{"proxy.env", "PROXY_FLAGS=--idle-checks false", "would exit at once"},
		{"proxy.env", "PROXY_FLAGS=--help", "help requested"},
		{"proxy.env", "PROXY_FLAGS=--context none", "none"},
		{"n2/proxy.env", `GOGC='50`, "is required"},
		{"peer.key", "x", "is reserved"},
		{"ca.crt", "x", "CA certificates"},
		{"../revoked.txt", "node n2", "node n2 uses it"},
	} {
		s.sh("cp -a pki saved")
		s.add("pki/config/"+c[0], c[1])
		s.refuses("config bundle", c[2])
		s.sh("rm -r pki; mv saved pki")
	}
	s.add("pki/config/rights/team.yaml", strings.Replace(binding("app"), "edit", "editor", 1))
	assert.Contains(t, program.Messages(t, "config", "bundle"), "editor")
	s.add("pki/config/rights/team.yaml", "kind: [")
	s.run("pki renew")
	s.refuses("config install --force --root a a-renewed.tar", "rights/team.yaml")
}

func TestEditOnAHostIsNeverDiscardedSilently(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.deliver("config bundle")
	for _, name := range []string{"serve.yaml", "rights/team.yaml", "rights/new.yaml", "revoked.txt", "ca.crt", "../leasehold-proxy/proxy.env"} {
		s.edit("a", name, "# mine")
		s.sh("tar -C a/etc -xf a.bundle")
		s.refuses("config install --root a a.bundle", "has local edits")
		assert.Contains(t, s.run("config install --force --root a a.bundle"), "saved the previous")
		assert.Contains(t, s.sh("tar -xOf a/etc/leasehold/replaced-*; rm a/etc/leasehold/replaced-*"), "# mine")
	}
	s.sh("rm a/etc/leasehold/rights/team.yaml")
	s.refuses("config install --root a a.bundle", "has local edits in rights/team.yaml")

	s.run("pki renew")
	s.sh("tar -C b/etc -xf b-renewed.tar")
	assert.Equal(t, s.sh("cat pki/n2/peer.crt"), s.read("b", "peer.crt"), "as in v0.4.0")
	s.run("pki renew")
	s.install("-renewed.tar", "b")
	s.run("pki node --id n2 --name extra --out b/etc/leasehold --force")
	s.refuses("config install --root b b-renewed.tar", "server.crt")
}

func TestNewNodeWithoutThePackageDisplacesNoNodeOfAnotherCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("init --no-package a")
	s.sh("mv a.tar other.tar; rm -r pki admin.kubeconfig")
	s.run("init --no-package a b")
	s.sh("mv a.tar own.tar")
	s.run("init --join a --replace n1")

	s.run("config install other.tar")
	s.refuses("config install --removed n1 a.tar", "leasehold-n1 on this host has a different peer CA")
	s.sh("rm -r leasehold-n1")
	s.run("config install own.tar")
	s.run("config install --removed n1 a.tar")
}

func TestWrongBundleIsRejected(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.add("a/var/lib/leasehold/raft.db", "data")
	s.sh("cp -a pki outdated; head -c 6144 a.tar >cut.tar")
	s.deliver("pki revoke --user admin")
	s.refuses("config install --root a a.tar", "older than the installed one")
	s.refuses("config install --root a b.bundle", `has the data of node "n1"`)
	s.refuses("config install --root a cut.tar", "bundle")
	s.refuses("config install --root a admin.kubeconfig", "truncated or corrupt")
	s.add("pki/config/serve.yaml", "data-dir: /srv/new")
	s.run("config bundle")
	s.refuses("config install --root a a.bundle", "which has no data")
	s.run("config bundle --dir outdated")
	s.refuses("config install --root a a.bundle", "lacks the revocation of")
	s.sh("rm a.tar admin.kubeconfig")
	s.run("init --dir other a")
	s.refuses("config install --root a a.tar", "another cluster")

	for _, name := range []string{"passwd", "leasehold/../passwd"} {
		b, err := bundle.New("n1", "leasehold", bundle.Files{name: nil}, time.Now())
		require.NoError(t, err)
		data, err := b.Encode(false)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile("odd.tar", data, 0o600))
		s.refuses("config install --force --root a odd.tar", "outside the node's configuration directories")
	}
}

func TestRecordedDirectoryAndBundlesStillWork(t *testing.T) {
	skip.Slow(t)
	s := recordedSite(t, "bundle-format-1")
	assert.Regexp(t, `(?s)n3 +revoked.*alice +revoked.*bob +valid.*sre`, s.run("pki list"))
	s.run("config bundle")
	s.install(".bundle", "abd")
	assert.Regexp(t, `(?s)user "alice".*node "n3"`, s.read("a", "revoked.txt"))
	assert.Contains(t, s.read("d", "serve.yaml"), "join: a:7543,b:7543")
	assert.NotContains(t, s.read("a", "serve.yaml"), "join", "a clone would inherit it")
}
