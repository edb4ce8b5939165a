package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The hosts of v0.5.0 cannot check a bundle, and those of v0.6.0 report no digest.
func TestProceduresOfMixedVersions(t *testing.T) {
	onSite(t, func(s *site) {
		s.use(unchecked)
		s.installCluster(unchecked + "/install.md")
		const notChecked = "\n  warning: not checked"
		var revoked []string
		// change prepares a grant and a revocation, and returns the check of their effects.
		change := func() (check func()) {
			reader, thief := fmt.Sprint("reader", len(revoked)), fmt.Sprint("thief", len(revoked))
			revoked = append(revoked, s.lend(thief))
			s.run(grant(reader, reader, "view") + "leasehold pki revoke --user " + thief)
			return func() {
				s.checkAllowed(reader, true, threeHosts...)
				for _, kubeconfig := range revoked {
					s.checkRejected(kubeconfig, threeHosts...)
				}
				assert.NoFileExists(t, "/home/ann/pki/deliver.sh")
				s.awaitHealthy()
				s.requireHeld()
			}
		}
		deliverChange := func() string {
			defer change()()
			return s.run(deliver)
		}

		check := change()
		s.use(current)
		s.run(scripted)
		s.logInput()
		check()

		before := s.files(threeHosts...)
		check = change()
		s.exit(deliver + " --dry-run")
		s.checkUnchanged(before, threeHosts...)
		s.askForPassword(true)
		out, status := s.onTerminal(deliver).finish(sudoPrompt, password, question, "y")
		s.askForPassword(false)
		assert.Zero(t, status)
		assert.Contains(t, out, "On n1, n2, n3:"+notChecked)
		assert.Equal(t, 3, strings.Count(out, "[sudo]"), "one prompt for each host")
		check()

		s.install("host2") // its node still runs v0.5.0
		deliverChange()
		s.run("ssh host2 sudo systemctl restart leasehold leasehold-proxy")
		s.awaitHealthy()
		assert.Contains(t, deliverChange(), "On n1, n3:"+notChecked)

		// One host that can check protects the others.
		before = s.files(threeHosts...)
		s.fails("cp pki/config/serve.yaml good; echo 'audit-log-path: /var/log/leasehold-audit.log' >>pki/config/serve.yaml; " + bundled)
		s.checkUnchanged(before, threeHosts...)
		check = change()
		assert.Contains(t, s.fails(deliver), "only the revocations are installed on n2")
		s.checkRejected(revoked[len(revoked)-1], "host2")
		s.checkUnchanged(before, "host1", "host3") // v0.5.0 cannot install a revocation without the bad setting
		s.run("cp good pki/config/serve.yaml; " + deliver)
		check()

		s.use(previous)
		s.install("host3")
		s.run("ssh host3 sudo systemctl restart leasehold leasehold-proxy")
		s.awaitHealthy()
		check = change()
		s.use(current)
		assert.Contains(t, s.run(deliver), "On n1:"+notChecked)
		check()

		s.follow("upgrades.md", "Upgrade a cluster")
		assert.NotContains(t, deliverChange(), notChecked)
		for host := range s.roots { // the earlier versions miss their answers with it
			s.onDisk(host, "rm /etc/sudoers.d/audit")
		}
		for _, version := range []string{unchecked, previous} {
			s.use(version)
			check = change()
			s.run(scripted)
			check()
		}
		s.use(current)
		deliverChange()
	})
}
