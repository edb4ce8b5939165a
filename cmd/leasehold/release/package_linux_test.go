package main

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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

func TestRPMIsInstalledUpgradedAndRemoved(t *testing.T) {
	need(t, "rpm", "systemctl", "systemd-analyze")
	inOwnRoot(t, twoVersions, func() {
		lifeOfPackage(t, "rpm --nodeps -U $1.rpm", "rpm -q --qf '%{VERSION}' leasehold", "rpm -e leasehold")
		assert.Contains(t, sh(t, "cat /etc/leasehold/serve.yaml.rpmsave"), "127.0.0.1")
	})
}

var packTwoVersions sync.Once

// twoVersions returns a directory with packages of one binary as v1.2.3-dev and as v1.2.3.
func twoVersions(t *testing.T) string {
	r := packed(t)
	r.out = filepath.Join(shared, "versions")
	packTwoVersions.Do(func() {
		require.NoError(t, os.Mkdir(r.out, 0o755))
		contents, err := r.contents(filepath.Join(shared, "leasehold"))
		require.NoError(t, err)
		for _, r.version = range []string{"v1.2.3-dev", "v1.2.3"} {
			require.NoError(t, r.writePackages(host, contents))
		}
	})
	return r.out
}

const (
	fedAndReady    = "^WATCHDOG=1\nSTATUS=(leader|follower), ready$"
	fedAndNotReady = "^WATCHDOG=1\nSTATUS=\\w+, not ready"
	enabledUnits   = "find /etc/systemd -type l -name 'leasehold*'"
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
	n3.stop(t)

	configuration := sh(t, "cat /etc/leasehold/* /etc/leasehold-proxy/*")
	sh(t, install, "/in/leasehold_1.2.3_*")
	require.Equal(t, "1.2.3", sh(t, version))
	assert.Equal(t, configuration, sh(t, "cat /etc/leasehold/* /etc/leasehold-proxy/*"))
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
	assert.FileExists(t, "/usr/share/man/man1/leasehold-serve.1.gz")
	assert.FileExists(t, "/usr/share/bash-completion/completions/leasehold")
	assert.NoDirExists(t, "/etc/systemd", "no unit is enabled")
	assert.NotContains(t, sh(t, "systemd-analyze verify --man=no /usr/lib/systemd/system/leasehold*"), "leasehold")
	sh(t, "systemd-analyze security --offline=yes --threshold=16 /usr/lib/systemd/system/leasehold*.service")
}

// configure does what docs/operations/install.md asks for on host1. The files of the other two nodes go to /srv.
func configure(t *testing.T) {
	sh(t, `
		leasehold pki init
		for i in 1 2 3; do leasehold pki node --id n$i --name host$i; done
		install -o leasehold -m 600 pki/n1/* /etc/leasehold/
		install -m 644 pki/ca.crt /etc/leasehold-proxy/
		sed -i 's/0\.0\.0\.0/127.0.0.1/' /etc/leasehold/serve.yaml
		sed -i s/7493/6443/ /etc/leasehold-proxy/proxy.env
		systemctl enable leasehold leasehold-proxy leasehold-etcd-proxy
		for i in 2 3; do
			install -d -o leasehold /srv/n$i
			install -o leasehold -m 600 pki/n$i/* /srv/n$i/
			sed "s|id: n1|id: n$i|; s|127.0.0.1|127.0.0.$i|; s|//host1|//host$i|; s|/etc/leasehold|/srv/n$i|; s|/var/lib|/srv/n$i|" \
				/etc/leasehold/serve.yaml >/srv/n$i/serve.yaml
		done`)
}

func startOther(t *testing.T, number string) *service {
	return startUnit(t, "leasehold", "--config", "/srv/n"+number+"/serve.yaml")
}
