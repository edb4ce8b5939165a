package pkidir

import (
	"fmt"
	"path"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

const (
	startNode      = "sudo systemctl enable --now leasehold"
	kubeadmPatches = "/etc/kubernetes/patches"
	copyEtcdClient = "sudo install -o leasehold -m 600 " + KubeadmPKI + "/apiserver-etcd-client.crt " + KubeadmPKI + "/apiserver-etcd-client.key /etc/leasehold/etcd/"
	// That key can read all Secrets, so a host that does without it, as after an offline migration, does not get it.
	renewEtcdClient = "if sudo test -e /etc/leasehold/etcd/apiserver-etcd-client.key && sudo test -e " + KubeadmPKI + "/apiserver-etcd-client.key; then " + copyEtcdClient + "; fi"
)

// starter has the shell commands that start a node on its host. Each can be repeated.
type starter struct {
	*Dir
	join    bool
	kubeadm string
}

func (m *Membership) starter() starter { return starter{&m.Dir, m.Join, m.Kubeadm} }

// deliveryCommand returns the command with which a delivery starts a node. program runs leasehold on its host.
func (d starter) deliveryCommand(node Node, program string) string {
	switch {
	case d.cluster.NoPackage:
		return "{ " + d.cluster.startWithoutPackage(node, program) + " }"
	case d.kubeadm != "" && d.join:
		return fmt.Sprintf(`%s && if sudo test -e %s/apiserver-etcd-client.key; then %s; else echo "%s: run kubeadm join --control-plane --patches %s on this host first"; false; fi`,
			d.packageCommand(), KubeadmPKI, d.afterCopyingEtcdClient(startNode), node.ID, kubeadmPatches)
	}
	return d.packageCommand()
}

// displaceCommand returns the command that frees a host of a retired node, for a new one with this data directory.
func (d starter) displaceCommand(former, node Node, dataDir string) string {
	if d.cluster.NoPackage {
		return fmt.Sprintf("while %s 2>/dev/null; do sleep 1; done", d.cluster.stopWithoutPackage(former))
	}
	// Until the host has the new node's settings, its data is that of the former one.
	return fmt.Sprintf(`sudo grep -Eqs "^id:[^a-z0-9]*%s\b" %s || { sudo systemctl stop leasehold && sudo mkdir -p -m 700 %[3]s && `+
		`if sudo test -d %[4]s; then sudo find %[4]s/ -mindepth 1 -maxdepth 1 -exec mv --backup=numbered -t %[3]s {} +; fi; }`,
		node.ID, d.cluster.home(node).Resolve(bundle.SettingsFile), printable.ShellWord(packageDataDir+"-"+former.ID), printable.ShellWord(path.Clean(dataDir)))
}

// packageCommand returns the command that follows the first installation on a host with the package.
func (d starter) packageCommand() string {
	start := startNode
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

// startsProxies reports whether the nodes' hosts run leasehold-proxy: behind a shared address, or else for their own clients.
func (d starter) startsProxies() bool {
	if len(d.cluster.Balancers) > 0 {
		return d.cluster.proxiesBalance()
	}
	return d.kubeadm == "" && !slices.ContainsFunc(d.cluster.Nodes, func(node Node) bool { return node.uses(proxyPort) })
}

// startWithoutPackage returns a command that ends in "&". A second process finds the pid file locked, and exits. setsid, which macOS lacks,
// keeps Ctrl-C in the calling script from reaching the node.
func (s *Cluster) startWithoutPackage(node Node, program string) string {
	return fmt.Sprintf(`: | nohup $(command -v setsid) %s serve --config %s/serve.yaml --pid-file %[2]s/pid >>%[2]s/log 2>&1 &`, program, s.home(node))
}

// stopWithoutPackage returns a command that signals nothing unless the node holds the lock of its pid file.
func (s *Cluster) stopWithoutPackage(node Node) string {
	return fmt.Sprintf("pkill -L -F %s/pid", s.home(node))
}

// logCommand says where a node's log is.
func (s *Cluster) logCommand(node Node) string {
	if s.NoPackage {
		return fmt.Sprintf("%s on %s", s.home(node).Name("log"), node.API.host)
	}
	return fmt.Sprintf("ssh -t %s sudo journalctl -u leasehold", node.login(node.API.host))
}
