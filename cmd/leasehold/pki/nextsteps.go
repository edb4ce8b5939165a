package pki

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

const (
	kubeadmPatches = "/etc/kubernetes/patches"
	copyEtcdClient = "sudo install -o leasehold -m 600 " + kubeadmPKI + "/apiserver-etcd-client.crt " + kubeadmPKI + "/apiserver-etcd-client.key /etc/leasehold/etcd/"
)

// tellSteps prints what to do with the bundles, as a shell script. Its comments have no quotes or brackets: an interactive zsh does
// not take them for comments.
func (i *installation) tellSteps(out io.Writer, bundles []*bundle) {
	line := func(format string, args ...any) { fmt.Fprintf(out, format+"\n", args...) }
	if len(i.members) == 1 {
		i.tellFirstNodeStep(line)
	}
	if i.site.NoPackage {
		tellStepsWithoutPackage(line, bundles)
	} else {
		i.tellStepsWithPackage(line, bundles)
	}
	line("# Delete your copies of the bundles afterwards. The other files hold keys too: keep them secret and out of git.")
	dir := i.placeFlags()
	switch {
	case i.join:
		line("# Add the new nodes to the --backends of each balancer, and to the kubeconfigs:")
		line("leasehold kubeconfig%s --user admin --force", dir)
	case i.kubeadm != "":
		line("# Leasehold is not started yet. Go on with Prepare in docs/kubernetes.md.")
	default:
		line("# Wait for the cluster, and make a kubeconfig for a client that may hold one lock:")
		line("until leasehold status --kubeconfig %s; do sleep 2; done", adminFile)
		line("leasehold kubeconfig%s --user scheduler --lock scheduler", dir)
	}
}

// placeFlags returns the flags by which leasehold kubeconfig finds the CA, each after a space.
func (i *installation) placeFlags() (flags string) {
	if i.place.dir != "pki" {
		flags = " --dir " + shellWord(i.place.dir)
	}
	if i.place.ca.Cert != "" {
		flags += " --ca-cert " + shellWord(i.place.ca.Cert) + " --ca-key " + shellWord(i.place.ca.Key)
	}
	return flags
}

// tellRenewalSteps prints what to do with renewed bundles, like tellSteps.
func (i *installation) tellRenewalSteps(out io.Writer, bundles []*bundle) {
	line := func(format string, args ...any) { fmt.Fprintf(out, format+"\n", args...) }
	line("# Unpack each bundle on its host. The nodes need no restart.")
	for _, b := range bundles {
		unpack := fmt.Sprintf("sudo tar -C /etc -xf %s && rm %[1]s", b.fileName())
		if i.site.NoPackage {
			unpack = "tar -xf " + b.fileName()
		} else if exists(i.etcdDir(b.node)) {
			unpack += " && " + copyEtcdClient
		}
		if i.site.NoPackage && b.node.API.loopback() {
			line("%s", unpack)
			continue
		}
		line("scp %s %s", b.fileName(), scpTarget(b.node.API.host))
		line("ssh -t %s '%s'", b.node.API.host, unpack)
	}
	line("# Delete your copies of the bundles afterwards. Renew this kubeconfig, and those of the other users:")
	line("leasehold kubeconfig%s --user admin --force", i.placeFlags())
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
	line("# Add join to the configuration of %s, or it would bootstrap a second cluster if it lost its data. It needs no restart.", first.node.ID)
	switch {
	case !i.site.NoPackage:
		line("ssh -t %s '%s'", first.node.API.host, add)
	case first.node.API.loopback():
		line("%s", add)
	default:
		line("ssh -n %s '%s'", first.node.API.host, add)
	}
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
	if i.site.proxiesBalance() {
		start += " leasehold-proxy"
	}
	line("# With the package installed on each host:")
	for _, b := range bundles {
		line("scp %s %s", b.fileName(), scpTarget(b.node.API.host))
	}
	for _, b := range bundles {
		line("ssh -t %s 'sudo tar -C /etc -xf %s && rm %[2]s && %s'", b.node.API.host, b.fileName(), start)
	}
	if i.kubeadm != "" && i.join {
		line("# Now run kubeadm join --control-plane --patches %s on each new host. Then start its node:", kubeadmPatches)
		for _, b := range bundles {
			line("ssh -t %s '%s && sudo systemctl enable --now leasehold'", b.node.API.host, copyEtcdClient)
		}
		line("# Add the new hosts to move-etcd-endpoints in the serve.yaml of the other nodes.")
	}
	if i.site.proxiesBalance() {
		line("# Each host runs a balancer at port %d. Let %s lead to these hosts.", i.site.Balancers[0].port, i.site.Balancers[0].host)
	} else if len(i.site.Balancers) > 0 {
		line("# Let your balancer at %s pass TCP to the nodes and check their /readyz.", i.site.Balancers[0].host)
	}
}

func tellStepsWithoutPackage(line func(string, ...any), bundles []*bundle) {
	line("# Start each node. Its files and data are below the directory in which you do so.")
	for _, b := range bundles {
		start := fmt.Sprintf("tar -xf %s && { nohup leasehold serve --config %s >>%s 2>&1 & }", b.fileName(), b.at("serve.yaml"), b.at("log"))
		if b.node.API.loopback() {
			line("%s", start)
			continue
		}
		line("scp %s %s", b.fileName(), scpTarget(b.node.API.host))
		line("ssh -n %s '%s'", b.node.API.host, start)
	}
	if b := bundles[0]; len(b.site.Balancers) > 0 {
		line("# Run a balancer on %s, with a copy of ca.crt:", b.site.Balancers[0].host)
		flags := strings.Fields(b.proxyFlags(b.site.Balancers[0].listener(), b.at("ca.crt")))
		for i := range flags {
			flags[i] = shellWord(flags[i])
		}
		line("#   leasehold proxy %s", strings.Join(flags, " "))
	}
}

func scpTarget(host string) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return shellWord(host + ":")
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_./:,-]+$`)

// shellWord quotes a text for a POSIX shell, if it needs that.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
