package setup

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSSHUserGoesOnlyIntoThePrintedSteps(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init root@a me@corp@b:8443 root@[fd00::3]:8443")
	steps := run(t, "config adopt")
	for _, want := range []string{" root@a:a.lease", " me@corp@b '", " 'root@[fd00::3]:'fd00__3_8443.lease", " root@fd00::3 '"} {
		assert.Contains(t, steps, want)
	}
	files, _ := unpack(t, "a.tar")
	assert.NotContains(t, files["leasehold/serve.yaml"]+string(fileData(t, adminFile)), "@")
	run(t, "init --join ops@fd00::4")
	run(t, "init --replace n1 a")
	assert.Regexp(t, `(?s)ssh -t .* me@corp@b .*ssh -t .* ops@fd00::4 .*ssh -t .* root@a `, run(t, "config adopt"))

	t.Chdir(t.TempDir())
	assert.Contains(t, run(t, "init --no-package me@a"), "ssh -n me@a 'kill -0 ")
	assert.Contains(t, run(t, "init --join b"), "ssh -n b 'kill -0 ")
}

func TestReplacementOnAnotherHostUpdatesLoadBalancersAndKubeconfig(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c --name lb")
	steps := run(t, "init --join fd00::4 --replace n3")
	assert.Regexp(t, `(?s)config deliver --remove n3 --add n4 a.bundle b.bundle fd00__4.tar\n.*--wait`, steps)
	files, _ := unpack(t, "fd00__4.tar")
	assert.Subset(t, settingsOf(t, files["leasehold/serve.yaml"]), map[string]any{"id": "n4", "join": "a:7543,b:7543"})
}

func TestCurrentContextLeavesAReplacedNode(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c")
	run(t, "kubeconfig --user u --server https://alias:7443,https://b:7443")
	run(t, "kubeconfig --user u --lock job --force")
	servers, _, _ := viewOf(t, "u")
	assert.Equal(t, "alias:7443", servers["cluster"])

	run(t, "init --join d --replace n1")
	assert.Contains(t, program.Messages(t, "kubeconfig", "--user", "admin", "--force"), "--context node-3")
	servers, _, _ = viewOf(t, "admin")
	assert.Equal(t, map[string]string{"cluster": "b:7443", "node-2": "b:7443", "node-3": "c:7443", "node-4": "d:7443"}, servers)
}

func TestOnlyNodeCannotJoinOrBeReplacedWithKubeadm(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "pki init --dir k/etcd")
	run(t, "init --kubeadm=k a")
	require.NoError(t, os.Remove("a.tar"))
	before := filesHere(t)
	for _, line := range []string{"init --replace n1 b", "pki bundle n1 --join"} {
		_, err := program.Run(t, strings.Fields(line)...)
		assert.ErrorContains(t, err, "the only node")
	}
	assert.Equal(t, before, filesHere(t))
}

func TestStepsRestoreABackupOnTheReplacementOfTheOnlyNode(t *testing.T) {
	commands := func(line string) string { return regexp.MustCompile("(?m)^#.*\n").ReplaceAllString(run(t, line), "") }
	t.Chdir(t.TempDir())
	run(t, "init a b --name lb")
	run(t, "init --remove n2") // its scripts are still there
	assert.Equal(t, `scp leases.backup ops@c:
scp c.tar ops@c:
ssh -t ops@c 'sudo leasehold config install c.tar && rm c.tar'
ssh -t ops@c 'sudo leasehold snapshot restore leases.backup --config /etc/leasehold/serve.yaml --former-members a:7543`+
		` && sudo systemctl enable --now leasehold leasehold-proxy'
leasehold status --kubeconfig admin.kubeconfig --wait 1m
`, commands("init --join ops@c --replace n1"))
	files, _ := unpack(t, "c.tar")
	assert.Subset(t, settingsOf(t, files["leasehold/serve.yaml"]), map[string]any{"id": "n3", "join": "c:7543"}, "it never bootstraps")
	for _, stale := range []string{"pki/deliver.sh", "pki/members.sh", "pki/cluster.yaml.previous"} {
		assert.NoFileExists(t, stale)
	}

	before := filesHere(t)
	_, err := program.Run(t, "init", "--join", "ops@c", "--replace", "n1")
	assert.ErrorContains(t, err, "if the new host is lost too, use --replace n3")
	assert.Equal(t, before, filesHere(t))
	assert.Contains(t, commands("init --replace n3 c"), "--former-members c:7543 ", "the host was reinstalled")
	servers, _, _ := viewOf(t, "admin")
	assert.Equal(t, map[string]string{"cluster": "lb:7493", "node-4": "c:7443"}, servers)

	t.Chdir(t.TempDir())
	run(t, "init --no-package 127.0.0.1")
	assert.Regexp(t, `^leasehold config install 127.0.0.1_7444.tar
leasehold snapshot restore leases.backup --config leasehold-n2/serve.yaml --former-members 127.0.0.1:7543
kill -0 .* leasehold serve `, commands("init --replace n1 127.0.0.1:7444"))
}
