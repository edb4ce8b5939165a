package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestProceduresOfAMistakenChange(t *testing.T) {
	onSite(t, func(s *site) {
		s.installCluster("install.md")
		s.run(grant("team", "worker", "edit") + bundled + "; leasehold kubeconfig --user worker")
		s.startLock("worker", workstation) // only its binding lets it hold the Lease
		for _, mistake := range []func(){
			s.typePasswords, s.deliverBadSettings, s.misspellSubject, s.revokeDespiteEdit, s.forceOutdatedCopy, s.removeWithoutKey,
			s.renewAutomatically, s.workWithGit, s.losePKI,
		} {
			mistake()
			s.awaitHealthy()
			s.requireHeld()
		}
	})
}

func (s *site) typePasswords() {
	s.askForPassword(true)
	defer s.askForPassword(false)
	s.run(grant("bob", "bob", "view") + "leasehold config bundle")
	before := s.files(threeHosts...)
	out, status := s.onTerminal(deliver).finish(sudoPrompt, "wrong-"+password)
	assert.Equal(s.t, 1, status)
	assert.NotContains(s.t, out, password)
	s.fails(deliver) // without a terminal, sudo cannot ask
	s.checkUnchanged(before, threeHosts...)

	terminal := s.onTerminal(deliver)
	terminal.await(sudoPrompt)
	terminal.press(ctrlC)
	_, status = terminal.finish()
	assert.Equal(s.t, 130, status)
	s.checkUnchanged(before, threeHosts...)

	terminal = s.onTerminal(deliver)
	terminal.await(sudoPrompt)
	terminal.press("wrong-" + password + "\n")
	out, status = terminal.finish(sudoPrompt, password)
	require.Zero(s.t, status)
	assert.Equal(s.t, 4, strings.Count(out, "[sudo]"), "one prompt for each host, and one after the typo")
	assert.NotContains(s.t, out, password)
	s.checkAllowed("bob", true, threeHosts...)

	out, status = s.onTerminal("rm pki/config/rights/bob.yaml; "+bundled).finish(sudoPrompt, password, question, "y")
	require.Zero(s.t, status)
	assert.Equal(s.t, 3, strings.Count(out, "[sudo]"), "one prompt for each host")
	assert.Regexp(s.t, question, out)
	assert.NotContains(s.t, out, password)
	s.checkAllowed("bob", false, threeHosts...)
}

// deliverBadSettings tries settings with which a node or a proxy would not start.
func (s *site) deliverBadSettings() {
	for _, host := range threeHosts {
		s.onDisk(host, `mkdir -m 755 /srv /home/shared; for dir in /srv /home/shared; do echo 3f9a1c0d7be24c55,eve,1 >$dir/tokens.csv; done`)
	}
	s.onDisk("host3", "chmod 600 /srv/tokens.csv")
	s.run("cp -a pki/config config.good")
	before := s.files(threeHosts...)
	for _, bad := range []struct{ file, line, named string }{
		{"serve.yaml", "audit-log-path: /var/log/leasehold-audit.log", "/var/log/leasehold-audit.log"},
		{"serve.yaml", "token-auth-file: /srv/tokens.csv", "/srv/tokens.csv"},
		{"serve.yaml", "token-auth-file: /home/shared/tokens.csv", "/home/shared/tokens.csv"}, // the unit has ProtectHome
		{"n3/serve.yaml", "debug-listen: 127.0.0.1:22", ":22"},
		{"serve.yaml", "debug-listen: 127.0.0.1:2222", ":2222"},
		{"proxy.env", `PROXY_FLAGS="--metrics-listn 0.0.0.0:7494"`, "metrics-listn"},
		{"proxy.env", `PROXY_FLAGS="--metrics-listen 0.0.0.0:2222"`, ":2222"},
	} {
		if bad.named == ":2222" { // unlike 22, a service's user could open this port
			s.run(`ssh host2 'test -e /run/sshd2.pid || sudo /usr/sbin/sshd -p 2222 -o PidFile=/run/sshd2.pid; until test -e /run/sshd2.pid; do sleep 0.1; done'`)
		}
		s.run(`mkdir -p "$(dirname pki/config/$1)"; echo "$2" >>pki/config/$1`, bad.file, bad.line)
		out, status := s.exit(bundled)
		assert.Equal(s.t, 1, status, bad.line)
		assert.Contains(s.t, out, bad.named)
		_, status = s.exit(bundled + " --dry-run")
		assert.Equal(s.t, 1, status, "dry run of %s", bad.line)
		s.checkUnchanged(before, threeHosts...)
		s.run("rm -r pki/config; cp -a config.good pki/config")
		if _, status = s.exit(bundled + " --dry-run"); !assert.Zero(s.t, status, "after undoing %s", bad.line) {
			s.run(deliver)
			before = s.files(threeHosts...)
		}
	}
	s.run(deliver)
	s.reboot("host2")
	s.reboot("host3")

	// The ports that the services have open themselves are no obstacle.
	s.run(`echo 'debug-listen: 127.0.0.1:2222' >>pki/config/serve.yaml; echo 'PROXY_FLAGS="--metrics-listen 0.0.0.0:7494"' >pki/config/proxy.env; ` + bundled)
	s.follow("settings.md", "Restart the nodes")
	s.run(bundled)
	s.await("kubectl --server http://host2:7494 get --raw /metrics", "leasehold_proxy_backend_up")
}

func (s *site) misspellSubject() {
	before := s.files(threeHosts...)
	dryRun := func(want int) {
		s.t.Helper()
		_, status := s.exit(bundled + " --dry-run")
		assert.Equal(s.t, want, status)
		assert.FileExists(s.t, "/home/ann/host1.bundle", "a dry run removes nothing")
		s.checkUnchanged(before, threeHosts...)
	}
	dryRun(0)
	s.run(grant("bob", "bob", "view"))
	dryRun(3)
	s.run("rm pki/config/rights/bob.yaml; " + grant("team", "wroker", "edit"))
	dryRun(4)
	for _, reply := range []string{"n", ""} {
		out, status := s.onTerminal(deliver).finish(question, reply)
		assert.NotZero(s.t, status)
		assert.Regexp(s.t, `(?s)worker.*`+question, out)
		assert.Regexp(s.t, `(?s)wroker.*`+question, out)
	}
	terminal := s.onTerminal(deliver)
	terminal.await(question)
	terminal.press(ctrlC)
	_, status := terminal.finish()
	assert.Equal(s.t, 130, status)
	s.run(grant("team", "worker", "edit"))
	dryRun(0)
	defer s.rejectKey("host3")()
	dryRun(1)
}

// revokeDespiteEdit revokes a certificate while host1 is silent and host2 has a local edit. A grant must wait.
func (s *site) revokeDespiteEdit() {
	laptop := s.lend("alice")
	s.run("echo 'log-level: warn' | ssh host2 sudo tee -a /etc/leasehold/serve.yaml")
	s.silence("host1")
	s.run(grant("bob", "bob", "view") + "leasehold pki revoke --user alice")
	out := s.fails(deliver)
	assert.Contains(s.t, out, "local edits")
	assert.Regexp(s.t, "NOT UPDATED:.* n1", out)
	s.checkRejected(laptop, "host2", "host3")
	s.checkAllowed("bob", false, "host2", "host3")
	assert.True(s.t, s.has("host2", "/etc/leasehold/serve.yaml", "log-level: warn"))

	s.powerOn("host1")
	s.follow("settings.md", "Adopt edits from the hosts")
	s.checkRejected(laptop, threeHosts...)
	s.checkAllowed("bob", true, threeHosts...)
	s.follow("settings.md", "Restart the nodes")
	s.holdOn("host1")
}

func (s *site) forceOutdatedCopy() {
	laptop := s.lend("frank")
	s.run("mkdir colleague; cp -a pki admin.kubeconfig colleague; leasehold pki revoke --user frank; " + deliver)
	before := s.files(threeHosts...)
	s.fails("cd colleague; " + grant("grace", "grace", "view") + bundled)
	s.checkUnchanged(before, threeHosts...)
	s.run("cd colleague; leasehold config bundle; scp host1.bundle host1:; ssh host1 'sudo leasehold config install --force host1.bundle; rm host1.bundle'")
	s.checkAllowed("grace", true, "host1")
	s.checkRejected(laptop, threeHosts...)

	s.run("leasehold config bundle; scp host1.bundle host1:; ssh host1 sudo leasehold config install --force host1.bundle; " + deliver)
	s.checkAllowed("grace", false, "host1")
	s.checkRejected(laptop, threeHosts...)
}

func (s *site) removeWithoutKey() {
	s.install("host4")
	s.follow("members.md", "Add a node")
	accept := s.rejectKey(threeHosts...)
	assert.Contains(s.t, s.fails("leasehold init --remove n4; "+deliver), "NOT UPDATED")
	assert.Contains(s.t, s.roles(), "n4 host4:7543 voter", "no host could revoke the node")
	accept()
	s.run(deliver)
	for _, host := range threeHosts {
		s.inFile("/etc/leasehold/revoked.txt", `node "n4"`)(host)
	}
	s.run(`ssh host4 'sudo systemctl stop leasehold && sudo rm -r /var/lib/leasehold && sudo systemctl start leasehold'`)
	s.await("ssh host4 sudo cat /var/log/units", "says: certificate is revoked")
	assert.NotContains(s.t, s.roles(), "host4")
	s.powerOff("host4")
}
