package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// In these setups, the previous release has written pki/ and left work pending. Then the workstation is upgraded.

func TestProceduresOfFormerHosts(t *testing.T) {
	onSite(t, func(s *site) {
		laptop := s.leaveWorkPending()
		s.finishPendingWork(laptop)
		s.operateOnFormerPKI()
		s.checkRunning(previous, "host1", "host2")
	})
}

func TestProceduresOfUpgradedHosts(t *testing.T) {
	onSite(t, func(s *site) {
		laptop := s.leaveWorkPending()
		// The previous release has already put the new nodes into admin.kubeconfig, and status would wait for them.
		s.follow("upgrades.md", "Upgrade a cluster", "admin.kubeconfig", "admin.before")
		s.checkRunning(current, threeHosts...)
		s.finishPendingWork(laptop)
		s.operateOnFormerPKI()
	})
}

func TestProceduresOfAnUndeliveredCluster(t *testing.T) {
	onSite(t, func(s *site) {
		for _, version := range []string{previous, current} {
			s.use(version)
			s.install(threeHosts...)
			s.use(previous)
			s.follow(previous+"/install.md", "Generate certificates and configuration")
			s.run("leasehold kubeconfig --user scheduler --lock scheduler")
			require.FileExists(t, "/home/ann/pki/install.sh")

			s.use(current)
			assert.Contains(t, s.follow("install.md", "Start the nodes"), matches+"n1, n2, n3")
			s.checkRunning(version, threeHosts...)
			s.checkNothingPending()
			s.run("leasehold lock scheduler --kubeconfig scheduler.kubeconfig -- true")

			// Hosts that have lost their disks must not form an empty cluster.
			for _, host := range threeHosts {
				s.reinstall(host)
			}
			s.install(threeHosts...)
			s.fails(deliver)
			for _, host := range threeHosts {
				s.run("ssh $1 '! sudo systemctl is-active leasehold'", host)
				s.reinstall(host)
			}
			s.run("rm -r pki ./*.kubeconfig")
		}
	})
}

// leaveWorkPending installs the previous release, and prepares a revocation, two replacements, a renewal and an adoption with it. Then it
// upgrades the workstation. It returns the revoked kubeconfig.
func (s *site) leaveWorkPending() (laptop string) {
	s.use(previous)
	s.installCluster(previous + "/install.md")
	laptop = s.lend("mallory")
	s.run("cp admin.kubeconfig admin.before")
	s.run(`echo "$1" | ssh host1 sudo tee /etc/leasehold/rights/carol.yaml`, binding("carol", "carol", "view"))
	s.age("/home/ann/pki/n1/server.crt")

	s.run("leasehold pki revoke --user mallory")
	s.run("leasehold init --join host4 --replace n3")
	s.run("leasehold init --join host2 --replace n2")
	s.run("leasehold pki renew --if-due")
	s.run("leasehold config adopt")
	s.run("tail -n +1 pki/deliver.sh pki/members.sh pki/members-*.sh pki/renew.sh") // all exist
	s.use(current)
	return laptop
}

// finishPendingWork loses host3 first. So one of the replaced nodes is dead, and the other is running.
func (s *site) finishPendingWork(laptop string) {
	s.install("host4")
	s.powerOff("host3")
	s.await("leasehold cluster members --kubeconfig admin.kubeconfig", "voter +no")

	// The request for the adoption was only in a script. The delivery names it, and installs the revocation meanwhile.
	members := s.roles()
	assert.Contains(s.t, s.fails(deliver), "leasehold config adopt")
	assert.Equal(s.t, members, s.roles())
	s.checkRejected(laptop, "host1", "host2")
	s.checkAllowed("carol", true, "host1")

	assert.Contains(s.t, s.follow("settings.md", "Adopt edits from the hosts"), matches)
	assert.ElementsMatch(s.t, []string{"n1 host1:7543 voter", "n4 host4:7543 voter", "n5 host2:7543 voter"}, strings.Split(s.roles(), "\n"))
	hosts := []string{"host1", "host2", "host4"}
	s.checkRejected(laptop, hosts...)
	s.checkAllowed("carol", true, hosts...)
	for _, host := range hosts {
		s.checkServingCertificate(host)
		s.inFile("/etc/leasehold/revoked.txt", `node "n2"`)(host)
		s.inFile("/etc/leasehold/revoked.txt", `node "n3"`)(host)
	}
	s.follow(previous+"/certificates.md", "Renew automatically")
	s.checkNothingPending()
	s.awaitHealthy()
	s.requireHeld()
}

// checkNothingPending checks that no script or bundle is left, and that a delivery would change nothing.
func (s *site) checkNothingPending() {
	s.t.Helper()
	assert.Empty(s.t, s.run(`find pki -name '*.sh' -o -name '*.previous'; find . -maxdepth 1 -name 'host?.*'`))
	s.run(deliver + " --dry-run")
}

// operateOnFormerPKI begins with nodes on host1, host2 and host4. host1 and host2 keep their versions.
func (s *site) operateOnFormerPKI() {
	for _, procedure := range []func(){s.moveToHost3, s.revokeLaptop, s.runFormerRenewal, s.renewAutomatically, s.workWithGit} {
		procedure()
		s.awaitHealthy()
		s.requireHeld()
	}

	s.reinstall("host4")
	s.install("host4")
	s.powerOff("host3")
	s.await("leasehold cluster members --kubeconfig admin.kubeconfig", "voter +no")
	s.follow("members.md", "Replace a dead node")
	assert.Contains(s.t, s.roles(), "n7 host4:7543 voter")
	assert.NotContains(s.t, s.roles(), "host3")
	s.awaitHealthy()
	s.requireHeld()
}

func (s *site) moveToHost3() {
	s.reinstall("host3")
	s.install("host3")
	s.follow("members.md", "Add a node", "host4", "host3")
	s.follow("members.md", "Remove a node")
	assert.Contains(s.t, s.roles(), "n6 host3:7543 voter")
	assert.NotContains(s.t, s.roles(), "host4")
}

func (s *site) revokeLaptop() {
	laptop := s.lend("alice")
	s.follow("certificates.md", "Revoke a certificate")
	s.checkRejected(laptop, threeHosts...)
}

// runFormerRenewal upgrades the workstation between the two lines of the daily job.
func (s *site) runFormerRenewal() {
	s.age("/home/ann/pki/n1/server.crt")
	s.use(previous)
	s.run("leasehold pki renew --if-due")
	s.use(current)
	s.run("sh pki/renew.sh")
	for _, host := range threeHosts {
		s.checkServingCertificate(host)
	}
	s.checkNothingPending()
}
