package kubeadm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/cmd/internal/version"
)

const (
	podOverride = "coordination.k8s.io/leases#https://127.0.0.1:7642"
	// process prints the ID of the Pod's process.
	process = "pgrep -f '^/leasehold serve'"
)

// podTest follows docs/migrate/kubeadm.md. Its witness and contest begin with Kubernetes.
type podTest struct {
	*operator
	guide   podGuide
	witness *witness
	contest *contest
}

type podPart struct {
	name string
	run  func(*testing.T)
}

func startPodTest(t *testing.T, verb string, args ...string) *podTest {
	guide := readPodGuide(t)
	p := &podTest{operator: &operator{cluster: startCluster(t, verb, args...), restartBlock: guide.restart}, guide: guide}
	releaseImage(staticpod.Default().Image).build(t, p.shared("leasehold-"+version.Number+".tar"))
	p.run(t, p.guide.loadImage, hosts...)
	return p
}

// runParts runs parts that build on each other, so the first that fails ends the test.
func (p *podTest) runParts(t *testing.T, parts []podPart) {
	p.witness, p.contest = startWitness(t, p.cluster), startContest(t, p.cluster)
	for _, part := range parts {
		if !t.Run(part.name, func(t *testing.T) {
			p.contest.check(t, 1)
			part.run(t)
			p.contest.check(t, hosts...)
		}) {
			return
		}
	}
}

func TestNewCluster(t *testing.T) {
	p := startPodTest(t, "hosts")
	if !t.Run("Init", p.initCluster) {
		return
	}
	p.runParts(t, []podPart{
		{"Join", p.join},
		{"Commands", p.commands},
		{"RenewCertificates", p.renewCertificates},
		{"UpgradeLeasehold", p.upgradeLeasehold},
		{"AddAndRetireHost", p.addAndRetireHost},
		{"HostLoss", func(t *testing.T) { hostLoss(t, p.operator, p.witness) }},
		{"PowerLoss", p.powerLoss},
		{"LostDirectory", p.lostDirectory},
		{"LostQuorum", p.lostQuorum},
		{"Rollback", p.rollBack},
	})
}

func TestMigration(t *testing.T) {
	p := startPodTest(t, "up", "previous")
	p.runParts(t, []podPart{
		{"Migrate", p.migrate},
		{"LeaseholdFaultsBeforeUpgrade", unlessShortPart(func(t *testing.T) { p.memberFaults(t, leaseholdMember) })},
		{"UpgradeKubernetes", p.upgradeKubernetes},
		{"LeaseholdFaults", func(t *testing.T) { p.memberFaults(t, leaseholdMember) }},
		{"Rollback", p.rollBack},
		{"EtcdFaults", func(t *testing.T) { p.memberFaults(t, etcdMember) }},
	})
}

func unlessShortPart(run func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		if testing.Short() {
			t.Skip("not on the recommended way")
		}
		run(t)
	}
}

func (p *podTest) initCluster(t *testing.T) {
	p.follow(t, p.guide.create)
	p.do(t, "init", p.guide.override)
	p.follow(t, p.guide.installCLI)
}

func (p *podTest) join(t *testing.T) {
	p.do(t, "join", "2")
	assert.Regexp(t, `host2 +host2:7543 +non-voter`, p.on(t, 1, "leasehold cluster members"), "a reset of host2 must not cost the quorum")
	p.do(t, "join", "3")
	p.awaitHealthy(t, 3)
	p.assertOverrides(t, podOverride)
	assert.Empty(t, p.on(t, 1, etcdctl+" get --prefix --keys-only /registry/leases/"))
}

// awaitHealthy waits until all members vote and status has no warning.
func (p *podTest) awaitHealthy(t *testing.T, members int) {
	t.Helper()
	p.await(t, 1, fmt.Sprintf(`said=$(leasehold status 2>&1 || :; leasehold cluster members); echo "$said"
		[[ $said = "healthy: all %d nodes are ready"* && $said != *non-voter* ]]`, members))
}

// commands runs the commands with each kind of default kubeconfig, and shows what the Pod can see.
func (p *podTest) commands(t *testing.T) {
	for _, leasehold := range []string{"leasehold", "env -u KUBECONFIG leasehold", "kubectl -n kube-system exec leasehold-host2 -- /leasehold"} {
		assert.Contains(t, p.on(t, 1, leasehold+" status"), "healthy: all 3 nodes are ready")
		assert.Contains(t, p.on(t, 1, leasehold+" move status"), "the Leases are in Leasehold")
		assert.Contains(t, p.on(t, 1, leasehold+" cluster members"), "host3:7543")
		assert.Contains(t, p.on(t, 1, leasehold+" snapshot save - | leasehold snapshot inspect -"), "kube-node-lease")
	}
	assert.Equal(t, "etcd/ca.crt\netcd/peer.crt\netcd/peer.key\nleasehold/bootstrapped",
		p.on(t, 1, "find /proc/$("+process+")/root/etc/kubernetes/pki -type f -printf '%P\\n' | sort"))
	assert.Contains(t, p.on(t, 1, "grep CapEff /proc/$("+process+")/status"), "0000000000000000")
	p.await(t, 1, "leasehold snapshot inspect $(ls /var/backups/leasehold/*.backup | tail -1)")
}

func (p *podTest) renewCertificates(t *testing.T) {
	const served = `want=$(openssl x509 -noout -serial -in /etc/kubernetes/pki/etcd/peer.crt)
		for port in 7443 7543 7642; do
			test "$( (openssl s_client -alpn h2,leasehold-join/1 -connect 127.0.0.1:$port < /dev/null 2> /dev/null || :) | openssl x509 -noout -serial)" = $want
		done
		echo $want`
	before, running := p.on(t, 1, served), p.on(t, 1, process)
	l := p.witness.observe(t, p.operator, func() {
		p.follow(t, p.guide.renew)
		for _, host := range hosts {
			p.await(t, host, served)
		}
	})
	assert.Empty(t, l.failed)
	assert.NotEqual(t, before, p.on(t, 1, served))
	assert.Equal(t, running, p.on(t, 1, process), "the Pod needs no restart")

	// Another tool may replace the file instead of writing to it.
	p.on(t, 2, "cd /etc/kubernetes/pki/etcd; cp peer.crt next; mv next peer.crt")
	assert.Contains(t, p.on(t, 1, "leasehold status"), "host2 needs a restart to see replaced files")
	p.on(t, 2, "kill $("+process+")")
	p.awaitHealthy(t, 3)
}

// upgradeLeasehold uses the same program under another tag. No leader may change, even on the host that is upgraded.
func (p *podTest) upgradeLeasehold(t *testing.T) {
	manifest := p.on(t, 1, "cat "+staticpod.ManifestFile)
	_, err := p.try(1, "set +e\n"+strings.Replace(p.guide.upgrade, p.guide.nextImage, "'|typo'", 1)) // as in an interactive shell
	require.ErrorContains(t, err, "sed: ")
	require.Equal(t, manifest, p.on(t, 1, "cat "+staticpod.ManifestFile), "without a new manifest, the old one must stay")

	p.witness.observe(t, p.operator, func() {
		stop := startElectors(t, p.cluster)
		for _, host := range hosts {
			before := p.on(t, host, process)
			assert.Equal(t, before, p.on(t, host, capture(t, p.guide.upgrade, `(pgrep -f '.*?')`)), "the guide must wait for this process")
			p.on(t, host, fmt.Sprintf("ctr -n k8s.io images tag --force %s %s", staticpod.Default().Image, p.guide.nextImage))
			p.run(t, p.guide.upgrade, host)
			assert.NotEqual(t, before, p.on(t, host, process), "the old Pod still runs")
			p.on(t, host, nodeReady)
		}
		assert.Empty(t, stop(), "lost Leases, by the host that the electors call")
	})
	p.awaitHealthy(t, 3)
}

func (p *podTest) addAndRetireHost(t *testing.T) {
	p.do(t, "add", "4")
	p.run(t, p.guide.loadImage, 4)
	p.witness.endure(t, p.operator, func() {
		p.follow(t, p.guide.addHost)
		p.do(t, "join", "4")
		p.awaitHealthy(t, 4)
		p.contest.check(t, 4)
		p.follow(t, p.guide.removeHost)
		p.awaitHealthy(t, 3)
	})
}

func (p *podTest) powerLoss(t *testing.T) {
	p.do(t, "power_off", "1", "2", "3")
	p.do(t, "restore_power", "1", "2", "3")
	began := time.Now()
	p.witness.settle(t)
	t.Logf("the controller manager and the scheduler lead %v after the boot", time.Since(began).Round(time.Second))
	p.awaitHealthy(t, 3)
}

// lostDirectory cuts the first node off, so that nothing but its manifest keeps it from bootstrapping.
func (p *podTest) lostDirectory(t *testing.T) {
	p.witness.endure(t, p.operator, func() {
		p.on(t, 1, leaseholdMember.dropPackets("-I")+"\nrm -r /var/lib/leasehold; kill -KILL $("+process+")")
		p.await(t, 1, `said=$(leasehold status --data-dir /var/lib/leasehold 2>&1 || :); echo "$said"; [[ $said = *"waiting to join"* ]]`)
		p.contest.check(t, 2, 3)
		p.on(t, 1, leaseholdMember.dropPackets("-D"))
		p.await(t, 1, "grep -l 'leasehold cluster remove\\|leasehold repair' /var/log/pods/kube-system_leasehold-*/leasehold/*.log")
		p.follow(t, p.guide.replaceDirectory)
		p.awaitHealthy(t, 3)
	})
}

func (p *podTest) lostQuorum(t *testing.T) {
	p.await(t, 1, "leasehold cluster transfer-leader host1") // only then does its log have every acknowledged write
	for _, host := range hosts[1:] {
		p.on(t, host, "kill -STOP $("+process+")")
	}
	for _, host := range hosts[1:] {
		p.on(t, host, "rm -r /var/lib/leasehold; kill -KILL $("+process+")")
	}
	p.follow(t, p.guide.recoverQuorum)
	p.witness.settle(t)
	p.awaitHealthy(t, 3)
}

func (p *podTest) migrate(t *testing.T) {
	l := p.witness.observe(t, p.operator, func() {
		p.follow(t, p.guide.installCLI)
		p.follow(t, p.guide.migrate)
	})
	assert.Empty(t, l.failed)
	assert.Empty(t, l.conflicts)
	p.assertOverrides(t, podOverride+",/events#https://localhost:2379")
	p.awaitHealthy(t, 3)
}

func (p *podTest) upgradeKubernetes(t *testing.T) {
	const versions = "kubectl get nodes -o jsonpath={..kubeletVersion}; kubectl get --raw /version"
	require.Contains(t, p.on(t, 1, versions), "v1.33.")
	p.witness.endure(t, p.operator, func() {
		for _, host := range hosts {
			before := p.on(t, host, process)
			p.do(t, "upgrade", fmt.Sprint(host), p.programs)
			// The kubelet of 1.34 replaces all static Pods, while the API still shows the former ones as ready.
			p.await(t, host, `now=$(`+process+`); test "$now" != `+before+"\n"+nodeReady+"\n"+apiServerReady)
			p.await(t, 1, fmt.Sprintf("kubectl -n kube-system wait --for=condition=Ready pod/{etcd,leasehold,kube-apiserver}-host%d", host))
		}
	})
	p.await(t, 1, "said=$("+versions+"); [[ $said != *v1.33.* ]]")
	p.assertOverrides(t, podOverride+",/events#https://localhost:2379")
	p.awaitHealthy(t, 3)
}

func (p *podTest) rollBack(t *testing.T) {
	l := p.witness.observe(t, p.operator, func() {
		p.follow(t, p.guide.rollBack)
		p.follow(t, p.guide.remove)
	})
	assert.Empty(t, l.failed)
	for holder, conflicts := range l.conflicts {
		assert.Equal(t, 1, conflicts, "%s: only its version from Leasehold is refused", holder)
	}
	for _, host := range hosts {
		assert.NotContains(t, p.on(t, host, "pgrep -ax kube-apiserver"), "coordination.k8s.io")
	}
}
