package lock

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// accounts gives the ordinary user a shell, sudo and the password "secret", in files that only the sandbox sees.
const accounts = `
mount -t tmpfs -o mode=755 none /run
private() { cat >/run/$1; chmod $2 /run/$1; [ ! -e /etc/$1 ] || mount --bind /run/$1 /etc/$1; }
hash='$5$test$WWrwa4obi8ax3SJ0b/3aylCurOaJAsIBh2K09KObHWA'
printf '%s\n' root:x:0:0::/run:/bin/sh sshd:x:999:999::/run:/bin/false "job:$hash:65534:65534::$PWD:/bin/sh" | private passwd 644
echo "127.0.0.1 localhost $(uname -n)" | private hosts 644
printf '%s\n' 'Defaults !fqdn, !lecture, !syslog, !use_pty' 'Defaults!/usr/bin/env use_pty' \
	'job ALL=(ALL) NOPASSWD: ALL, PASSWD: /usr/bin/id' | private sudoers 440
`

// sshServer makes "ssh -F config HOST" log in on loopback, and share connections as Ansible does by default.
const sshServer = `
mkdir /run/sshd
ssh-keygen -q -t ed25519 -N '' -f /run/key
install -o job -m 600 /run/key key
/usr/sbin/sshd -f /dev/null -h /run/key -o ListenAddress=127.0.0.1:$PORT -o AuthorizedKeysFile=/run/key.pub -o StrictModes=no
printf '%s\n' 'HostName 127.0.0.1' "Port $PORT" 'IdentityFile key' 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel ERROR' \
	'ControlMaster auto' 'ControlPersist 600' 'ControlPath ~/mux' >config
await /run/sshd.pid
`

// sandbox returns a command that runs bash with args, as an ordinary user and in PID and mount namespaces of its own. The shell is named
// caller, and its exit status goes to the file status. What it leaves behind runs until the command is killed.
func (s *scene) sandbox(needs string, args ...string) *exec.Cmd {
	programs := strings.Fields(needs)
	for _, program := range append(programs, "flock", "unshare", "setpriv") {
		if _, err := exec.LookPath(strings.Replace(program, "sshd", "/usr/sbin/sshd", 1)); err != nil {
			s.t.Skipf("%s is not installed; run make clients", program)
		}
	}
	unshare, setup, user := "unshare --pid --fork --kill-child --mount-proc ", accounts, "setpriv --reuid job --regid 65534 --clear-groups"
	if os.Getuid() != 0 {
		if slices.Contains(programs, "sudo") || slices.Contains(programs, "sshd") {
			s.t.Skip("only root can set up sudo and sshd")
		}
		unshare, setup, user = unshare+"--user --map-current-user ", "", ""
	}
	if exec.Command("sh", "-c", unshare+"env --default-signal true").Run() != nil {
		s.t.Skip("this user cannot make a PID namespace")
	}
	if slices.Contains(programs, "sshd") {
		setup += fmt.Sprint("PORT=", devtest.Ports(s.t), sshServer)
	}
	s.write("await", "#!/bin/sh\nuntil [ -e $1 ]; do sleep 0.1; done")
	s.write("init", `set -e; PATH=$PWD:$PATH; ln -s "$(command -v bash)" caller`+"\n"+setup+`
		set +e; [ -t 0 ] && terminal=--ctty
		env --default-signal TERM=xterm TMPDIR=$PWD setsid $terminal `+user+` ./caller --norc "$@"
		echo $? >status; exec sleep 600`)
	command := s.shell("exec "+unshare+`sh init "$@"`, args...)
	command.SysProcAttr = nil // as a session leader, this shell would take the terminal from the caller
	return command
}

// survivors returns the sorted names of the processes in a sandbox, without those of the sandbox itself.
func (p *process) survivors() string {
	var names []string
	for next := childrenOf(fmt.Sprint(p.child(p.pid()))); len(next) > 0; next = append(next[1:], childrenOf(next[0])...) {
		stat, _ := os.ReadFile("/proc/" + next[0] + "/stat") // fails if it has exited
		_, rest, _ := strings.Cut(string(stat), "(")
		if name, state, ok := strings.Cut(rest, ") "); ok && state[0] != 'Z' && name != "caller" && !strings.HasPrefix(name, "sshd") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func childrenOf(pid string) (children []string) {
	lists, _ := filepath.Glob("/proc/" + pid + "/task/*/children")
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		children = append(children, strings.Fields(string(text))...)
	}
	return children
}

// onTerminal starts a command on a new terminal, whose screen is the process's output. press types keys and waits for later output.
func (s *scene) onTerminal(command *exec.Cmd) (p *process, press func(keys, output string)) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { master.Close() })
	require.NoError(s.t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	require.NoError(s.t, unix.IoctlSetWinsize(int(master.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 200}))
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	require.NoError(s.t, err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(s.t, err)
	defer slave.Close()
	if os.Getuid() == 0 {
		require.NoError(s.t, slave.Chown(nobody, nobody))
	}
	command.Stdin, command.Stdout, command.Stderr = slave, slave, slave
	p = s.start(command)
	screen, err := os.Create(p.Log)
	require.NoError(s.t, err)
	go func() { _, _ = io.Copy(screen, master); screen.Close() }()
	return p, func(keys, output string) {
		s.t.Helper()
		before := len(p.Output())
		_, err := master.WriteString(keys)
		require.NoError(s.t, err)
		s.await(output, func() bool { return strings.Contains(p.Output()[before:], output) })
	}
}
