package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// The versions that a site can install. Each has leasehold and leasehold.deb in /in/VERSION.
const (
	current  = "current"
	previous = "v0.7.0"
)

// site is a workstation and the hosts host1 to host4. Each host has its own root, network namespace and systemd. The workstation is the
// test's own root. The hosts run OpenSSH and sudo, and their units log to /var/log/units instead of a journal.
type site struct {
	t       *testing.T
	roots   map[string]string // by host
	running map[string]func() // powers off a host
	holders map[string]string // the host of each Lease's holder
	started int               // counts the holders of holdOn
}

// ann is the user ID and the group ID of the operator.
const ann = 54321

// prepareMachine completes the root of the workstation or of a host, and adds the user ann. The root has its own /dev, or systemd would
// mount the machine's.
const prepareMachine = `
	mount --rbind /dev /dev; mknod -m 666 /dev/zero c 1 5; ln -s pts/ptmx /proc/self/fd /dev; ln -s fd/0 /dev/stdin
	mknod -m 666 /dev/tty c 5 0; mkdir /dev/pts; mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts /dev/pts
	cp -a /in/etc /; mkdir -p /home; echo tty:x:5: >>/etc/group; echo 'hosts: files' >/etc/nsswitch.conf
	echo ann:x:54321:54321::/home/ann:/bin/bash >>/etc/passwd; echo ann:x:54321: >>/etc/group
	install -d -m 700 -o ann -g ann /home/ann
	printf '127.0.0.1 localhost\n192.0.2.1 host1 leases.example.org\n192.0.2.2 host2\n192.0.2.3 host3\n192.0.2.4 host4\n' >/etc/hosts
`

// prepareApt leaves apt without sources, and with the package's only dependency.
const prepareApt = `
	mkdir -p /etc/apt/apt.conf.d /etc/apt/preferences.d /etc/apt/sources.list.d /var/lib/apt/lists /var/cache/apt/archives /var/log/apt
	printf 'Package: passwd\nStatus: install ok installed\nVersion: 1\nArchitecture: all\nMaintainer: m\nDescription: d\n' >/var/lib/dpkg/status
`

// connectHost connects a new network namespace to the workstation's bridge as the host $1, and runs the other arguments.
const connectHost = `
	ip link add eth0 address 02:00:00:00:00:0${1#host} type veth peer name $1 netns 1
	ip address add 192.0.2.${1#host}/24 dev eth0; ip link set eth0 up
	nsenter -t 1 --net ip link set $1 master lan up
	shift; exec "$@"
`

// onSite calls test with running hosts that have no package yet. The workstation has the current binary, and the current package as
// leasehold.deb and in dist/.
func onSite(t *testing.T, test func(*site)) {
	if testing.Short() {
		t.Skip("make procedures runs this test")
	}

	inOwnRoot(t, siteInputs, func() {
		s := &site{t: t, roots: map[string]string{}, running: map[string]func(){}, holders: map[string]string{}}
		sh(t, prepareMachine+prepareKeys+`mkdir /hosts
			ip link add lan address 02:00:00:00:01:00 type bridge; ip address add 192.0.2.100/24 dev lan; ip link set lan up`)
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(sh(t, "tail -n 60 /hosts/*/var/log/units /hosts/*/home/ann/*.log /home/ann/*.log 2>/dev/null || :"))
			}
		})
		for _, host := range []string{"host1", "host2", "host3", "host4"} {
			s.reinstall(host)
		}
		s.use(current)
		test(s)
	})
}

// reinstall boots a host from a new disk, without the package.
func (s *site) reinstall(host string) {
	if s.running[host] != nil {
		s.powerOff(host)
	}
	s.roots[host] = sh(s.t, "mktemp -d /hosts/$1-$(date +%H%M%S)-XXX", host)
	sh(s.t, makeRoot, s.roots[host], "/in")
	s.onDisk(host, prepareSystemd+prepareMachine+prepareApt+prepareLogin+"echo $1 >/etc/hostname", host)
	sh(s.t, copyKeys, s.roots[host])
	s.powerOn(host)
}

// powerOn boots a host, and waits for sshd. It does not wait for the other services, which may fail.
func (s *site) powerOn(host string) {
	require.Nil(s.t, s.running[host], "%s is running", host)
	s.setNeighbor(host, "flush to $address nud all")
	root := s.roots[host]
	group := sh(s.t, `chroot "$1" mktemp -d "/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/leasehold-test-XXXXXX"`, root)
	boot := devtest.Start(s.t, exec.Command("unshare", "--net", "--ipc", "sh", "-ec", connectHost, "sh", host, "chroot", root, "sh", "-ec", bootSystemd, "sh", group))
	s.running[host] = sync.OnceFunc(func() {
		_ = exec.Command("ip", "link", "delete", host).Run() // first, so that no connection is closed; it is missing after a failed boot
		_ = os.Remove("/run/" + host + ".pid")
		_ = boot.Command.Process.Kill()
		assert.Eventually(s.t, func() bool { return exec.Command("find", root+group, "-type", "d", "-delete").Run() == nil }, patience, 100*time.Millisecond)
	})
	s.t.Cleanup(s.running[host])
	boot.Await(s.t, func() error {
		_, err := output("", nil, "sh", "-ec", `init=$(cat /proc/$1/task/$1/children); test "$(cat /proc/${init% }/comm)" = systemd; echo $init >/run/$2.pid`,
			"sh", fmt.Sprint(boot.Command.Process.Pid), host)
		if err == nil {
			_, err = s.try("ssh -o ConnectTimeout=2 $1 true", host)
		}
		return err
	})
}

// powerOff kills all processes of a host without closing their connections, and forgets its holders. New connections to it fail
// with "No route to host".
func (s *site) powerOff(host string) {
	require.NotNil(s.t, s.running[host], "%s is not running", host)
	s.running[host]()
	delete(s.running, host)
	maps.DeleteFunc(s.holders, func(_, at string) bool { return at == host })
	s.setNeighbor(host, "flush to $address nud all")
}

// silence powers off a host, and makes the running machines send packets to it without ARP. They get no error, as behind a firewall.
func (s *site) silence(host string) {
	s.powerOff(host)
	s.setNeighbor(host, "replace $address lladdr $mac nud permanent")
}

// setNeighbor runs ip neighbor on the workstation and the running hosts, with the $address and $mac of a host.
func (s *site) setNeighbor(host, command string) {
	sh(s.t, `address=192.0.2.${1#host} mac=02:00:00:00:00:0${1#host}
		ip neighbor `+command+` dev lan
		for init in $(cat /run/host?.pid 2>/dev/null); do nsenter -t $init --net ip neighbor `+command+` dev eth0; done`, host)
}

// use gives the workstation the binary and the package of a version.
func (s *site) use(version string) {
	sh(s.t, "ln -sfn /in/$1 /opt", version)
	s.run("mkdir -p dist; ln -sf /opt/leasehold.deb .; ln -sf /opt/leasehold.deb dist/leasehold_0_amd64.deb")
}

// install installs or upgrades the package, in the workstation's version.
func (s *site) install(hosts ...string) {
	for _, host := range hosts {
		s.run("scp /opt/leasehold.deb " + host + ":; ssh -t " + host + " sudo apt install ./leasehold.deb")
	}
}

var packSite sync.Once

func siteInputs(t *testing.T) string {
	need(t, "apt", "git", "ip", "kubectl", "systemctl")
	needLogin(t)
	dir := filepath.Join(devtest.Dir(), "site")
	released := filepath.Join(repository, "bin", "leasehold-"+previous)
	if _, err := os.Stat(released); err != nil {
		released = devtest.Former(t, previous)
	}
	packSite.Do(func() {
		binary, err := devtest.Server()
		require.NoError(t, err)
		sh(t, `mkdir -p "$2/bin" "$2/etc" "$2/current"; cp -a /etc/alternatives /etc/login.defs "$2/etc"
			cp "$(command -v kubectl)" "$2/bin"; cp -r "$1/docs" "$3" "$2/current"`, repository, dir, binary)
		sh(t, `mkdir "$2/$3"; cp "$4" "$2/$3/leasehold"
			git -C "$1" archive "$(cat ../leasehold/testdata/released/$3/COMMIT)" docs | tar -x -C "$2/$3"`, repository, dir, previous, released)
		r, err := newRelease(binary, time.Now(), dir)
		require.NoError(t, err)
		contents, err := r.contents(binary)
		require.NoError(t, err)
		for name, version := range map[string]string{previous: previous, current: r.version + "+next"} {
			r.version, r.out = version, filepath.Join(dir, name)
			require.NoError(t, contents.read("", filepath.Join(r.out, "leasehold")))
			require.NoError(t, r.writePackagesOf(r.out, host, contents, "deb"))
			sh(t, `cd "$1"; mv *.deb leasehold.deb; chmod -R a+rX ..`, r.out)
		}
	})
	return dir
}
