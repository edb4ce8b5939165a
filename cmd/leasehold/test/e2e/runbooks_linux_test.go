package e2e

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
)

func TestRunbookAddsAndRemovesANodeAndTransfersLeadership(t *testing.T) {
	t.Parallel()
	o := installed(t)
	lease := o.lease(1)
	o.follow("members.md", "List the members")
	o.edit = strings.NewReplacer("leasehold config deliver", "echo '# after init' >pki/config/rights/late.yaml; leasehold config deliver")
	o.follow("members.md", "Add a node")
	assert.FileExists(t, o.path(4, "etc/leasehold/rights/late.yaml"))
	o.assertServes(lease, 1, 2, 3, 4)

	o.follow("members.md", "Remove a node")
	o.assertServes(lease, 1, 2, 3)
	assert.NotContains(t, o.run("cat admin.kubeconfig"), "host4")
	o.run(`ssh -t host4 'rm -r /var/lib/leasehold && sudo systemctl start leasehold'`)
	out, _ := o.await("cat "+o.path(4, "run/leasehold.log"), regexp.MustCompile("revoked"))
	assert.Contains(t, out, "revoked", "a retired host with an empty disk cannot join")
	o.follow("members.md", "List the members")

	o.run("leasehold cluster transfer-leader n1 --kubeconfig admin.kubeconfig")
	o.follow("members.md", "Transfer leadership")
	assert.Contains(t, o.run("leasehold status --kubeconfig admin.kubeconfig --wait 1m"), "n2 leads")
}

func TestRunbookRepairsANodeAndReplacesADeadOne(t *testing.T) {
	t.Parallel()
	o := installed(t)
	lease := o.lease(1)
	o.run("ssh -t host3 sudo systemctl stop leasehold")
	o.corrupt(3)
	o.follow("disaster-recovery.md", "Repair a node")
	o.follow("members.md", "List the members")
	o.assertServes(lease, 1, 2, 3)

	o.crash(3)
	out, _ := o.await("leasehold cluster members --kubeconfig admin.kubeconfig", regexp.MustCompile(" no "))
	require.Contains(t, out, " no ")

	// The wrong node is named. The quorum needs it until its replacement has joined.
	mistake := o.run("leasehold init --join host4 --replace n2")
	o.powerOff(4)
	out, err := o.try("leasehold config deliver")
	require.Error(t, err, out)
	require.Contains(t, out, "n2 was not removed, because n4 has not joined")
	o.run("leasehold config bundle")
	out, _ = o.try("scp host1.bundle host1:; ssh -t host1 sudo leasehold config install host1.bundle")
	require.Contains(t, out, "still a member")
	assert.Equal(t, lease, o.awaitLease(2))
	o.undo(mistake)
	require.NoError(t, os.Remove(o.path(4, "run/down")))

	o.edit = strings.NewReplacer("n4", "n5")
	o.follow("members.md", "Replace a dead node")
	o.assertServes(lease, 1, 2, 4)
	assert.NotContains(t, o.run("cat admin.kubeconfig scheduler.kubeconfig"), "host3")
}

func TestRunbookRecoversFromALostQuorumAndTheLostHostsReturn(t *testing.T) {
	t.Parallel()
	o := installed(t)
	lease, files := o.lease(3), o.configuration()
	jobs := o.contend()
	o.powerOff(1, 2)
	jobs.follow("Recover from a lost quorum")
	assert.Equal(t, lease, o.awaitLease(3))

	o.powerOn(1, 2)
	replaced := regexp.MustCompile(`(?s)^DIFFERENT CLUSTERS: n1, n2 in cluster \w+ \(not serving, replaced by .*n2: leasehold repair --config /etc/leasehold/serve.yaml`)
	out, err := o.await("leasehold status --kubeconfig admin.kubeconfig", replaced)
	require.Regexp(t, replaced, out)
	require.Error(t, err)
	jobs.awaitRuns()

	// host2 misses the first run. The second must not stop n1, which the quorum then needs.
	loop := stepsOf(t, "disaster-recovery.md", "Bring back the other hosts")[0]
	o.powerOff(2)
	out, _ = o.paste(loop)
	require.Contains(t, out, "now start n1")
	o.run("leasehold status --kubeconfig admin.kubeconfig --wait 1m --wait-for n1")
	n1 := o.run("cat " + o.path(1, "run/leasehold.pid"))
	o.powerOn(2)
	out, err = o.paste(loop)
	require.NoError(t, err, out)
	o.run("leasehold status --kubeconfig admin.kubeconfig --wait 1m")
	assert.Equal(t, n1, o.run("cat "+o.path(1, "run/leasehold.pid")), "n1 was restarted")
	jobs.awaitRuns()
	o.follow("members.md", "List the members")
	o.assertServes(lease, 1, 2, 3)
	assert.Equal(t, files, o.configuration())
	jobs.check()
}

// The survivor has joined, so it has no initial-cluster.
func TestRunbookRecoversAReplacedNodeAndReplacesTheLostHosts(t *testing.T) {
	t.Parallel()
	o := installed(t)
	o.crash(3)
	o.runPrinted("leasehold init --join host3 --replace n3")
	lease := o.awaitLease(3)
	o.powerOff(1, 2)
	o.edit = strings.NewReplacer("n3", "n4")
	o.follow("disaster-recovery.md", "Recover from a lost quorum")

	out, err := o.try("leasehold init --join host4 --replace n1; leasehold config deliver")
	require.Error(t, err, out)
	require.Contains(t, out, "NOT UPDATED: n2.")
	o.run("leasehold status --kubeconfig admin.kubeconfig --wait 1m --wait-for n5")
	o.runPrinted("leasehold init --join host5 --replace n2")
	o.edit = strings.NewReplacer("n1   host1", "n4 host3", "n2   host2", "n5 host4", "n3   host3", "n6 host5")
	o.follow("members.md", "List the members")
	o.assertServes(lease, 3, 4, 5)
	assert.NotRegexp(t, "host[12]", o.run("cat admin.kubeconfig scheduler.kubeconfig"))
}

func TestRunbookSavesAndSchedulesBackupsAndRestoresANewerAndAnOlderOne(t *testing.T) {
	t.Parallel()
	o := installed(t)
	older := o.lease(1)
	o.follow("backups.md", "Save a backup")
	o.follow("backups.md", "Scheduled backups")
	o.run("mv leases.backup older.backup; leasehold lock scheduler --kubeconfig scheduler.kubeconfig -- true")
	newer, files := o.awaitLease(1), o.configuration()
	o.follow("backups.md", "Save a backup")

	jobs := o.contend()
	jobs.follow("Restore a backup")
	assert.Equal(t, newer, o.awaitLease(1))
	o.run("mv older.backup leases.backup")
	jobs.follow("Restore a backup")
	jobs.follow("Bring back the other hosts")
	o.follow("members.md", "List the members")
	o.assertServes(older, 1, 2, 3)
	assert.Equal(t, files, o.configuration())
	jobs.check()
}

func TestRunbookRestoresOnANewHostAndInADrill(t *testing.T) {
	t.Parallel()
	o := installed(t)
	lease := o.lease(1)
	o.follow("backups.md", "Save a backup")

	drill := newOperator(t)
	drill.run(`leasehold init --name leases.example.org:7493 host1:7443 host2:7443 host3:7443; leasehold config deliver *.tar
		for host in host1 host2 host3; do ssh -t $host sudo systemctl start leasehold-proxy; done
		leasehold kubeconfig --user scheduler --lock scheduler; cp ` + filepath.Join(o.dir, "leases.backup") + " .")
	drill.edit = strings.NewReplacer("leasehold repair", "leasehold repair --data-is-lost")
	drill.follow("disaster-recovery.md", "Restore a backup")
	drill.follow("disaster-recovery.md", "Bring back the other hosts")
	drill.assertServes(lease, 1, 2, 3)
	drill.crash(1, 2, 3)
	o.assertServes(lease, 1, 2, 3)

	o.powerOff(1, 2, 3)
	o.run("cp admin.kubeconfig former")
	o.follow("disaster-recovery.md", "Restore on a new host")
	assert.Equal(t, lease, o.awaitLease(4))
	o.run("leasehold lock scheduler --kubeconfig admin.kubeconfig -n " + lease.Namespace + " -- true")
	newer := o.awaitLease(4)
	require.NotEqual(t, lease, newer)

	onStopped := func(k int, command string) {
		o.run(fmt.Sprintf("ssh -t host%d 'sudo systemctl stop leasehold && sudo leasehold %s --config /etc/leasehold/serve.yaml && "+
			"sudo systemctl start leasehold'", k, command))
	}
	yielded := regexp.MustCompile(`n4 at host4:\w+ was also restored`)
	for _, k := range []int{3, 2} { // an old host returns, and is recovered by mistake
		o.powerOn(k)
		onStopped(k, "recover")
		out, _ := o.await("leasehold status --kubeconfig former", yielded)
		require.Regexp(t, yielded, out)
		o.run(fmt.Sprintf("ssh -t host%d sudo systemctl stop leasehold", k))
	}
	onStopped(2, "repair --join host4:7543")
	o.run("leasehold init --join host5 --replace n1; leasehold config deliver")
	o.assertServes(newer, 2, 4, 5)
}

func TestRunbookRotatesTheCAsWhileClientsAreServed(t *testing.T) {
	t.Parallel()
	o := installed(t)
	lease, former := o.lease(1), o.through(1, "scheduler.kubeconfig")
	formerCAs := []string{o.run("cat pki/ca.crt"), o.run("cat pki/peer-ca.crt")}
	o.run(`leasehold lock other --kubeconfig admin.kubeconfig -- sleep 300 >/dev/null 2>&1 & echo $! >holder.pid`)
	o.run("leasehold kubeconfig --user zoe --lock zoe; leasehold lock zoe --kubeconfig zoe.kubeconfig -- true; leasehold pki revoke --user zoe")
	out, _ := o.try("leasehold pki rotate start; leasehold pki rotate switch")
	require.Contains(t, out, "n1 does not trust the new CA yet")
	o.run(`leasehold kubeconfig --user stale --lock stale; mv stale.kubeconfig stale
		leasehold lock stale --kubeconfig stale -- sleep 300 >/dev/null 2>&1 & echo $! >stale.pid`)
	for commands := range o.steps("certificates.md", "Rotate the CAs") {
		o.assertServes(lease, 1, 2, 3)
		if strings.Contains(commands, "rotate start") {
			out, _ := o.try("leasehold pki rotate switch; leasehold pki rotate finish")
			require.Contains(t, out, "n1 does not use its new peer certificate yet")
		}
		if strings.Contains(commands, "rotate switch") {
			out, err := o.try("leasehold pki rotate finish")
			require.Error(t, err)
			require.Regexp(t, `user "stale" \(connected\):\s+leasehold kubeconfig --user stale --group`, out)
			assert.NotContains(t, out, "--user zoe")
			o.run("cp stale.kubeconfig stale.new; mv stale.new stale")
		}
	}
	o.run("kill $(cat holder.pid); kill $(cat stale.pid)") // fails if one has lost its Lease

	everything := o.run(`cat pki/*.crt pki/*/*.crt "$HOSTS"/*/etc/*/*.crt`) + string(o.through(1, "scheduler.kubeconfig").CAData)
	for _, ca := range formerCAs {
		assert.NotContains(t, everything, ca)
	}
	former.CAData = o.through(1, "scheduler.kubeconfig").CAData
	o.assertRejects(former)

	o.runPrinted("leasehold pki renew")
	o.runPrinted("leasehold init --join host4")
	o.assertServes(lease, 1, 2, 3, 4)
}

func TestRunbookChangesSettingsAdoptsAnEditAndRevokesACertificate(t *testing.T) {
	t.Parallel()
	o := installed(t)
	lease := o.lease(1)
	// The node reads a copy of serve.yaml that is made only after the installation. make procedures checks this line.
	o.edit = strings.NewReplacer("n3: RESTART NEEDED for audit-log-path: restart the nodes one at a time, while all others are ready\n", "")
	o.follow("settings.md", "Deliver a change")
	o.follow("settings.md", "Restart the nodes")
	o.run(`ssh -t host2 'echo "user mallory" >>../etc/leasehold/revoked.txt'`)
	out, err := o.try("leasehold config deliver")
	require.Error(t, err)
	assert.Regexp(t, `(?s)On n2:.*lacks the revocation of user "mallory".*n3: up to date.*NOT UPDATED: n2\.`, out)
	o.follow("settings.md", "Adopt edits from the hosts")
	o.run("grep mallory " + o.path(3, "etc/leasehold/revoked.txt") + "; leasehold kubeconfig --user alice --lock scheduler")

	alice := o.through(1, "alice.kubeconfig")
	_, err = o.getLease(alice)
	require.NoError(t, err)
	o.run("rm alice.kubeconfig; leasehold pki user --user alice")
	o.makeDue("pki/users/alice")
	o.run("cp -a pki outdated; rm -r outdated/issued")
	o.follow("certificates.md", "Revoke a certificate")
	o.run("mv admin.kubeconfig admin") // a backup has only the directory
	for _, command := range []string{"bundle n2", "rotate start"} {
		out, _ = o.try("leasehold pki " + command + " --dir outdated")
		assert.Contains(t, out, "outdated lacks the revocation of")
	}
	out, _ = o.try("leasehold pki user --user alice --force --dir outdated")
	assert.Contains(t, out, `the certificate of user "alice" is revoked`)
	revoked := o.run("cat outdated/users/alice.crt")
	assert.Contains(t, o.run("leasehold pki renew --clients --dir outdated"), "skipped outdated/users/alice.crt, whose certificate is revoked on the nodes")
	assert.Equal(t, revoked, o.run("cat outdated/users/alice.crt"), "a revoked certificate was renewed")
	o.run("rm -r outdated; mv admin admin.kubeconfig")
	o.assertRejects(alice)
	o.assertServes(lease, 1, 2, 3)
	assert.Equal(t, "admin.kubeconfig pki scheduler.kubeconfig steps.sh\n", o.run(`echo *; find "$HOSTS"/*/home -type f`), "no keys are left behind")
}

// assertRejects checks that each of three nodes already responds to a client with 401.
func (o *operator) assertRejects(client *rest.Config) {
	for k := 1; k <= 3; k++ {
		client.Host = fmt.Sprintf("https://%s:%d", hostAddress(k), o.port)
		_, err := o.getLease(client)
		assert.True(o.t, apierrors.IsUnauthorized(err), "host%d: %v", k, err)
	}
}

func TestRunbookRenewsCertificates(t *testing.T) {
	t.Parallel()
	o := installed(t)
	lease, former := o.lease(1), o.through(1, "scheduler.kubeconfig")
	o.follow("certificates.md", "Renew certificates")
	o.follow("../reference/manual-setup.md", "Renew one node or change its names")
	o.run("echo 'log-level: debug' >>pki/config/serve.yaml; leasehold config bundle; cp pki/n1/server.crt former.crt")
	o.follow("certificates.md", "Renew automatically")
	o.run("cmp pki/n1/server.crt former.crt")
	o.makeDue("pki/n2/server")
	o.follow("certificates.md", "Renew automatically")
	o.run("test ! -e pki/renew.sh; if cmp pki/n1/server.crt former.crt; then false; fi")
	assert.NotContains(t, o.run("cat "+o.path(1, "etc/leasehold/serve.yaml")), "log-level")
	out, _ := o.try("leasehold config deliver --dry-run")
	assert.Contains(t, out, "log-level: (not set) -> debug", "the edit is still pending")
	assert.NotEqual(t, former.CertData, o.through(1, "scheduler.kubeconfig").CertData)

	config, err := rest.TLSConfigFor(former)
	require.NoError(t, err)
	for k, name := range map[int]string{1: "locks.example.org", 2: hostAddress(2), 3: hostAddress(3)} {
		files := filepath.Join(o.dir, "pki", fmt.Sprint("n", k), "server")
		renewed, err := tls.LoadX509KeyPair(files+".crt", files+".key")
		require.NoError(t, err)
		config.ServerName = name
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			connection, err := tls.Dial("tcp", fmt.Sprintf("%s:%d", hostAddress(k), o.port), config)
			require.NoError(c, err)
			defer connection.Close()
			assert.True(c, renewed.Leaf.Equal(connection.ConnectionState().PeerCertificates[0]))
		}, patience, 100*time.Millisecond, "host%d serves its new certificate", k)
	}
	o.assertServes(lease, 1, 2, 3)
}

// makeDue signs a certificate of the client CA again, with 10 of 90 days left.
func (o *operator) makeDue(base string) {
	base = filepath.Join(o.dir, base)
	pair, err := tls.LoadX509KeyPair(base+".crt", base+".key")
	require.NoError(o.t, err)
	by, err := tls.LoadX509KeyPair(filepath.Join(o.dir, "pki/ca.crt"), filepath.Join(o.dir, "pki/ca.key"))
	require.NoError(o.t, err)
	pair.Leaf.NotBefore, pair.Leaf.NotAfter = time.Now().AddDate(0, 0, -80), time.Now().AddDate(0, 0, 10)
	der, err := x509.CreateCertificate(rand.Reader, pair.Leaf, by.Leaf, pair.Leaf.PublicKey, by.PrivateKey)
	require.NoError(o.t, err)
	require.NoError(o.t, os.WriteFile(base+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644))
}

func TestRunbookCreatesCertificatesWithoutInit(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.follow("../reference/manual-setup.md", "Create certificates")
	for _, name := range []string{"pki/peer-ca.key", "pki/n1/server.crt", "pki/users/alice.crt", "alice.kubeconfig"} {
		assert.FileExists(t, filepath.Join(o.dir, name))
	}
}

// assertServes checks that the hosts' load balancers are healthy, and that a client reads the unchanged Lease through each.
func (o *operator) assertServes(lease *coordinationv1.Lease, hosts ...int) {
	o.t.Helper()
	o.assertBalanced(hosts...)
	for _, k := range hosts {
		assert.Equal(o.t, lease, o.lease(k), "through host%d", k)
	}
}

// lease reads the Lease scheduler with its user's current kubeconfig, through the load balancer of host k.
func (o *operator) lease(k int) *coordinationv1.Lease {
	o.t.Helper()
	lease, err := o.getLease(o.through(k, "scheduler.kubeconfig"))
	require.NoError(o.t, err)
	return lease
}

// awaitLease is lease for a load balancer that may not have found a ready node yet.
func (o *operator) awaitLease(k int) (lease *coordinationv1.Lease) {
	o.t.Helper()
	config := o.through(k, "scheduler.kubeconfig")
	require.EventuallyWithT(o.t, func(c *assert.CollectT) {
		var err error
		lease, err = o.getLease(config)
		require.NoError(c, err)
	}, patience, 100*time.Millisecond)
	return lease
}

// configuration returns the settings of all nodes, proxies and clients.
func (o *operator) configuration() string {
	return o.run(`cat ./*.kubeconfig "$HOSTS"/*/etc/*/{serve.yaml,proxy.env}`)
}

func (o *operator) getLease(config *rest.Config) (*coordinationv1.Lease, error) {
	client, err := rest.HTTPClientFor(config)
	require.NoError(o.t, err)
	defer utilnet.CloseIdleConnectionsFor(client.Transport) // a rotation would wait for them
	leases, err := coordinationclient.NewForConfigAndClient(config, client)
	require.NoError(o.t, err)
	return leases.Leases("default").Get(o.t.Context(), "scheduler", metav1.GetOptions{})
}
