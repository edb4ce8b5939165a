package pkidir

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

const (
	kubeadmPatches = "/etc/kubernetes/patches"
	copyEtcdClient = "sudo install -o leasehold -m 600 " + KubeadmPKI + "/apiserver-etcd-client.crt " + KubeadmPKI + "/apiserver-etcd-client.key /etc/leasehold/etcd/"
	// That key can read all Secrets, so a host that does without it, as after an offline migration, does not get it.
	renewEtcdClient = "if sudo test -e /etc/leasehold/etcd/apiserver-etcd-client.key; then " + copyEtcdClient + "; fi"
)

// addFirstSteps starts a new cluster.
func (m *Membership) addFirstSteps() {
	m.Out.Put(m.installScript(), []byte("# The cluster is not installed yet. While this file exists, the following command both installs and starts the nodes:\n"+m.deliverCommand()+"\n"), 0o700)
	if m.cluster.NoPackage { // the user needs the commands that start and stop a node
		m.starter().addStartSteps(firstBundle, m.cluster.Nodes)
		m.plan.comment("Delete your copies of the bundles afterwards. The other files contain keys too: keep them secret and out of git.")
		m.plan.run("rm -f %s", printable.ShellWord(m.installScript()))
	} else {
		m.plan.comment("Install the configuration on each host, and start its services. The hosts need the leasehold package.")
		m.plan.run("%s", m.deliverCommand())
		m.starter().addStepsAfterInstallation(m.cluster.Nodes)
	}
	dir := m.placeFlags()
	if m.Kubeadm != "" {
		m.plan.comment("Leasehold is not started yet. Continue with the section \"Prepare\" in docs/migrate/live-migration.md.")
		return
	}
	m.plan.comment("Wait until the cluster is healthy:")
	m.plan.run("leasehold status --kubeconfig %s --wait 1m", adminFile)
	m.plan.comment("Create a kubeconfig for each job (here, scheduler). The job may hold only the Lease that --lock names:")
	m.plan.run("leasehold kubeconfig%s --user scheduler --lock scheduler", dir)
	m.plan.comment("Run the job with the next command. If it runs on several hosts, create a user for each host, so that you can revoke each host's access separately.")
	m.plan.comment("  leasehold lock scheduler --kubeconfig scheduler.kubeconfig -- COMMAND")
	m.plan.comment("\"leasehold lock\" and leaselock.LoadConfig fail over by themselves. Any other client needs a local proxy to fail over.")
	m.plan.comment("The next command creates a kubeconfig for such a client, and prints how to start its proxy:")
	m.plan.comment("  leasehold kubeconfig%s --user app --lock app --local-proxy", dir)
	m.plan.comment("To make leasehold and kubectl act as the administrator of this cluster in the current shell:")
	m.plan.run(`export KUBECONFIG="$PWD/%s"`, adminFile)
}

// addChangeSteps removes the former node, if there is one, and starts the added ones. The steps can be repeated.
func (m *Membership) addChangeSteps(added []Node) error {
	previous, err := smallfile.Read(filepath.Join(m.Place.Dir, siteFile))
	if err != nil {
		return err
	}
	m.Out.Put(m.previousSite(), previous, 0o644)
	saved := m.plan.freeMemberScript()
	m.plan.memberScript = saved
	m.note("to undo this before the cluster has changed: %s", m.undoCommand(m.previousSite(), saved))
	kind := firstBundle
	if !m.adopted() {
		kind = updateBundle // the adoption creates it
		for _, node := range added {
			m.note("warning: %s contains the default settings and RBAC rules, without your changes; `leasehold config deliver` installs %s instead", node.fileName(firstBundle), node.fileName(kind))
			m.plan.spent = append(m.plan.spent, node.fileName(firstBundle))
		}
	}
	if err := m.plan.addUpdates(updateBundle, m.members); err != nil {
		return err
	}
	var delivery deliverToHosts
	m.plan.comment("First install leasehold on any new host. The next step checks each host's configuration bundle, changes the membership, and updates the hosts.")
	if m.former != nil {
		delivery.remove = m.former.ID
	}
	for _, node := range added {
		delivery.add, delivery.bundles = append(delivery.add, node.ID), append(delivery.bundles, node.fileName(kind))
		if !m.cluster.NoPackage && m.former != nil && node.API.sameHost(m.former.API) {
			m.plan.comment("This step also stops the old node %s and moves its data to %s-%[1]s. You can delete that directory later.", m.former.ID, packageDataDir)
		}
	}
	m.plan.addDelivery(delivery, updateBundle, m.members)
	if len(added) > 0 {
		m.starter().addStepsAfterInstallation(added)
	}
	m.plan.run("rm -f %s %s", printable.ShellWord(m.previousSite()), printable.ShellWord(saved))
	switch {
	case len(added) > 0 && m.Kubeadm != "":
		m.plan.spent = nil // the user runs kubeadm join in between
		m.Out.Remove(m.script())
	case len(added) > 0 && m.former != nil: // other nodes may be lost too
		m.plan.run("%s --wait-for %s", m.plan.statusCommand(), added[0].ID)
	default:
		m.plan.run("%s", m.plan.statusCommand())
	}
	return nil
}

// undoCommand returns the command that restores a list of nodes, also in the clients' files, and deletes the scripts of its change.
func (d *Dir) undoCommand(previous string, scripts ...string) string {
	command := "mv " + printable.ShellWord(previous) + " " + printable.ShellWord(filepath.Join(d.Place.Dir, siteFile)) + " && rm -f"
	for _, script := range append([]string{d.script()}, scripts...) {
		command += " " + printable.ShellWord(script)
	}
	return command + " && leasehold pki renew --clients" + d.placeFlags()
}

// addRestoreSteps starts the replacement of the only node from a backup. There is no quorum for a delivery, so it saves no script.
func (m *Membership) addRestoreSteps(node Node) error {
	current, saved := filepath.Join(m.Place.Dir, siteFile), siteFile+".before-"+node.ID // previousSite would stand for an unfinished script
	previous, err := smallfile.Read(current)
	m.Out.Put(saved, previous, 0o644)
	for _, stale := range append(m.memberScripts(), m.script(), m.previousSite()) {
		m.Out.Remove(stale)
	}
	if !m.adopted() {
		m.note("warning: %s contains the default settings and RBAC rules; any changes that you made to them are not included", node.fileName(firstBundle))
	}
	m.note("note: if %s still works, you can move the cluster to the new host without losing writes:\n  1. undo this command, as shown below\n  2. add the new host with `leasehold init --join`, without --replace, and run `leasehold config deliver`\n  3. run `leasehold init --remove %[1]s`, and run `leasehold config deliver` again", m.former.ID)
	m.note("to undo this while %s still has its data: %s", m.former.ID, m.undoCommand(saved))
	m.plan.comment("%s was the only node, so these steps restore a backup. Name your backup file leases.backup. All writes since that backup are lost.", m.former.ID)
	if !m.cluster.local(node) {
		m.plan.run("scp leases.backup %s", node.scpHome())
	}
	m.starter().addStartSteps(firstBundle, []Node{node}, fmt.Sprintf("leasehold snapshot restore leases.backup --config %s --former-members %s",
		m.cluster.home(node).Resolve(bundle.SettingsFile), printable.ShellWord(m.former.peer().String())))
	m.plan.run("%s", m.plan.statusCommand())
	return err
}

// starter adds the steps that install and start nodes.
type starter struct {
	*Dir
	join    bool
	kubeadm string
}

func (m *Membership) starter() starter { return starter{&m.Dir, m.Join, m.Kubeadm} }

// addStartSteps runs the commands beforeStart on each host, as steps of their own, so that the user can repeat one that has failed.
func (d starter) addStartSteps(kind string, nodes []Node, beforeStart ...string) {
	if d.cluster.NoPackage {
		d.plan.comment("Install each bundle. This creates a directory for the configuration, data and log of the node.")
	} else {
		d.plan.comment("Each new host needs the leasehold package. Copy and install the bundles, and start the services:")
	}
	for _, node := range nodes {
		if !d.cluster.local(node) {
			d.plan.add(copyToHost{node, kind})
		}
	}
	for _, node := range nodes {
		file := node.fileName(kind)
		install := "leasehold config install " + file
		if !d.cluster.local(node) {
			install += " && rm " + file
		}
		sudo, commands := "", append([]string{install}, beforeStart...)
		if !d.cluster.NoPackage {
			sudo = "sudo "
			commands[len(commands)-1] += " && " + d.startCommand()
		}
		for _, command := range commands {
			d.plan.add(onHost{node, sudo + command})
		}
	}
	d.addStepsAfterInstallation(nodes)
}

// startCommand returns the command that follows the first installation on a host with the package.
func (d starter) startCommand() string {
	start := "sudo systemctl enable --now leasehold"
	switch {
	case d.kubeadm != "" && d.join: // kube-apiserver needs the proxy to start, and the node needs a certificate that kubeadm join creates
		start = "sudo mkdir -p " + kubeadmPatches + " && leasehold kubernetes patch probes | sudo tee " + kubeadmPatches + "/kube-apiserver-leasehold.yaml" +
			" && sudo systemctl enable --now leasehold-etcd-proxy"
	case d.kubeadm != "":
		start = d.afterCopyingEtcdClient("sudo systemctl enable --now leasehold-etcd-proxy")
	}
	if d.startsProxies() {
		start += " leasehold-proxy"
	}
	return start
}

// afterCopyingEtcdClient puts the copy before a command, unless the settings remove the one that names the key.
func (d starter) afterCopyingEtcdClient(command string) string {
	const key = "move-etcd-key"
	if shared, err := d.sourceSettings(""); err == nil && shared.Has(key) && shared.Value(key) == "" {
		return command
	}
	return copyEtcdClient + " && " + command
}

func (d starter) addStepsAfterInstallation(nodes []Node) {
	if d.cluster.NoPackage {
		d.addStepsWithoutPackage(nodes)
		return
	}
	if d.kubeadm != "" && d.join {
		d.plan.comment("Now run kubeadm join --control-plane --patches %s on each new host. Then start its node:", kubeadmPatches)
		for _, node := range nodes {
			d.plan.add(onHost{node, d.afterCopyingEtcdClient("sudo systemctl enable --now leasehold")})
		}
	}
	if d.cluster.proxiesBalance() {
		d.plan.comment("Each host runs a load balancer on port %d. Point %s at a virtual IP address that fails over between the hosts.", d.cluster.Balancers[0].port, d.cluster.Balancers[0].host)
	} else if len(d.cluster.Balancers) > 0 {
		d.plan.comment("Configure your load balancer at %s to forward TCP to the nodes, with /readyz as the health check.", d.cluster.Balancers[0].host)
	}
	if len(d.cluster.Balancers) > 0 {
		d.plan.comment("Clients of the load balancer need HTTP2_READ_IDLE_TIMEOUT_SECONDS=2 and HTTP2_PING_TIMEOUT_SECONDS=2 in their environment. See docs/operations/balancers.md.")
	}
}

// startsProxies reports whether the nodes' hosts run leasehold-proxy: behind a shared address, or else for their own clients.
func (d starter) startsProxies() bool {
	if len(d.cluster.Balancers) > 0 {
		return d.cluster.proxiesBalance()
	}
	return d.kubeadm == "" && !slices.ContainsFunc(d.cluster.Nodes, func(node Node) bool { return node.uses(proxyPort) })
}

// startWithoutPackage returns a command that starts a node unless it is running. setsid, which macOS lacks, keeps Ctrl-C in the calling
// script from reaching the node. At the end of a pipeline, setsid is no group leader and so does not fork, which keeps $! correct.
func (d starter) startWithoutPackage(node Node) string {
	return fmt.Sprintf(`kill -0 $(cat %s/pid 2>/dev/null) 2>/dev/null && echo "not started, because the process in %[1]s/pid is running" || `+
		`{ : | nohup $(command -v setsid) leasehold serve --config %[1]s/serve.yaml >>%[1]s/log 2>&1 & echo $! >%[1]s/pid; }`, d.cluster.home(node))
}

// addStepsWithoutPackage keeps installing and starting apart, so that the user can repeat the start.
func (d starter) addStepsWithoutPackage(nodes []Node) {
	s := d.cluster
	d.plan.comment("Start each node. Nodes do not restart automatically: after an exit or a reboot, run the same command again.")
	for _, node := range nodes {
		d.plan.add(onHost{node, d.startWithoutPackage(node)})
	}
	d.plan.comment("To stop a node later, run the matching command on its host, in the same directory:")
	for _, node := range nodes {
		d.plan.comment("  kill $(cat %s/pid)", s.home(node))
	}
	if len(s.Balancers) > 0 {
		d.plan.comment("Run a load balancer on %s, with a copy of %s:", s.Balancers[0].host, proxyKubeconfig)
		d.plan.comment("  leasehold proxy --listen %s --kubeconfig %s", printable.ShellWord(s.Balancers[0].listener().String()), s.home(nodes[0]).Name(proxyKubeconfig))
	}
}
