package main

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

var threeHosts = []string{"host1", "host2", "host3"}

func (s *site) awaitHealthy() {
	s.t.Helper()
	s.await("leasehold status --kubeconfig admin.kubeconfig", "^healthy:")
}

func (s *site) startHolders() {
	s.hold("direct", workstation)
	for _, host := range threeHosts {
		s.hold("on-"+host, host)
	}
	s.run("leasehold kubeconfig --user checker --lock " + devtest.HolderLease)
	devtest.StartHolder(s.t, devtest.HolderConfig{Kubeconfig: "/home/ann/checker.kubeconfig", Status: func(context.Context) string {
		out, _ := s.try("leasehold status --kubeconfig admin.kubeconfig")
		return out
	}})
}

func TestProceduresOfANewInstallation(t *testing.T) {
	onSite(t, func(s *site) {
		s.logInput()
		assert.Contains(t, s.follow("install.md", "Install a three-node cluster"), "all 3 nodes are ready")
		assert.Contains(t, s.follow("install.md", "Create a client"), "holding the lock")
		s.startHolders()
		s.checkIsolation()

		s.install("host4")
		s.follow("install.md", "Run a proxy on the client's machine", "client1", "host4")
		s.hold("on-host4", "host4")
		s.run("leasehold kubeconfig --user app --force")
		s.follow("install.md", "Update the clients", "client1", "host4")
		s.run("ssh host4 cat app.kubeconfig | cmp - app.kubeconfig; ssh host4 test -e scheduler.kubeconfig")
		s.requireHeld()
		s.reinstall("host4")
		s.run("ssh host4 test ! -e /usr/bin/leasehold")

		s.powerOff("host4")
		s.await("scp admin.kubeconfig host4:", "No route to host")
		s.powerOn("host4")
		s.silence("host2")
		out, _ := s.try("ssh -o ConnectTimeout=5 host2 true") // ARP would fail after 3 s
		assert.Contains(t, out, "Connection timed out")
		s.requireHeld()
		s.run("leasehold pki revoke --user on-host2")
		out, err := s.try(deliver)
		assert.Error(t, err)
		assert.Contains(t, out, "NOT UPDATED: n2.")
		s.powerOn("host2")
		s.await("leasehold status --kubeconfig admin.kubeconfig", "n2 has different files for --revocation-file")
		s.run(deliver)
		s.awaitHealthy()

		assert.Contains(t, s.run("cp pki/config/serve.yaml saved; echo 'log-level: debug' >>pki/config/serve.yaml; "+deliver), "n3: RESTART NEEDED")
		assert.NotContains(t, s.run("mv saved pki/config/serve.yaml; "+deliver), "RESTART NEEDED")
		assert.Contains(t, s.follow("settings.md", "Deliver a change"), "n3: RESTART NEEDED for audit-log-path: restart the nodes one at a time")
		s.follow("access.md", "Grant permissions with RBAC")
		s.follow("access.md", "Use static tokens")
		s.follow("settings.md", "Restart the nodes")
		s.requireHeld()
		s.operate()
		s.checkToken("host1", "host2", "host4")
		s.await("ssh host4 sudo ls /var/lib/leasehold-backups", `\.backup`)
		s.await(`for host in host1 host2; do ssh $host sudo grep -F /members/n4 /var/log/leasehold/audit.log || :; done`, `"verb":"join"`)
		s.reuseHosts()
	})
}

// operate loses a laptop, renews and rotates the certificates, and replaces host3 with host4.
func (s *site) operate() {
	s.run("leasehold kubeconfig --user alice --group system:masters; mv alice.kubeconfig laptop; kubectl --kubeconfig laptop get leases")
	s.run("(kubectl --kubeconfig laptop get leases --watch || :; echo ended) >watch.log 2>&1 &")
	s.await("cat watch.log", "direct")
	s.follow("certificates.md", "Revoke a certificate")
	s.checkRejected("laptop", threeHosts...)
	s.await("cat watch.log", "ended")
	s.follow("certificates.md", "Renew certificates")
	s.requireHeld()

	s.run("cp admin.kubeconfig old-ca")
	for _, phase := range []string{"1. Trust the new CAs", "2. Switch to new certificates", "3. Remove the old CAs"} {
		assert.NotContains(s.t, s.follow("certificates.md", phase), "RESTART")
		s.copyKubeconfigs()
		s.useKubeconfigs()
		s.requireHeld()
	}
	s.checkRejected("old-ca", threeHosts...)

	s.run("cp admin.kubeconfig laptop; leasehold pki revoke --user admin; " + deliver)
	s.powerOff("host3")
	s.install("host4")
	s.await("leasehold cluster members --kubeconfig admin.kubeconfig", "voter +no")
	assert.NotContains(s.t, s.follow("members.md", "Replace a dead node"), "RESTART")
	s.checkRejected("laptop", "host1", "host2", "host4")
	s.await("ssh host1 sudo cat /var/log/units", "reloaded the kubeconfig.*host4:7443")
	s.hold("new", "host4")
	s.powerOn("host3")
	s.run(`ssh host3 'sudo systemctl stop leasehold && sudo rm -r /var/lib/leasehold && sudo systemctl start leasehold'`)
	s.awaitHealthy()
	s.requireHeld()
}

// copyKubeconfigs gives the holders on the hosts their current kubeconfigs.
func (s *site) copyKubeconfigs() {
	for name, host := range s.holders {
		if host != workstation {
			s.run("scp $1 $2:next; ssh $2 mv next $1", name+".kubeconfig", host)
		}
	}
}

// useKubeconfigs sends a request with each file, which shows the nodes that an idle user has the new one. Some are revoked.
func (s *site) useKubeconfigs() {
	s.run(`for file in *.kubeconfig; do kubectl --kubeconfig "$file" --context node-1 get --raw /apis >/dev/null 2>&1 || :; done`)
}

// reuseHosts replaces a node on its own host, and adds and removes one on a retired host.
func (s *site) reuseHosts() {
	s.run("leasehold init --join host4 --replace n4; " + deliver)
	s.awaitHealthy()
	s.reinstall("host3")
	s.install("host3")
	s.follow("members.md", "Add a node", "host4", "host3")
	s.follow("members.md", "Remove a node", "host4", "host3", "n4", "n6")
	s.run(`ssh host3 'sudo rm -r /var/lib/leasehold && sudo systemctl start leasehold'`)
	s.await("ssh host3 sudo cat /var/log/units", "says: certificate is revoked")
	assert.NotContains(s.t, s.run("leasehold cluster members --kubeconfig admin.kubeconfig"), "host3")
	s.requireHeld()
}

func (s *site) checkRejected(kubeconfig string, hosts ...string) {
	for _, host := range hosts {
		out, _ := s.try("kubectl --kubeconfig $1 --server https://$2:7443 --certificate-authority pki/ca.crt get --raw /apis", kubeconfig, host)
		assert.Contains(s.t, out, "You must be logged in", "%s at %s", kubeconfig, host)
	}
}

// checkToken checks that the example token and its Role are in effect.
func (s *site) checkToken(hosts ...string) {
	for _, host := range hosts {
		s.await("kubectl --server https://"+host+":7443 --certificate-authority pki/ca.crt --token 3f9a1c0d7be24c55 auth can-i update leases/scheduler -n prod", "(?m)^yes$")
	}
}

// checkIsolation checks what the other steps rely on. In a container, systemd silently omits a sandbox that it cannot set up.
func (s *site) checkIsolation() {
	assert.Equal(s.t, "ann\nann\nroot\nhost1", s.run("id -un; ssh -n ann@host1 'id -un; sudo id -un'; scp host1:/etc/hostname .; cat hostname"))
	s.await("ssh host1 ls /etc/leasehold", "Permission denied")
	for _, unit := range []string{"leasehold", "leasehold-proxy"} {
		s.await("ssh host1 'sudo nsenter -t $(sudo systemctl show --value -p MainPID "+unit+") --mount --root touch /etc/probe'", "Read-only file system")
	}
	_, err := s.try("false && true\ntrue")
	assert.Error(s.t, err)

	s.askForPassword(true)
	defer s.askForPassword(false)
	out, status := s.onTerminal("ssh -t host1 'sudo true; sudo true'; ssh -t host1 sudo false").finish(sudoPrompt, password)
	assert.Equal(s.t, 1, status)
	assert.Equal(s.t, 2, strings.Count(out, "[sudo]"), "sudo asks once on each terminal")
	terminal := s.onTerminal("echo started; sleep infinity")
	terminal.await("started")
	terminal.press(ctrlC)
	_, status = terminal.finish()
	assert.Equal(s.t, 130, status)
}
