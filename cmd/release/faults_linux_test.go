package main

import (
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	deliver = "leasehold config deliver"
	bundled = "leasehold config bundle; " + deliver
	// matches begins the last line of a successful delivery.
	matches = "the cluster matches pki and serves; its members are "
)

// installCluster starts three nodes and the holders as an install.md says.
func (s *site) installCluster(page string) {
	s.follow(page, "Install a three-node cluster")
	s.run("rm -f host?.tar")
	s.startHolders()
}

// exit is try for a script that may fail. It returns the exit status.
func (s *site) exit(script string, args ...string) (string, int) {
	s.t.Helper()
	out, err := s.try(script, args...)
	s.log(script, out)
	if err == nil {
		return out, 0
	}
	var exit interface{ ExitCode() int }
	require.ErrorAs(s.t, err, &exit)
	require.Positive(s.t, exit.ExitCode(), "%s was killed", script)
	return out, exit.ExitCode()
}

// fails is try for a script that must exit with 1.
func (s *site) fails(script string, args ...string) string {
	s.t.Helper()
	out, status := s.exit(script, args...)
	require.Equal(s.t, 1, status, script)
	return out
}

// files lists, by host, the names, owners, modes and digests of all that a delivery may write.
func (s *site) files(hosts ...string) map[string]string {
	files := map[string]string{}
	for _, host := range hosts {
		files[host] = s.onDisk(host, `find /etc /var/log -path '/etc/*leasehold*' -printf '%p %u %g %m\n' -type f -exec sha256sum {} + \
			-o -path '/var/log/leasehold?*' ! -path '/var/log/leasehold/*' -print | sort`)
	}
	return files
}

// checkUnchanged compares the hosts with an earlier result of files.
func (s *site) checkUnchanged(before map[string]string, hosts ...string) {
	s.t.Helper()
	for host, files := range s.files(hosts...) {
		assert.Equal(s.t, before[host], files, "the files of %s have changed", host)
	}
}

// has reports whether a host's file matches a pattern.
func (s *site) has(host, file, pattern string) bool {
	text, _ := os.ReadFile(s.roots[host] + file) // a missing file is empty
	return regexp.MustCompile(pattern).Match(text)
}

// nodeOn returns the ID in a host's settings.
func (s *site) nodeOn(host string) string {
	return s.onDisk(host, `sed -n 's/^id: //p' /etc/leasehold/serve.yaml | tr -d '"'`)
}

// roles returns the ID and the address of each member, and whether it votes.
func (s *site) roles() string {
	return s.run(`leasehold cluster members --kubeconfig admin.kubeconfig | sed -E '1d; s/leader/voter/; s/ +/ /g' | cut -d ' ' -f 1-3`)
}

// grant returns the script that binds a user to a ClusterRole, in pki/config/rights/FILE.yaml.
func grant(file, user, role string) string {
	return `mkdir -p pki/config/rights; echo '` + binding(file, user, role) + "' >pki/config/rights/" + file + ".yaml\n"
}

func binding(name, user, role string) string {
	return `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: ` + name + `},
  roleRef: {kind: ClusterRole, name: "` + role + `"}, subjects: [{kind: User, name: ` + user + `}]}`
}

// checkAllowed checks whether the nodes let a user list the Leases.
func (s *site) checkAllowed(user string, allowed bool, hosts ...string) {
	s.t.Helper()
	for _, host := range hosts {
		out, _ := s.try("kubectl --kubeconfig admin.kubeconfig --server https://$1:7443 auth can-i list leases --as $2", host, user)
		assert.Regexp(s.t, map[bool]string{true: `(?m)^yes$`, false: `(?m)^no\b`}[allowed], out, "may %s list the Leases at %s?", user, host)
	}
}

// lend creates USER.lost, a kubeconfig that all nodes accept and that no command rewrites.
func (s *site) lend(user string) (kubeconfig string) {
	s.run("leasehold kubeconfig --user $1 --group system:masters; mv $1.kubeconfig $1.lost; kubectl --kubeconfig $1.lost get --raw /apis >/dev/null", user)
	// A revocation's time is rounded down to the second. A request in that second would look like the use of a newer certificate.
	time.Sleep(2 * time.Second)
	return user + ".lost"
}

// rejectKey makes sshd on the hosts reject ann's key, until the result is called.
func (s *site) rejectKey(hosts ...string) (accept func()) {
	rename := func(from, to string) {
		for _, host := range hosts {
			s.onDisk(host, "cd /home/ann/.ssh; mv $1 $2", from, to)
		}
	}
	rename("authorized_keys", "disabled")
	return func() { rename("disabled", "authorized_keys") }
}

// The steps of a delivery on a host, as patterns for sh's case.
const (
	duringCheck   = `*"config install"*--dry-run*) stall ;;`
	duringInstall = `*--dry-run*) ;; *"config install"*) stall ;;`
)

// interrupt runs the delivery on a terminal, and presses Ctrl-C when it has reached a step on a host. For that, the host's leasehold
// starts slowly: sudo finds a wrapper first. The step continues afterwards, unless the interrupt has stopped it.
func (s *site) interrupt(host, step string) {
	s.t.Helper()
	const wrapper = "/usr/local/bin/leasehold"
	s.onDisk(host, `printf '%s\n' '#!/bin/sh' 'stall() { exec 9>/tmp/stalled; flock 9; while test -e $0; do sleep 0.1; done; }' \
		"case \"\$*\" in $2 esac" 'exec /usr/bin/leasehold "$@"' >$1; chmod 755 $1`, wrapper, step)
	terminal, confirmed := s.onTerminal(deliver), false
	terminal.until("reach "+host, func() bool {
		if !confirmed && strings.Contains(terminal.text(), "[y/N]") {
			terminal.await(question)
			terminal.press("y\n")
			confirmed = true
		}
		_, err := os.Stat(s.roots[host] + "/tmp/stalled")
		return err == nil
	})
	terminal.press(ctrlC)
	_, status := terminal.finish()
	assert.Equal(s.t, 130, status)
	s.onDisk(host, "rm $1; flock /tmp/stalled rm /tmp/stalled", wrapper)
}

// reboot loses a host and boots it again. It gets a new holder.
func (s *site) reboot(host string) {
	s.powerOff(host)
	s.powerOn(host)
	s.awaitHealthy()
	s.holdOn(host)
	s.requireHeld()
}
