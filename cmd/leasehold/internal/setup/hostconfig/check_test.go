package hostconfig

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

func TestBundleWithWhichAServiceCannotStartIsRejected(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh("mkdir -p a/srv/directory; echo text >a/srv/file")
	for _, c := range [][3]string{
		{"serve.yaml", "audit-log-path: /srv/directory", "not a regular file"},
		{"serve.yaml", "audit-log-path: /srv/file/below/audit.log", "not a directory"},
		{"serve.yaml", "token-auth-file: /srv/missing", "no such file"},
		{"serve.yaml", "token-auth-file: /srv/file", "expected token"},
		{"serve.yaml", "authorization-kubeconfig: /srv/file", "--authorization-kubeconfig"},
		{"proxy.env", "PROXY_FLAGS=--ca-file /srv/missing", "--ca-file of leasehold-proxy"},
	} {
		s.add("pki/config/n1/"+c[0], c[1])
		s.run("config bundle")
		s.refuses("config install --root a a.bundle", c[2])
		s.sh("rm -r pki/config/n1")
	}
	s.add("pki/config/serve.yaml", "token-auth-file: /srv/mounted-by-the-unit")
	s.run("config bundle")
	s.run("config install --force --root a a.bundle")
	s.add("pki/config/serve.yaml", "audit-log-path: /srv/new/audit.log")
	s.run("config bundle")
	s.refuses("config install --dry-run --root a a.bundle", "the changes are valid")
	assert.NoDirExists(t, "a/srv/new")
}

func TestOutputInADirectoryThatIsDeletedIsRejected(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh("ln -s /tmp link")
	here, err := os.Getwd()
	require.NoError(t, err)
	for _, setting := range []string{
		"backup-dir: /var/tmp/backups", "backup-dir: /tmp", "backup-dir: /var/lib/../tmp/x", "data-dir: /dev/shm/data",
		"audit-log-path: /run/leasehold/audit.log", "audit-log-path: /var/run/audit.log", "backup-dir: " + here + "/link/new/backups",
	} {
		s.sh(`mkdir -p pki/config/n1; echo "$0" >pki/config/n1/serve.yaml`, setting)
		s.run("config bundle")
		s.refuses("config install --root a a.bundle", "systemd or a reboot deletes")
	}
	s.sh(`printf 'backup-dir: /tmpl/backups\naudit-log-path: /runs/audit.log\n' >pki/config/n1/serve.yaml`)
	s.deliver("config bundle")
}

func TestNewPortMustBeFree(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	s.add("pki/config/serve.yaml", "listen: 127.0.0.1:0\npeer-listen: 127.0.0.1:0")
	s.run("init --no-package 127.0.0.1")
	s.run("config install 127.0.0.1.tar")
	for setting, message := range map[string]string{"debug-listen: " + busy.Addr().String(): "already in use", "listen: 192.0.2.77:7443": "assign requested address"} {
		s.sh(`mkdir -p pki/config/n1; echo "$0" >pki/config/n1/serve.yaml`, setting)
		s.run("config bundle")
		s.refuses("config install 127.0.0.1.bundle", message)
	}
	s.sh(`echo "$0" >pki/config/n1/serve.yaml`, "listen: "+busy.Addr().String())
	s.run("config bundle")
	assert.Contains(t, s.run("config install --force 127.0.0.1.bundle"), "continuing because of --force")
	assert.Contains(t, s.run("config install 127.0.0.1.bundle"), "up to date", "the node itself may have the port")
	s.add("pki/config/n1/serve.yaml", "debug-listen: "+busy.Addr().String())
	s.run("config bundle")
	s.refuses("config install 127.0.0.1.bundle", "overlaps with")
}

func TestPreviewShowsWhoGainsAndLosesWhat(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	object := func(kind, name, rest string) string {
		return `{apiVersion: rbac.authorization.k8s.io/v1, kind: ` + kind + `, metadata: {name: "` + name + `", namespace: prod}, ` + rest + "}\n---\n"
	}
	role := func(name, verbs string) string {
		return object("Role", name, "rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: ["+verbs+"]}]")
	}
	bind := func(role string) string {
		return object("RoleBinding", role, "roleRef: {kind: Role, name: "+role+"}, subjects: [{kind: Group, name: jobs}]")
	}
	s.add("pki/config/rights/team.yaml", role("job", "get, update")+bind("job"))
	s.add("pki/config/tokens.csv", token+",sre")
	s.deliver("config bundle")
	for _, c := range [][4]string{
		{"rights/team.yaml", role("r", "get") + bind("r") + role("w", "update") + bind("w"), "with the same settings and permissions", "are valid"},
		{"rights/team.yaml", role("job", `"*"`) + bind("job"), `group "jobs" gains in namespace prod: * on leases.coordination.k8s.io`, "are valid"},
		{"rights/team.yaml", role("job", "get") + bind("job"), `group "jobs" loses in namespace prod: update on leases.coordination.k8s.io`, "remove permissions"},
		{"rights/lock.yaml", role("leasehold:lock:x", "get"), `group "system:leasehold:lock:prod:x" loses in namespace prod: `, "remove permissions"},
		{"rights/all.yaml", object("ClusterRole", "system:discovery", "rules: []"), `group "system:authenticated" loses in all namespaces: get on /api`, "remove permissions"},
		{"tokens.csv", token, `user "app" loses the group "sre" in the static token file`, "remove permissions"},
		{"tokens.csv", "x" + token + ",sre", `user "app" loses a static token`, "remove permissions"},
		{"serve.yaml", "tls-min-version: VersionTLS13", "tls-min-version: (not set) -> VersionTLS13 (needs a restart)", "remove permissions"},
		{"serve.yaml", "token-auth-file:", `user "app" loses a static token`, "remove permissions"},
		{"proxy.env", "PROXY_FLAGS=--log-level debug", "flags of leasehold-proxy: ", "are valid"},
	} {
		s.sh("cp -a pki saved")
		require.NoError(t, os.WriteFile("pki/config/"+c[0], []byte(c[1]+"\n"), 0o600))
		s.run("config bundle")
		out, err := program.Run(t, "config", "install", "--dry-run", "--root", "a", "a.bundle")
		assert.Contains(t, out, c[2])
		assert.NotContains(t, out, strings.Split(token, ",")[0])
		assert.Regexp(t, c[3]+"$", err, c[1])
		s.sh("rm -r pki; mv saved pki")
	}
}

func TestNodeWithoutThePackageSavesBackupsAndUsesNoVolatileDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("init --no-package 127.0.0.1")
	s.sh("tar -xf 127.0.0.1.tar")
	assert.Contains(t, s.sh("cat leasehold-n1/serve.yaml"), "backup-dir: leasehold-n1/backups\n")
	s.add("pki/config/serve.yaml", "backup-dir: /dev/shm/backups")
	s.run("config bundle")
	s.refuses("config install 127.0.0.1.bundle", "a reboot deletes /dev/shm/backups")
}
