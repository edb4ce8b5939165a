package pkidir

import (
	"fmt"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

// addFirstSteps starts a new cluster.
func (m *Membership) addFirstSteps() {
	m.request(pendingInstallation, "")
	if m.cluster.NoPackage { // the user needs the commands that start and stop a node
		m.plan.comment("To install and start the nodes, run: %s", m.deliverCommand())
		m.plan.comment("Or do that by hand, as follows.")
		m.starter().addStartSteps(m.cluster.Nodes)
		m.plan.comment("Delete your copies of the bundles afterwards. The other files contain keys too: keep them secret.")
		m.plan.run("rm -f %s", printable.ShellWord(m.pendingPath(pendingInstallation)))
	} else {
		m.plan.comment("Install the configuration on each host, and start its services. The hosts need the leasehold package.")
		m.plan.run("%s", m.deliverCommand())
	}
	m.addBalancerSteps()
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

// addChangeSteps asks for the delivery that adds and removes nodes.
func (m *Membership) addChangeSteps(added []Node) error {
	if len(added) > 0 {
		m.plan.comment("First install leasehold on each new host.")
	}
	for _, node := range added {
		former, replaces := m.cluster.occupant(node, m.retired)
		switch {
		case replaces && !m.cluster.NoPackage:
			m.plan.comment("The delivery stops the old node %s and moves its data to %s-%[1]s. You can delete that directory later.", former.ID, packageDataDir)
		case m.Kubeadm != "" && m.adopted(): // kube-apiserver needs the proxy to start, and the node needs a certificate that kubeadm join creates
			m.plan.run("%s %s", m.deliverCommand(), node.fileName(firstBundle))
			m.plan.runOn(node, m.starter().packageCommand())
			m.plan.comment("Now run kubeadm join --control-plane --patches %s on %s. The next delivery starts its node.", kubeadmPatches, node.API.host)
		}
	}
	m.plan.askForDelivery()
	if len(added) > 0 && m.Kubeadm != "" {
		m.plan.needsDelivery = false // the user must see all steps
	}
	if len(added) > 0 && len(m.cluster.Balancers) > 0 {
		m.note("also update the nodes behind the load balancer %s", m.cluster.Balancers[0].host)
	}
	return m.plan.addUpdates(updateBundle, m.members)
}

// addRestoreSteps starts the replacement of the only node from a backup.
func (m *Membership) addRestoreSteps(node Node) {
	former := m.retired[0]
	m.plan.comment("%s was the only node, and does not respond. If you can start it again, %s moves the cluster without losing writes.", former.ID, m.deliverCommand())
	m.plan.comment("Otherwise, these steps restore a backup. Name your backup file leases.backup. All writes since that backup are lost.")
	m.plan.copyTo(node, "leases.backup")
	m.starter().addStartSteps([]Node{node}, fmt.Sprintf("leasehold snapshot restore leases.backup --config %s --former-members %s",
		m.cluster.home(node).Resolve(bundle.SettingsFile), printable.ShellWord(former.peer().String())))
	m.plan.run("%s --wait-for %s", m.statusCommand(), node.ID)
}

// statusCommand selects the default kubeconfig if the administrator has moved adminFile.
func (d *Dir) statusCommand() string {
	if d.Out.Has(adminFile) {
		return "leasehold status --kubeconfig " + adminFile + " --wait 1m"
	}
	return "leasehold status --wait 1m"
}

func (m *Membership) addBalancerSteps() {
	s := m.cluster
	switch {
	case len(s.Balancers) == 0:
		return
	case s.NoPackage:
		m.plan.comment("Run a load balancer on %s, with a copy of %s:", s.Balancers[0].host, proxyKubeconfig)
		m.plan.comment("  leasehold proxy --listen %s --kubeconfig %s", printable.ShellWord(s.Balancers[0].listener().String()), s.home(s.Nodes[0]).Name(proxyKubeconfig))
		return
	case s.proxiesBalance():
		m.plan.comment("Each host runs a load balancer on port %d. Point %s at a virtual IP address that fails over between the hosts.", s.Balancers[0].port, s.Balancers[0].host)
	default:
		m.plan.comment("Configure your load balancer at %s to forward TCP to the nodes, with /readyz as the health check.", s.Balancers[0].host)
	}
	m.plan.comment("Clients of the load balancer need HTTP2_READ_IDLE_TIMEOUT_SECONDS=2 and HTTP2_PING_TIMEOUT_SECONDS=2 in their environment. See docs/operations/balancers.md.")
}

// addStartSteps installs first bundles and starts their nodes. It runs the commands beforeStart on each host, as steps of their own, so
// that the user can repeat one that has failed.
func (d starter) addStartSteps(nodes []Node, beforeStart ...string) {
	if d.cluster.NoPackage {
		d.plan.comment("Install each bundle. This creates a directory for the configuration, data and log of the node.")
	} else {
		d.plan.comment("Each new host needs the leasehold package. Copy and install the bundles, and start the services:")
	}
	for _, node := range nodes {
		d.plan.copyTo(node, node.fileName(firstBundle))
	}
	for _, node := range nodes {
		file := node.fileName(firstBundle)
		install := "leasehold config install " + file
		if !d.cluster.local(node) {
			install += " && rm " + file
		}
		sudo, commands := "", append([]string{install}, beforeStart...)
		if !d.cluster.NoPackage {
			sudo = "sudo "
			commands[len(commands)-1] += " && " + d.packageCommand()
		}
		for _, command := range commands {
			d.plan.runOn(node, sudo+command)
		}
	}
	switch {
	case d.cluster.NoPackage:
		d.addStepsWithoutPackage(nodes)
	case d.kubeadm != "" && d.join:
		d.plan.comment("Now run kubeadm join --control-plane --patches %s on each new host. Then start its node:", kubeadmPatches)
		for _, node := range nodes {
			d.plan.runOn(node, d.afterCopyingEtcdClient(startNode))
		}
	}
}

// addStepsWithoutPackage keeps installing and starting apart, so that the user can repeat the start.
func (d starter) addStepsWithoutPackage(nodes []Node) {
	d.plan.comment("Start each node. Nodes do not restart automatically: after an exit or a reboot, run the same command again.")
	for _, node := range nodes {
		d.plan.runOn(node, d.cluster.startWithoutPackage(node, "leasehold"))
	}
	d.plan.comment("To stop a node later, run the matching command on its host, in the same directory:")
	for _, node := range nodes {
		d.plan.comment("  %s", d.cluster.stopWithoutPackage(node))
	}
}
