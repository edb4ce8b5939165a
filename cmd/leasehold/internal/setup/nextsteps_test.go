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
	steps := run(t, "init --no-package root@a me@corp@b:8443 root@[fd00::3]:8443")
	for _, want := range []string{" a.tar root@a:\n", "ssh -n me@corp@b '", ".tar 'root@[fd00::3]:'\n", "ssh -n root@fd00::3 '"} {
		assert.Contains(t, steps, want)
	}
	files, _ := unpack(t, "a.tar")
	assert.NotContains(t, files["leasehold-n1/serve.yaml"]+string(fileData(t, adminFile)), "@")
	run(t, "init --replace n1 a")
	require.NoError(t, os.Remove("a.tar"))
	assert.Contains(t, run(t, "pki bundle n4"), "ssh -n root@a '", "the replacement keeps the user")
}

func TestReplacementOnAnotherHostUpdatesLoadBalancersAndKubeconfig(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a b c --name lb")
	assert.Contains(t, messages(t, "init --join fd00::4 --replace n3"), "update the nodes behind the load balancer lb")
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
	run(t, "init --remove n2")
	assert.Equal(t, `scp leases.backup ops@c:
scp c.tar ops@c:
ssh -t ops@c 'sudo leasehold config install c.tar && rm c.tar'
ssh -t ops@c 'sudo leasehold snapshot restore leases.backup --config /etc/leasehold/serve.yaml --former-members a:7543`+
		` && sudo systemctl enable --now leasehold leasehold-proxy'
leasehold status --kubeconfig admin.kubeconfig --wait 1m --wait-for n3
`, commands("init --join ops@c --replace n1"))
	files, _ := unpack(t, "c.tar")
	assert.Subset(t, settingsOf(t, files["leasehold/serve.yaml"]), map[string]any{"id": "n3", "join": "c:7543"}, "it never bootstraps")

	before := filesHere(t)
	_, err := program.Run(t, "init", "--join", "ops@c", "--replace", "n1")
	assert.ErrorContains(t, err, "which now lists n3 (c:7443)")
	assert.Equal(t, before, filesHere(t))
	assert.Contains(t, commands("init --replace n3 c"), "--former-members c:7543 ", "the host was reinstalled")
	servers, _, _ := viewOf(t, "admin")
	assert.Equal(t, map[string]string{"cluster": "lb:7493", "node-1": "a:7443", "node-2": "b:7443", "node-3": "c:7443"}, servers,
		"no node can tell which are members")

	t.Chdir(t.TempDir())
	run(t, "init --no-package 127.0.0.1")
	assert.Regexp(t, `^leasehold config install 127.0.0.1_7444.tar
leasehold snapshot restore leases.backup --config leasehold-n2/serve.yaml --former-members 127.0.0.1:7543
.* leasehold serve `, commands("init --replace n1 127.0.0.1:7444"))
}
