package kubeadm

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestPagesHaveTheStepsThatTheTestsRun needs no cluster. It covers the other tests because they read pages only through this file.
func TestPagesHaveTheStepsThatTheTestsRun(t *testing.T) {
	t.Run("StaticPod", func(t *testing.T) {
		guide := readPodGuide(t)
		assert.Equal(t, podOverride, guide.override)
		// Both counts leave out loading the image and checking the result.
		const editOfTheFlag = 1
		assert.LessOrEqual(t, guide.create.commandLines()+editOfTheFlag+guide.installCLI.commandLines(), 8, "a new cluster must stay simple")
		restart := procedure{{guide.restart, hosts}}
		assert.LessOrEqual(t, guide.installCLI.commandLines()+guide.migrate.commandLines()+restart.commandLines(), 19, "a migration must stay simple")
	})
	t.Run("Package", func(t *testing.T) { readPackageGuide(t) })
	t.Run("Offline", func(t *testing.T) { readOfflineGuide(t) })
	t.Run("Aggregated", func(t *testing.T) { readAggregatedGuide(t) })
	t.Run("Chart", func(t *testing.T) {
		for heading := range chartSections {
			assert.NotContains(t, strings.Join(readChartSection(t, heading), ""), "reuse-values", "it would undo an upgrade that has timed out")
		}
	})
}

type podGuide struct {
	restart, loadImage, upgrade string
	nextImage                   string // the image to which upgrade changes
	override                    string // the flag's value in the configuration of a new cluster

	create, installCLI, migrate, renew, addHost, removeHost, replaceDirectory, recoverQuorum, rollBack, remove procedure
}

func readPodGuide(t *testing.T) podGuide {
	p := readPage(t, "migrate/kubeadm.md")
	upgrade := p.section("Upgrade Leasehold").block(t, "image:")
	return podGuide{
		restart:          p.section("Rolling restart").block(t, "kubeadm upgrade node"),
		loadImage:        p.block(t, "images import"),
		upgrade:          upgrade,
		nextImage:        capture(t, upgrade, `(?m)^IMAGE=(\S+)`),
		override:         capture(t, p.section("Create a new cluster").Text, `name: etcd-servers-overrides\s+value: (\S+)`),
		create:           p.procedure(t, "Create a new cluster", 2),
		installCLI:       p.procedure(t, "Install the CLI", 1),
		migrate:          p.procedure(t, "Migrate a running cluster", 5),
		renew:            p.procedure(t, "Renew certificates", 1),
		addHost:          p.procedure(t, "Add a control plane host", 1),
		removeHost:       p.procedure(t, "Remove a control plane host", 3),
		replaceDirectory: p.procedure(t, "Replace a lost data directory", 1),
		recoverQuorum:    p.procedure(t, "Recover from a lost quorum", 4),
		rollBack:         readRollback(t, ""),
		remove:           p.procedure(t, "Remove Leasehold", 1),
	}
}

type packageGuide struct {
	variables, restart, renewKubeadm, renewLeasehold, addHost string

	prepare, migrate, rollBack, remove procedure
}

func readPackageGuide(t *testing.T) packageGuide {
	p, back := readPage(t, "migrate/live-migration.md"), readPage(t, "migrate/roll-back.md")
	return packageGuide{
		variables:      capture(t, p.section("Prepare").Text, `(?m)((?:^ *export ETCDCTL_.*\n)+)`),
		restart:        p.section("Rolling restart").block(t, "kubeadm upgrade node"),
		renewKubeadm:   p.section("Renew certificates").block(t, "kubeadm certs renew"),
		renewLeasehold: p.section("Renew certificates").block(t, "pki renew"),
		addHost:        p.section("Add a control plane host").block(t, "init --join"),
		prepare:        p.procedure(t, "Prepare", 5),
		migrate:        p.procedure(t, "Migrate the Leases", 4),
		rollBack:       readRollback(t, " --kubeconfig admin.kubeconfig"),
		remove:         back.procedure(t, "Remove the package setup", 1),
	}
}

// readRollback adds flags to each leasehold move, as the page says for the package.
func readRollback(t *testing.T, flags string) procedure {
	steps := readPage(t, "migrate/roll-back.md").procedure(t, "Roll back the Leases", 5)
	for i := range steps {
		steps[i].block = regexp.MustCompile(`leasehold move \w+`).ReplaceAllString(steps[i].block, "${0}"+flags)
	}
	return steps
}

// offlineGuide has single blocks, since the page leaves the steps between them to an editor.
type offlineGuide struct {
	withoutMove, checkEtcd, checkEmpty, stopAPIServer, copyLeases, status, checkPorts, deleteOld, copyBack, stopLeasehold, deleteData string
}

func readOfflineGuide(t *testing.T) offlineGuide {
	p := readPage(t, "migrate/offline-migration.md")
	p.Text, _, _ = strings.Cut(p.Text, "\n## Aggregated API\n")
	return offlineGuide{
		withoutMove:   p.block(t, "move-etcd-"),
		checkEtcd:     p.block(t, "trial.backup"),
		checkEmpty:    p.block(t, "not empty"),
		stopAPIServer: p.block(t, "crictl ps"),
		copyLeases:    p.block(t, "snapshot restore"),
		status:        p.block(t, "leasehold status"),
		checkPorts:    p.block(t, "endpoint health"),
		deleteOld:     strings.Replace(p.block(t, "etcdctl del"), " --watch", "", 1),
		copyBack:      p.block(t, "to-etcd back.backup"),
		stopLeasehold: p.block(t, "systemctl disable"),
		deleteData:    p.block(t, "find /var/lib/leasehold"),
	}
}

type aggregatedGuide struct{ prepare, migrate, rollBack procedure }

// readAggregatedGuide also inserts the steps for which the page refers to another of its sections.
func readAggregatedGuide(t *testing.T) aggregatedGuide {
	p := readPage(t, "migrate/offline-migration.md")
	checks := p.procedure(t, "Check etcd and the data directories", 2)
	copyLeases := p.procedure(t, "Copy the Leases", 2)[:1]
	deleteData := p.procedure(t, "Roll back to etcd", 3)[2:]
	migrate := p.procedure(t, "Migrate to the aggregated API", 7)
	stopManagers, startManagers := migrate[:1], migrate[5:6]
	return aggregatedGuide{
		prepare:  p.procedure(t, "Prepare for aggregation", 3),
		migrate:  slices.Concat(checks, migrate[:2], copyLeases, migrate[2:]),
		rollBack: slices.Concat(stopManagers, p.procedure(t, "Roll back the aggregated API", 4), startManagers, deleteData),
	}
}

// chartSections has the headings of helm.md that TestChart follows, and the number of blocks of commands under each.
var chartSections = map[string]int{
	"Install": 1, "Connect a client": 1, "From your workstation": 1, "Upgrade": 1, "Scale the cluster": 1, "Save a backup": 1,
	"Schedule backups": 1, "Replace one volume": 1, "Recover from a lost quorum": 1, "Restore a backup": 1, "Apply rendered manifests": 1,
	"Revoke a certificate": 1, "Restart the nodes": 1, "Repeat a restore": 1, "If Helm times out": 1,
}

// readChartValues returns what a section of helm.md adds to values.yaml.
func readChartValues(t *testing.T, heading string) (values string) {
	for _, block := range readPage(t, "operations/helm.md").section(heading).FindBlocks("yaml") {
		if strings.HasPrefix(block.Text, "# values.yaml\n") {
			values += block.Text
		}
	}
	return values
}

func readChartSection(t *testing.T, heading string) []string {
	require.Contains(t, chartSections, heading, "add the heading to chartSections")
	blocks := readPage(t, "operations/helm.md").section(heading).actions()
	require.Len(t, blocks, chartSections[heading], "blocks in %q", heading)
	return blocks
}

// capture returns what the pattern's first group matches.
func capture(t *testing.T, text, pattern string) string {
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(t, found, "nothing matches %s", pattern)
	return found[1]
}
