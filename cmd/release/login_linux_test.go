package main

import (
	"os"
	"testing"
)

// password is ann's on all hosts. Only sudo asks for it.
const password = "correct-horse-battery"

// needLogin skips the test without OpenSSH or sudo. A site has this machine's /usr, but not its PATH.
func needLogin(t *testing.T) {
	for program, debian := range map[string]string{
		"/usr/sbin/sshd": "openssh-server", "/usr/bin/ssh": "openssh-client", "/usr/bin/sudo": "sudo", "/usr/sbin/chpasswd": "passwd",
	} {
		if _, err := os.Stat(program); err != nil {
			t.Skipf("this test needs the package %s: %v", debian, err)
		}
	}
}

// prepareKeys creates ann's key and the key of all hosts, on the workstation.
const prepareKeys = `
	mkdir /home/ann/.ssh; cd /home/ann/.ssh
	ssh-keygen -q -t ed25519 -N '' -f id_ed25519; ssh-keygen -q -t ed25519 -N '' -f /root/host_key
	echo "host?,192.0.2.? $(cat /root/host_key.pub)" >known_hosts; chown -R ann: .
`

// copyKeys gives the root $1 the host key, and lets ann log in.
const copyKeys = `
	install -D -m 600 /root/host_key "$1/etc/ssh/host_key"
	install -D -m 644 /home/ann/.ssh/id_ed25519.pub "$1/home/ann/.ssh/authorized_keys"
`

// prepareLogin sets up sshd and sudo in a host's root. sudoers has Debian's defaults. The default key exchange would triple the time of
// a login.
const prepareLogin = `
	echo sshd:x:54322:54322::/run/sshd:/usr/sbin/nologin >>/etc/passwd
	pwconv; echo ann:` + password + ` | chpasswd -c SHA512
	mkdir -p /etc/ssh /etc/pam.d /etc/sudoers.d /etc/systemd/system/multi-user.target.wants
	printf '%s\n' 'HostKey /etc/ssh/host_key' 'AuthenticationMethods publickey' 'KexAlgorithms curve25519-sha256' 'PrintMotd no' \
		'Subsystem sftp internal-sftp' >/etc/ssh/sshd_config
	printf '%s\n' '[Service]' 'ExecStart=/usr/sbin/sshd -D -E /var/log/sshd' RuntimeDirectory=sshd KillMode=process >/etc/systemd/system/ssh.service
	ln -s ../ssh.service /etc/systemd/system/multi-user.target.wants
	printf '%s\n' 'auth required pam_unix.so nodelay' 'account required pam_unix.so' 'session required pam_permit.so' >/etc/pam.d/sudo
	printf '%s\n' 'Defaults env_reset, use_pty, secure_path="/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"' \
		'root ALL=(ALL:ALL) ALL' 'ann ALL=(ALL:ALL) ALL' '@includedir /etc/sudoers.d' >/etc/sudoers
` + noPassword

const noPassword = "echo 'ann ALL=(ALL:ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann\n"

// askForPassword sets whether sudo asks for ann's password, on the present disks of all hosts.
func (s *site) askForPassword(ask bool) {
	script := noPassword
	if ask {
		script = "rm -f /etc/sudoers.d/ann"
	}
	for host := range s.roots {
		s.onDisk(host, script)
	}
}

// logInput makes sudo record its input, on the present disks of all hosts. Without a terminal, it leaves that input non-blocking.
func (s *site) logInput() {
	for host := range s.roots {
		s.onDisk(host, "echo 'Defaults log_input' >/etc/sudoers.d/audit")
	}
}

// onDisk runs a script as root in a host's file system, without ssh or sudo. The host may be powered off.
func (s *site) onDisk(host, script string, args ...string) string {
	s.t.Helper()
	return sh(s.t, `root=$1 script=$2; shift 2; chroot "$root" sh -ec "$script" sh "$@"`, append([]string{s.roots[host], script}, args...)...)
}
