package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The cluster goes from the previous release to the current one and back. At each stage, a workstation with either version delivers
// changes and renews the certificates.
func TestProceduresOfARollingUpgrade(t *testing.T) {
	onSite(t, func(s *site) {
		s.logInput()
		s.use(previous)
		s.installCluster(previous + "/install.md")
		s.checkRunning(previous, threeHosts...)
		u := &upgrade{site: s}
		u.change(previous, current, "sh pki/deliver.sh") // a pending script survives the upgrade of the workstation

		s.follow("upgrades.md", "Upgrade a cluster", "host1 host2 host3", "host2")
		s.checkRunning(current, "host2")
		s.checkRunning(previous, "host1", "host3")
		u.operateWith(current)
		u.operateWith(previous)

		s.use(current)
		s.follow("upgrades.md", "Upgrade a cluster", "host1 host2 host3", "host1 host3", "before-upgrade", "mixed")
		s.checkRunning(current, threeHosts...)
		u.change(current, previous, deliver)
		u.operateWith(current)

		u.downgrade()
		s.checkRunning(previous, threeHosts...)
		u.operateWith(previous)
	})
}

// upgrade is a site whose hosts and workstation may have different versions.
type upgrade struct {
	*site
	revoked []string // kubeconfigs that every node must reject from now on
}

// operateWith delivers a change and a renewal with one version on the workstation.
func (u *upgrade) operateWith(version string) {
	u.change(version, version, deliver)
	before := u.files(threeHosts...)
	u.run("leasehold pki renew; " + deliver)
	for host, files := range u.files(threeHosts...) {
		assert.NotEqual(u.t, before[host], files, "the certificates of %s were not renewed", host)
		u.checkServingCertificate(host)
	}
	u.requireHeld()
}

// change prepares a grant and a revocation with one version, delivers them with another, and checks their effects. The workstation keeps
// the version that has delivered.
func (u *upgrade) change(prepares, delivers, command string) {
	reader := fmt.Sprint("reader", len(u.revoked))
	thief := fmt.Sprint("thief", len(u.revoked))
	u.use(prepares)
	u.revoked = append(u.revoked, u.lend(thief))
	u.run(grant(reader, reader, "view") + "leasehold pki revoke --user " + thief)
	u.use(delivers)
	u.run(command)

	u.checkAllowed(reader, true, threeHosts...)
	for _, kubeconfig := range u.revoked {
		u.checkRejected(kubeconfig, threeHosts...)
	}
	assert.NoFileExists(u.t, "/home/ann/pki/deliver.sh")
	u.awaitHealthy()
	u.requireHeld()
}

// downgrade follows the steps of the upgrade with the previous package. As the guide says, the load balancers restart before the nodes.
func (u *upgrade) downgrade() {
	u.use(previous)
	var steps []string
	for _, block := range u.blocks("upgrades.md", "Upgrade a cluster") {
		if block.Info == "sh" {
			steps = append(steps, block.Text)
		}
	}
	require.Len(u.t, steps, 5)
	edits := strings.NewReplacer(
		"before-upgrade", "before-downgrade",
		"apt install", "apt install --yes --allow-downgrades", // apt would ask
	)
	for _, number := range []int{1, 2, 3, 5, 4} {
		u.run(edits.Replace(steps[number-1]))
	}
}

// checkRunning checks that the node and the proxy of each host run the binary of a version.
func (s *site) checkRunning(version string, hosts ...string) {
	for _, host := range hosts {
		s.run("ssh " + host + ` 'for unit in leasehold leasehold-proxy; do
			sudo cmp /in/` + version + `/leasehold /proc/$(sudo systemctl show --value -p MainPID $unit)/exe || exit; done'`)
	}
}
