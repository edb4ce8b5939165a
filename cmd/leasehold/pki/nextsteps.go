package pki

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
)

const (
	kubeadmPatches = "/etc/kubernetes/patches"
	copyEtcdClient = "sudo install -o leasehold -m 600 " + kubeadmPKI + "/apiserver-etcd-client.crt " + kubeadmPKI + "/apiserver-etcd-client.key /etc/leasehold/etcd/"
	waitForCluster = "leasehold status --kubeconfig " + adminFile + " --wait 1m"
)

// tellSteps prints what to do with the bundles, as a shell script. Its comments have no quotes, lone brackets or operators: an
// interactive zsh does not take them for comments.
func (i *installation) tellSteps(out io.Writer, bundles []*bundle) {
	line := func(format string, args ...any) { fmt.Fprintf(out, format+"\n", args...) }
	if i.former != nil {
		i.tellRemovalSteps(line, bundles[0].node)
	} else if len(i.members) == 1 {
		i.tellFirstNodeStep(line)
	}
	i.tellStartSteps(line, bundles)
	dir := i.placeFlags()
	switch {
	case i.join:
		i.tellBackendSteps(line, bundles[0].node)
		line("# Update the list of nodes in the admin kubeconfig. Do the same for every other user, and copy each file to its client.")
		line("leasehold kubeconfig%s --user admin --force", dir)
		switch {
		case i.kubeadm != "":
		case i.former != nil: // other nodes may be lost too
			line("# Wait until the new node is ready:")
			line("%s --wait-for %s", waitForCluster, bundles[0].node.ID)
		default:
			line("# Wait until the cluster is healthy:")
			line("%s", waitForCluster)
		}
	case i.kubeadm != "":
		line("# Leasehold is not started yet. Continue with Prepare in docs/migrate/live-migration.md.")
	default:
		line("# Wait until the cluster is healthy:")
		line("%s", waitForCluster)
		line("# Create a kubeconfig for each job. --lock names the only Lease that it may hold, so replace scheduler with the name of your job:")
		line("leasehold kubeconfig%s --user scheduler --lock scheduler", dir)
		line("# Run the job like this, on any host that has a copy of that file:")
		line("#   leasehold lock scheduler --kubeconfig scheduler.kubeconfig -- COMMAND")
		line("# leasehold lock and leaselock.LoadConfig fail over by themselves. Any other client needs a proxy on its own machine.")
		line("# This creates the kubeconfig of such a client, and prints how to start its proxy:")
		line("#   leasehold kubeconfig%s --user app --lock app --local-proxy", dir)
		line("# To make leasehold and kubectl act as the administrator of this cluster in the current shell:")
		line(`export KUBECONFIG="$PWD/%s"`, adminFile)
	}
}

func (i *installation) tellStartSteps(line func(string, ...any), bundles []*bundle) {
	if i.site.NoPackage {
		tellStepsWithoutPackage(line, bundles)
	} else {
		i.tellStepsWithPackage(line, bundles)
	}
	line("# Delete your copies of the bundles afterwards. The other files contain keys too: keep them secret and out of git.")
}

// placeFlags returns the flags by which leasehold kubeconfig finds the CA, each after a space.
func (i *installation) placeFlags() (flags string) {
	if i.place.dir != "pki" {
		flags = " --dir " + printable.ShellWord(i.place.dir)
	}
	if i.place.ca.Cert != "" {
		flags += " --ca-cert " + printable.ShellWord(i.place.ca.Cert) + " --ca-key " + printable.ShellWord(i.place.ca.Key)
	}
	return flags
}

// tellRenewalSteps prints what to do with renewed bundles, like tellSteps.
func (i *installation) tellRenewalSteps(out io.Writer, bundles []*bundle) {
	line := func(format string, args ...any) { fmt.Fprintf(out, format+"\n", args...) }
	line("# Unpack each bundle on its host. The nodes reload the certificates without a restart.")
	for _, b := range bundles {
		unpack := fmt.Sprintf("sudo tar -C /etc -xf %s && rm %[1]s", b.fileName())
		if i.site.NoPackage {
			unpack = "tar -xf " + b.fileName()
		} else if exists(i.etcdDir(b.node)) {
			unpack += " && " + copyEtcdClient
		}
		b.tellCopy(line)
		line("%s", i.site.on(b.node, unpack))
	}
	line("# Delete your copies of the bundles afterwards. Renew the admin kubeconfig, and then those of the other users:")
	line("leasehold kubeconfig%s --user admin --force", i.placeFlags())
}

// tellRemovalSteps prints how to remove the node that next replaces. Repeating them does not harm next: it has another ID, and mkdir fails.
func (i *installation) tellRemovalSteps(line func(string, ...any), next siteNode) {
	id := i.former.ID
	remove := fmt.Sprintf("leasehold cluster remove %s --ignore-not-found --kubeconfig %s", id, adminFile)
	line("# Remove %s from the cluster, if it is still a member. This needs a quorum. If it is rejected, stop here.", id)
	switch {
	case !next.API.sameHost(i.former.API):
		line("%s", remove)
	case i.site.NoPackage:
		line("%s", remove)
		line("# If %s is still running, stop it, and wait until it has exited before you start %s.", id, next.ID)
	default:
		aside := packageDataDir + "-" + id
		line("# %s needs an empty data directory. With the package installed, the second half moves any data of %s to %s,", next.ID, id, aside)
		line("# which you can delete later.")
		line("%s && %s", remove, i.site.on(next, fmt.Sprintf(`sudo mkdir -m 700 %s && sudo systemctl stop leasehold && `+
			`sudo find %s/ -mindepth 1 -maxdepth 1 -exec mv -t %[1]s {} +`, aside, packageDataDir)))
	}
}

// tellFirstNodeStep prints the command that gives join to a cluster's only node. The command is safe to repeat.
func (i *installation) tellFirstNodeStep(line func(string, ...any)) {
	first := &bundle{site: i.site, node: i.members[0]}
	peers := (&site{Nodes: i.site.Nodes[1:]}).list(func(n siteNode) string { return n.API.plus(peerOffset).String() })
	sudo := "sudo "
	if i.site.NoPackage {
		sudo = ""
	}
	add := fmt.Sprintf(`%[1]sgrep -q "^join:" %[2]s || printf "\njoin: \"%%s\"\n" "%[3]s" | %[1]stee -a %[2]s`, sudo, first.at("serve.yaml"), peers)
	line("# Add join to the configuration of %s, so that it cannot bootstrap a second cluster if it loses its data. No restart is needed.", first.node.ID)
	line("%s", i.site.on(first.node, add))
}

// tellBackendSteps prints how the load balancers learn of the new nodes, of which added is the first.
func (i *installation) tellBackendSteps(line func(string, ...any), added siteNode) {
	if i.former != nil && i.former.API == added.API {
		line("# The address of the node is unchanged, so the load balancers need no change.")
		return
	}
	if i.startsProxies() && !i.site.NoPackage {
		line("# Update the load balancers on the other hosts. Their clients reconnect.")
		for _, member := range i.members {
			update := i.site.on(member, fmt.Sprintf(`sudo sed -i "s/--backends [^ \"]*/--backends %s/" /etc/leasehold-proxy/proxy.env && `+
				`sudo systemctl try-restart leasehold-proxy`, i.site.backends()))
			if i.former != nil { // that host may be lost too
				update += fmt.Sprintf(` || echo "repeat this step unless %s is lost"`, member.API.host)
			}
			line("%s", update)
		}
	}
	if i.kubeadm != "" {
		line("# Copy /etc/leasehold-proxy/etcd-proxy.env from %s to the other hosts, and restart leasehold-etcd-proxy on one at a time.", added.API.host)
	}
	line("# For each client with a proxy on its own machine, repeat leasehold kubeconfig with --local-proxy --force, and install its files again.")
	line("# If you run a load balancer of your own, set its backends to these nodes. For leasehold proxy, restart it with:")
	line("#   --backends %s", printable.ShellWord(i.site.backends()))
}

func (i *installation) tellStepsWithPackage(line func(string, ...any), bundles []*bundle) {
	start := "sudo systemctl enable --now leasehold"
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
	line("# Install the leasehold package on each host. Then copy and unpack the bundles, and start the services:")
	for _, b := range bundles {
		b.tellCopy(line)
	}
	for _, b := range bundles {
		unpack := fmt.Sprintf("sudo tar -C /etc -xf %s && rm %[1]s && %s", b.fileName(), start)
		if i.former != nil && b.node.API.sameHost(i.former.API) { // a node that is still a member keeps its files
			unpack = fmt.Sprintf("ls -d %s-%s && %s", packageDataDir, i.former.ID, unpack)
		}
		line("%s", i.site.on(b.node, unpack))
	}
	if i.kubeadm != "" && i.join {
		line("# Now run kubeadm join --control-plane --patches %s on each new host. Then start its node:", kubeadmPatches)
		for _, b := range bundles {
			line("%s", i.site.on(b.node, copyEtcdClient+" && sudo systemctl enable --now leasehold"))
		}
		line("# Add the new hosts to move-etcd-endpoints in the serve.yaml of the other nodes.")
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

// tellStepsWithoutPackage keeps unpacking and starting apart, so that a restart does not replace renewed certificates.
func tellStepsWithoutPackage(line func(string, ...any), bundles []*bundle) {
	line("# Unpack each bundle. A node keeps its configuration, data and log in the directory that this creates.")
	for _, b := range bundles {
		b.tellCopy(line)
		line("%s", b.site.on(b.node, "tar -xf "+b.fileName()))
	}
	line("# Start each node. Nothing restarts it: after it has exited, or after a reboot, run its line again.")
	for _, b := range bundles {
		start := fmt.Sprintf("nohup leasehold serve --config %s >>%s 2>&1 & echo $! >%s", b.at("serve.yaml"), b.at("log"), b.at("pid"))
		line("%s", b.site.on(b.node, start))
	}
	line("# To stop a node later, run its line on its host, in the same directory:")
	for _, b := range bundles {
		line("#   kill $(cat %s)", b.at("pid"))
	}
	if b := bundles[0]; len(b.site.Balancers) > 0 {
		line("# Run a load balancer on %s, with a copy of ca.crt:", b.site.Balancers[0].host)
		flags := strings.Fields(b.proxyFlags(b.site.Balancers[0].listener(), b.at("ca.crt")))
		for i := range flags {
			flags[i] = printable.ShellWord(flags[i])
		}
		line("#   leasehold proxy %s", strings.Join(flags, " "))
	}
}

// on returns the step that runs a command on a node's host. The command must have no single quote.
func (s *site) on(node siteNode, command string) string {
	switch {
	case s.local(node):
		return command
	case s.NoPackage:
		return fmt.Sprintf("ssh -n %s '%s'", node.login(node.API.host), command)
	}
	return fmt.Sprintf("ssh -t %s '%s'", node.login(node.API.host), command) // sudo may ask for a password
}

// local reports whether a node's steps run in the working directory, without ssh.
func (s *site) local(node siteNode) bool { return s.NoPackage && node.API.loopback() }

func (b *bundle) tellCopy(line func(string, ...any)) {
	host := b.node.API.host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	if !b.site.local(b.node) {
		line("scp %s %s", b.fileName(), printable.ShellWord(b.node.login(host)+":"))
	}
}
