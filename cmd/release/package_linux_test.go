package main

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// The test's root has an empty package database, so dependencies are not checked.

func TestDebIsInstalledUpgradedAndRemoved(t *testing.T) {
	need(t, "dpkg", "systemctl", "systemd-analyze")
	inOwnRoot(t, twoVersions, func() {
		lifeOfPackage(t, `dpkg --force-depends --refuse-downgrade -i $1.deb`, `dpkg-query -W -f '${Version}' leasehold`, "dpkg -r leasehold")
		assert.Contains(t, sh(t, "cat /etc/leasehold/serve.yaml"), "127.0.0.1")
		sh(t, "dpkg --purge leasehold")
		assert.NoFileExists(t, "/etc/leasehold/serve.yaml")
		assert.FileExists(t, "/etc/leasehold/server.key")
		assert.DirExists(t, "/var/lib/leasehold/segments")
	})
}

// needrestart evaluates its conf.d as Perl, and skips a service whose name matches a key of override_rc with a false value.
func TestDebKeepsNeedrestartFromRestartingItsServices(t *testing.T) {
	need(t, "dpkg-deb", "perl")
	skipped := sh(t, `dpkg-deb -x "$1"/leasehold_1.2.3_*.deb "$2"; cd "$2/usr/lib/systemd/system"
		perl -le 'our %nrconf = (override_rc => {qr(^dbus) => 0}); do shift; die $@ if $@; my $rules = $nrconf{override_rc};
			for my $unit (sort @ARGV) { print $unit if grep { $unit =~ /$_/ && !$rules->{$_} } keys %$rules }' \
			"$2/etc/needrestart/conf.d/leasehold.conf" *.service dbus.service leasehold-job.service`, twoVersions(t), t.TempDir())
	assert.Equal(t, []string{"dbus.service", "leasehold-etcd-proxy.service", "leasehold-proxy.service", "leasehold.service"}, strings.Fields(skipped))
}

// Earlier packages had serve.yaml as a conffile. dpkg would ask about a new version of it, and fail without a terminal.
func TestDebUpgradeKeepsAnEditedConffileWithoutAQuestion(t *testing.T) {
	need(t, "dpkg", "dpkg-deb")
	inOwnRoot(t, twoVersions, func() {
		sh(t, `
			mkdir -p former/DEBIAN former/etc/leasehold
			printf 'Package: leasehold\nVersion: 0.2.0\nArchitecture: all\nMaintainer: m\nDescription: d\n' >former/DEBIAN/control
			echo /etc/leasehold/serve.yaml >former/DEBIAN/conffiles
			echo 'id: n1' >former/etc/leasehold/serve.yaml
			dpkg-deb -b former && dpkg -i former.deb
			echo 'id: mine' >/etc/leasehold/serve.yaml
			dpkg --force-depends -i /in/leasehold_1.2.3_*.deb`)
		assert.Equal(t, "id: mine", sh(t, "cat /etc/leasehold/serve.yaml"))
		assert.DirExists(t, "/etc/leasehold/rights")
	})
}

func TestRPMIsInstalledUpgradedAndRemoved(t *testing.T) {
	need(t, "rpm", "systemctl", "systemd-analyze")
	inOwnRoot(t, twoVersions, func() {
		lifeOfPackage(t, "rpm --nodeps -U $1.rpm", "rpm -q --qf '%{VERSION}' leasehold", "rpm -e leasehold")
		assert.Contains(t, sh(t, "cat /etc/leasehold/serve.yaml.rpmsave"), "127.0.0.1")
	})
}

var packTwoVersions sync.Once

// twoVersions returns a directory with packages of one binary as v1.2.3-dev and as v1.2.3, and the manual.
func twoVersions(t *testing.T) string {
	r := packed(t)
	r.out = filepath.Join(devtest.Dir(), "versions")
	packTwoVersions.Do(func() {
		require.NoError(t, os.Mkdir(r.out, 0o755))
		sh(t, `cp "$1/docs/operations/install.md" "$1/docs/reference/manual-setup.md" "$2"`, repository, r.out)
		contents, err := r.contents(filepath.Join(devtest.Dir(), "leasehold"))
		require.NoError(t, err)
		for _, r.version = range []string{"v1.2.3-dev", "v1.2.3"} {
			require.NoError(t, r.writePackages(host, contents))
		}
	})
	return r.out
}

const (
	fedAndReady      = "^WATCHDOG=1\nSTATUS=(leader|follower), ready$"
	fedAndNotReady   = "^WATCHDOG=1\nSTATUS=\\w+, not ready"
	allConfiguration = "find /etc/leasehold /etc/leasehold-proxy -type f -exec cksum {} + | sort"
	throughProxy     = "leasehold snapshot save --force through.backup --kubeconfig local.kubeconfig --context cluster" // does not fail over
	enabledUnits     = "find /etc/systemd -type l -name 'leasehold*'"
)

func lifeOfPackage(t *testing.T, install, version, remove string) {
	sh(t, install, "/in/leasehold_1.2.3-dev_*")
	require.Equal(t, "1.2.3~dev", sh(t, version))
	checkInstallation(t)
	runDev(t, "/tmp", nobody, "leasehold", "dev")

	configure(t)
	balancer := startUnit(t, "leasehold-proxy")
	balancer.await(t, "^WATCHDOG=1\nSTATUS=0 of 3 nodes ready$")
	etcdBalancer := startUnit(t, "leasehold-etcd-proxy")
	etcdBalancer.await(t, "^WATCHDOG=1\nSTATUS=0 of 3 nodes ready$")
	etcdBalancer.stop(t)
	n1 := startUnit(t, "leasehold")
	n1.await(t, fedAndNotReady) // the first of three
	n2, n3 := startOther(t, "2"), startOther(t, "3")
	n1.await(t, fedAndReady)
	balancer.await(t, "3 of 3 nodes ready")
	checkClient(t)
	balancer.stop(t)
	sh(t, "umask 077"+oneMachine+commandsOf(t, "Run a proxy on the client's machine"))
	balancer = startUnit(t, "leasehold-proxy")
	balancer.await(t, "3 of 3 nodes ready")
	sh(t, throughProxy)
	n3.stop(t)

	configuration := sh(t, allConfiguration)
	sh(t, install, "/in/leasehold_1.2.3_*")
	require.Equal(t, "1.2.3", sh(t, version))
	assert.Equal(t, configuration, sh(t, allConfiguration))
	assert.Len(t, strings.Fields(sh(t, enabledUnits)), 3)
	n1.stop(t)
	n2.await(t, fedAndNotReady) // the quorum is lost
	n1 = startUnit(t, "leasehold")
	n1.await(t, fedAndReady) // n2 accepts n1 only with the data that it had

	for _, s := range []*service{balancer, n1, n2} {
		s.stop(t)
	}
	data := sh(t, "find /var/lib/leasehold -type f -user leasehold -exec cksum {} +")
	require.NotEmpty(t, data)
	sh(t, remove)
	assert.Equal(t, data, sh(t, "find /var/lib/leasehold -type f -user leasehold -exec cksum {} +"))
	assert.Empty(t, sh(t, "find /.upper -name '*leasehold*' ! -type c"), "files are left in /usr")
	assert.Empty(t, sh(t, enabledUnits))
}

func checkInstallation(t *testing.T) {
	assert.Equal(t, "root:leasehold 750\nleasehold:leasehold 700\nroot:root 755", sh(t, "stat -c '%U:%G %a' /etc/leasehold /var/lib/leasehold /usr/bin/leasehold"))
	assert.Contains(t, sh(t, "cat /etc/leasehold/serve.yaml"), "rbac-path: /etc/leasehold/rights")
	assert.FileExists(t, "/usr/share/man/man1/leasehold-serve.1.gz")
	assert.FileExists(t, "/usr/share/bash-completion/completions/leasehold")
	assert.NoDirExists(t, "/etc/systemd", "no unit is enabled")
	assert.NotContains(t, sh(t, "systemd-analyze verify --man=no /usr/lib/systemd/system/leasehold*"), "leasehold")
	sh(t, "systemd-analyze security --offline=yes --threshold=16 /usr/lib/systemd/system/leasehold*.service")
}

// oneMachine stands in for the three hosts: they unpack into the same /etc, and what a host has when it starts its node is kept in /srv.
const oneMachine = `
	scp() { for to; do :; done; while [ $# -gt 1 ]; do install -D -m 600 "$1" "/home/${to%:}/$1"; shift; done; }
	ssh() { (host=$2; cd "/home/$host"; eval "$3"); }
	sudo() { "$@"; }
	systemctl() { test "$2" = --now; shift 2; command systemctl enable "$@"; mkdir -p /srv; cp -a /etc/leasehold "/srv/$host"; }
`

// commandsOf returns the commands of docs/operations/install.md between a heading and the next one.
func commandsOf(t *testing.T, heading string) (commands string) {
	for _, block := range manual.Read(t, "/in/install.md").Part(heading).Blocks("sh") {
		commands += block.Text
	}
	return commands
}

// configure runs the manual's commands for hosts without ssh; make procedures tests the delivery. Then it gives each node its own address and files.
func configure(t *testing.T) {
	const directories = "stat -c '%U:%G %a' / /etc /etc/leasehold /etc/leasehold/rights /etc/leasehold-proxy"
	before := sh(t, directories)
	start := strings.ReplaceAll(manual.Read(t, "/in/manual-setup.md").Part("Hosts without ssh").Code("sh", ""), "host1", "$host")
	sh(t, "umask 077"+oneMachine+commandsOf(t, "Generate certificates and configuration")+"for host in host1 host2 host3; do "+start+"done")
	assert.Equal(t, before, sh(t, directories))
	assert.Equal(t, "leasehold 600\nroot 644", sh(t, "stat -c '%U %a' /etc/leasehold/peer.key /etc/leasehold/serve.yaml"))
	sh(t, `
		cp -a /srv/host1/. /etc/leasehold
		sed -i 's/0\.0\.0\.0/127.0.0.1/' /etc/leasehold/serve.yaml
		chmod 755 /srv
		systemctl enable leasehold-etcd-proxy
		for i in 2 3; do
			install -d -o leasehold /srv/data$i
			sed -i "s|0\.0\.0\.0|127.0.0.$i|; s|/etc/leasehold|/srv/host$i|; s|/var/lib/leasehold\$|/srv/data$i|" /srv/host$i/serve.yaml
		done`)
}

func checkClient(t *testing.T) {
	assert.Contains(t, sh(t, commandsOf(t, "Check the cluster")), "all 3 nodes are ready")
	assert.Contains(t, sh(t, commandsOf(t, "Create a client")), "holding the lock")
	assert.Contains(t, sh(t, "! leasehold lock other --kubeconfig scheduler.kubeconfig -- true"), "forbidden")
	sh(t, "leasehold kubeconfig --user local --group system:masters --local-proxy")
	sh(t, throughProxy)
}

func startOther(t *testing.T, number string) *service {
	return startUnit(t, "leasehold", "--config", "/srv/host"+number+"/serve.yaml")
}
