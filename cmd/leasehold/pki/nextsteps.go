package pki

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
)

const (
	kubeadmPatches = "/etc/kubernetes/patches"
	copyEtcdClient = "sudo install -o leasehold -m 600 " + kubeadmPKI + "/apiserver-etcd-client.crt " + kubeadmPKI + "/apiserver-etcd-client.key /etc/leasehold/etcd/"
)

// addFirstSteps starts a new cluster.
func (i *installation) addFirstSteps() {
	i.addStartSteps(firstBundle, i.site.Nodes)
	i.spent = nil // the user chooses among the remaining steps
	line, dir := i.step, i.placeFlags()
	line("# Delete your copies of the bundles afterwards. The other files contain keys too: keep them secret and out of git.")
	if i.kubeadm != "" {
		line("# Leasehold is not started yet. Continue with Prepare in docs/migrate/live-migration.md.")
		return
	}
	line("# Wait until the cluster is healthy:")
	line("leasehold status --kubeconfig %s --wait 1m", adminFile)
	line("# Create a kubeconfig for each job. --lock names the only Lease that it may hold, so replace scheduler with the name of your job:")
	line("leasehold kubeconfig%s --user scheduler --lock scheduler", dir)
	line("# Run the job like this. If it runs on several hosts, create a user for each, so that you can revoke one.")
	line("#   leasehold lock scheduler --kubeconfig scheduler.kubeconfig -- COMMAND")
	line("# leasehold lock and leaselock.LoadConfig fail over by themselves. Any other client needs a proxy on its own machine.")
	line("# This creates the kubeconfig of such a client, and prints how to start its proxy:")
	line("#   leasehold kubeconfig%s --user app --lock app --local-proxy", dir)
	line("# To make leasehold and kubectl act as the administrator of this cluster in the current shell:")
	line(`export KUBECONFIG="$PWD/%s"`, adminFile)
}

// addChangeSteps removes the former node, if there is one, and starts the added ones. The steps can be repeated.
func (i *installation) addChangeSteps(added []siteNode) error {
	previous, err := smallfile.Read(filepath.Join(i.place.dir, siteFile))
	if err != nil {
		return err
	}
	i.out.put(i.previousSite(), previous, 0o644)
	saved := i.savedScript("")
	if i.pendingScript() != nil { // that one gets the first free name
		saved = i.savedScript(saved)
	}
	i.note("to undo this before the cluster has changed: mv %s %s && rm -f %s %s",
		printable.ShellWord(i.previousSite()), printable.ShellWord(filepath.Join(i.place.dir, siteFile)), printable.ShellWord(i.script()), printable.ShellWord(saved))
	kind := firstBundle
	if !i.adopted() {
		kind = updateBundle // the adoption creates it
		for _, node := range added {
			i.note("warning: %s has only the default settings and permissions; the steps use %s instead", node.fileName(firstBundle), node.fileName(kind))
			i.spent = append(i.spent, node.fileName(firstBundle))
		}
	}
	if err := i.addUpdates(updateBundle, i.members); err != nil {
		return err
	}
	if i.former != nil {
		if err := i.addRemovalSteps(added); err != nil {
			return err
		}
	}
	i.addMemberSteps()
	if len(added) > 0 {
		i.addStartSteps(kind, added)
	}
	i.step("rm -f %s", printable.ShellWord(i.previousSite()))
	i.step("# Update the list of nodes in the admin kubeconfig. Do the same for every other user, and copy each file to its client.")
	i.step("# Add --local-proxy for a client that has its own proxy. Also update any load balancer of your own.")
	i.addAdminStep()
	switch {
	case len(added) > 0 && i.kubeadm != "":
		i.spent = nil // the user runs kubeadm join in between
		i.out.remove(i.script())
	case len(added) > 0 && i.former != nil: // other nodes may be lost too
		i.step("%s --wait-for %s", statusCommand(), added[0].ID)
	default:
		i.step("%s", statusCommand())
	}
	return nil
}

func (i *installation) addRemovalSteps(added []siteNode) error {
	id := i.former.ID
	remove := fmt.Sprintf("leasehold cluster remove %s --ignore-not-found%s", id, adminFlag())
	i.step("# Remove %s from the cluster, if it is still a member. This needs a quorum. If it is rejected, stop here.", id)
	i.step("%s", remove)
	switch {
	case len(added) == 0 || !added[0].API.sameHost(i.former.API):
	case i.site.NoPackage:
		i.step("# If %s is still running, stop it, and wait until it has exited before you start %s.", id, added[0].ID)
	default:
		b, err := i.build(added[0])
		if err != nil {
			return err
		}
		settings, err := b.Home.Settings(b.Content)
		if err != nil {
			return err
		}
		data, aside := printable.ShellWord(path.Clean(settings.Value("data-dir"))), packageDataDir+"-"+id
		i.step("# %s needs an empty data directory. If %s is no longer a member, move its data to %s, which you can delete later.", added[0].ID, id, aside)
		i.step("%s >/dev/null && %s", remove, i.site.on(added[0], fmt.Sprintf(`test -d %s || { sudo systemctl stop leasehold && sudo mkdir -m 700 %[1]s && `+
			`if sudo test -d %[2]s; then sudo find %[2]s/ -mindepth 1 -maxdepth 1 -exec mv -t %[1]s {} +; fi; }`, aside, data)))
	}
	return nil
}

func (i *installation) addStartSteps(kind string, nodes []siteNode) {
	if i.site.NoPackage {
		i.step("# Install each bundle. A node keeps its configuration, data and log in the directory that this creates.")
	} else {
		i.step("# Each new host needs the leasehold package. Copy and install the bundles, and start the services:")
	}
	for _, node := range nodes {
		if !i.site.local(node) {
			i.step("%s", node.copyCommand(kind))
		}
	}
	if i.site.NoPackage {
		i.addStepsWithoutPackage(kind, nodes)
	} else {
		i.addStepsWithPackage(kind, nodes)
	}
}

func (i *installation) addStepsWithPackage(kind string, nodes []siteNode) {
	line, start := i.step, "sudo systemctl enable --now leasehold"
	switch {
	case i.kubeadm != "" && i.join: // kube-apiserver needs the proxy to start, and the node needs a certificate that kubeadm join creates
		start = "sudo mkdir -p " + kubeadmPatches + " && leasehold kubernetes patch probes | sudo tee " + kubeadmPatches + "/kube-apiserver-leasehold.yaml" +
			" && sudo systemctl enable --now leasehold-etcd-proxy"
	case i.kubeadm != "":
		start = copyEtcdClient + " && sudo systemctl enable --now leasehold-etcd-proxy"
	}
	if i.startsProxies() {
		start += " leasehold-proxy"
	}
	for _, node := range nodes {
		line("%s", i.site.on(node, i.installCommand(node, kind)+" && "+start))
	}
	if i.kubeadm != "" && i.join {
		line("# Now run kubeadm join --control-plane --patches %s on each new host. Then start its node:", kubeadmPatches)
		for _, node := range nodes {
			line("%s", i.site.on(node, copyEtcdClient+" && sudo systemctl enable --now leasehold"))
		}
	}
	if i.site.proxiesBalance() {
		line("# Each host runs a load balancer on port %d. Point %s at a virtual IP address that fails over between the hosts.", i.site.Balancers[0].port, i.site.Balancers[0].host)
	} else if len(i.site.Balancers) > 0 {
		line("# Configure your load balancer at %s to forward TCP to the nodes, with /readyz as the health check.", i.site.Balancers[0].host)
	}
	if len(i.site.Balancers) > 0 {
		line("# Clients of that address need HTTP2_READ_IDLE_TIMEOUT_SECONDS=2 and HTTP2_PING_TIMEOUT_SECONDS=2. See docs/operations/balancers.md.")
	}
}

// startsProxies reports whether the nodes' hosts run leasehold-proxy: behind a shared address, or else for their own clients.
func (i *installation) startsProxies() bool {
	if len(i.site.Balancers) > 0 {
		return i.site.proxiesBalance()
	}
	return i.kubeadm == "" && !slices.ContainsFunc(i.site.Nodes, func(node siteNode) bool { return node.uses(proxyPort) })
}

// addStepsWithoutPackage keeps installing and starting apart, so that the user can repeat the start.
func (i *installation) addStepsWithoutPackage(kind string, nodes []siteNode) {
	line, s := i.step, i.site
	for _, node := range nodes {
		line("%s", s.on(node, i.installCommand(node, kind)))
	}
	line("# Start each node. Nothing restarts it: after it has exited, or after a reboot, run its line again.")
	for _, node := range nodes {
		start := fmt.Sprintf("nohup leasehold serve --config %s/serve.yaml >>%[1]s/log 2>&1 & echo $! >%[1]s/pid", s.home(node))
		if i.join { // the script may be repeated
			start = fmt.Sprintf(`kill -0 "$(cat %s/pid 2>/dev/null)" 2>/dev/null && echo "not started, because the process in %[1]s/pid is running" || { %s; }`, s.home(node), start)
		}
		line("%s", s.on(node, start))
	}
	line("# To stop a node later, run its line on its host, in the same directory:")
	for _, node := range nodes {
		line("#   kill $(cat %s/pid)", s.home(node))
	}
	if len(s.Balancers) > 0 {
		line("# Run a load balancer on %s, with a copy of %s:", s.Balancers[0].host, proxyKubeconfig)
		line("#   leasehold proxy --listen %s --kubeconfig %s", printable.ShellWord(s.Balancers[0].listener().String()), s.home(nodes[0]).Name(proxyKubeconfig))
	}
}
