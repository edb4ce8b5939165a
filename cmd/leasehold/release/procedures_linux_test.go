package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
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
}

func TestProceduresOfANewInstallation(t *testing.T) {
	onSite(t, func(s *site) {
		assert.Contains(t, s.follow("install.md", "Install a three-node cluster"), "all 3 nodes are ready")
		assert.Contains(t, s.follow("install.md", "Create a client"), "holding the lock")
		s.startHolders()
		s.checkIsolation()

		s.install("host4")
		s.follow("install.md", "Run a proxy on the client's machine", "client1", "host4")
		s.hold("on-host4", "host4")
		s.follow("install.md", "Update the proxy", "client1", "host4")
		s.requireHeld()
		s.reinstall("host4")
		s.run("ssh host4 test ! -e /usr/bin/leasehold")

		s.powerOff("host2")
		s.await("scp admin.kubeconfig host2:", "No route to host")
		s.requireHeld()
		s.powerOn("host2")
		s.awaitHealthy()
		s.requireHeld()
	})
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
}

func TestProceduresOfAFormerInstallation(t *testing.T) {
	onSite(t, func(s *site) {
		s.use(former)
		s.follow(former+"/install.md", "Install a three-node cluster")
		s.makeLocalEdits()
		s.startHolders()

		s.use(current)
		s.follow("upgrades.md", "Upgrade a cluster")
		for _, host := range threeHosts {
			s.run("ssh " + host + ` 'for unit in leasehold leasehold-proxy; do
				sudo cmp /in/current/leasehold /proc/$(sudo systemctl show --value -p MainPID $unit)/exe || exit; done'`)
		}
		s.awaitHealthy()
		s.checkLocalEdits(threeHosts...)
		s.requireHeld()
	})
}

// makeLocalEdits changes the hosts' files as the guides of v0.4.0 say.
func (s *site) makeLocalEdits() {
	s.follow(former+"/access.md", "Grant permissions with RBAC", "kubectl", "# kubectl") // checkLocalEdits waits for the results
	s.follow(former+"/backups.md", "Scheduled backups")
	tokens := s.blocks(former+"/access.md", "Use static tokens")
	for _, host := range threeHosts {
		s.run(`printf %s "$2" >tokens.csv; scp tokens.csv $1:; ssh -t $1 "set -e; $3"`, host, tokens[0].text, strict(tokens[1].text))
		s.run(`ssh -t $1 'sudo sed -i "s/--listen/--metrics-listen 0.0.0.0:7494 &/" /etc/leasehold-proxy/proxy.env && sudo systemctl restart leasehold-proxy'`, host)
	}
	s.checkLocalEdits(threeHosts...)
}

// checkLocalEdits checks that the token, its Role, the backups and the proxy's flag are in effect.
func (s *site) checkLocalEdits(hosts ...string) {
	for _, host := range hosts {
		s.await("kubectl --server https://"+host+":7443 --certificate-authority pki/ca.crt --token 3f9a1c0d7be24c55 auth can-i update leases/scheduler -n prod", "(?m)^yes$")
		s.await("ssh "+host+" sudo ls /srv/backups", `\.backup`)
		s.run("ssh " + host + " sudo grep 'backup-dir:.*/srv/backups' /etc/leasehold/serve.yaml")
		s.await("kubectl --server http://"+host+":7494 get --raw /metrics", "leasehold_proxy_backend_up")
	}
}
