package pki

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// firstRights is for hosts that may still run v0.4.0, which rejects an empty directory of RBAC files.
//
//go:embed operators.yaml
var firstRights []byte

// The directories that leasehold.service may write to without a drop-in.
const (
	packageDataDir   = "/var/lib/leasehold"
	packageBackupDir = "/var/lib/leasehold-backups"
	packageLogDir    = "/var/log/leasehold"
)

// The ends of the names of a host's files in the working directory.
const (
	firstBundle   = ".tar"
	renewedBundle = "-renewed.tar"
	updateBundle  = ".bundle"
	hostExport    = ".leasehold-export"
)

// fileName has no colon, which tar and scp take for the end of a host's name.
func (n siteNode) fileName(kind string) string {
	name := strings.ReplaceAll(n.API.host, ":", "_")
	if n.API.port != apiPort {
		name += "_" + strconv.Itoa(n.API.port)
	}
	return name + kind
}

func (s *site) home(node siteNode) bundle.Home { return bundle.HomeOf(node.ID, !s.NoPackage) }

// addBundles adds the bundles of nodes to the output. They include the other files that are about to be written.
func (i *installation) addBundles(kind string, nodes ...siteNode) error {
	for _, node := range nodes {
		b, err := i.build(node)
		if err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		if i.check != nil {
			warnings, err := b.Check(i.check)
			if err != nil {
				return err
			}
			i.note("%s", warnings)
		}
		if err := i.recordBuild(b); err != nil {
			return err
		}
		data, err := b.Encode(kind != firstBundle)
		if kind == renewedBundle && !i.adopted() {
			maps.DeleteFunc(b.Content, func(name string, _ []byte) bool { return b.Home.PairOf(name) == "" })
			data, err = bundle.Archive(b.Content, b.Created)
		}
		if err != nil {
			return err
		}
		if name := node.fileName(kind); kind != firstBundle || i.isObsolete(node) {
			i.out.put(name, data, 0o600)
		} else {
			i.out.files = append(i.out.files, outputFile{name, data, 0o600})
		}
	}
	return nil
}

// isObsolete reports whether the file for the first bundle of a node is the bundle of one that this directory no longer lists.
func (i *installation) isObsolete(node siteNode) bool {
	data, _ := i.out.read(node.fileName(firstBundle)) // writing reports a file that is in the way
	if b, err := bundle.Decode(data); err == nil {
		built, _ := i.builds(b.Node)
		return i.site.node(b.Node) == nil && slices.Contains(built, b.ID())
	}
	return slices.ContainsFunc(i.site.retired, func(former siteNode) bool { return former.API == node.API })
}

// buildsFile, in --dir, has a line "NODE ID" for each bundle that was built there. It tells an outdated copy from the current one.
const buildsFile = "bundles.txt"

// builds returns the IDs of a node's bundles.
func (i *installation) builds(node string) (ids []string, err error) {
	data, err := i.out.read(filepath.Join(i.place.dir, buildsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range strings.Lines(string(data)) {
		if fields := strings.Fields(line); len(fields) == 2 && fields[0] == node {
			ids = append(ids, fields[1])
		}
	}
	return ids, err
}

// recordBuild adds a bundle to buildsFile, and sets its history.
func (i *installation) recordBuild(b *bundle.Bundle) (err error) {
	if b.History, err = i.builds(b.Node); err != nil || len(b.History) > 0 && b.History[len(b.History)-1] == b.ID() {
		return err
	}
	b.History = append(b.History, b.ID())
	path := filepath.Join(i.place.dir, buildsFile)
	data, _ := i.out.read(path) // builds has read it, or it is missing
	i.out.put(path, fmt.Appendf(data, "%s %s\n", b.Node, b.ID()), 0o644)
	return nil
}

// build returns the bundle of a node. Until the hosts' settings are adopted, it has the defaults, which v0.4.0 can read too.
func (i *installation) build(node siteNode) (*bundle.Bundle, error) {
	home := i.site.home(node)
	files, err := i.defaults(node)
	if err != nil {
		return nil, err
	}
	if !i.adopted() {
		files[home.Name(bundle.RightsDir, "operators.yaml")] = firstRights
	} else if err := i.applySource(node, files); err != nil {
		return nil, err
	}
	if err := i.addBackends(node, files); err != nil {
		return nil, err
	}
	b, err := bundle.New(node.ID, home, files, time.Now())
	b.Adopted = node.Adopted
	return b, err
}

// defaults returns a node's certificates, and the settings that follow from the list of nodes.
func (i *installation) defaults(node siteNode) (bundle.Files, error) {
	home, kubeadm := i.site.home(node), i.hasEtcdPort(node)
	files := bundle.Files{home.Name(bundle.SettingsFile): i.site.settings(node, kubeadm).YAML()}
	names := []string{"server.key", "server.crt", "peer.key", "peer.crt", "peer-ca.crt", "ca.crt"}
	if i.out.has(i.kept(node, "server-ca.crt")) {
		names = append(names, "server-ca.crt")
	}
	serverCA := home.Name(names[len(names)-1])
	if kubeadm {
		names = append(names, "etcd/server.key", "etcd/server.crt", "etcd/ca.crt")
	}
	for _, name := range names {
		data, err := i.out.read(i.kept(node, name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s does not exist; restore it from a backup, or create it with leasehold pki node --force", i.kept(node, name))
		}
		if err != nil {
			return nil, err
		}
		files[home.Name(name)] = data
	}
	if home.Packaged() {
		files[bundle.ProxyCA] = files[serverCA]
		files[bundle.ProxyEnv] = proxyEnv("proxy", i.site.listenFlag(bundle.ProxyEnv))
	}
	if kubeadm {
		files[bundle.EtcdProxyEnv] = proxyEnv("etcd-proxy", i.site.listenFlag(bundle.EtcdProxyEnv))
	}
	return files, nil
}

// kept returns where --dir has the certificate or key that a node has under name.
func (i *installation) kept(node siteNode, name string) string {
	if base, ok := strings.CutPrefix(name, "etcd/"); ok {
		return filepath.Join(i.place.dir, "etcd-"+node.ID, base)
	}
	return filepath.Join(i.place.dir, node.ID, name)
}

func (i *installation) hasEtcdPort(node siteNode) bool {
	return i.out.has(i.kept(node, "etcd/server.crt"))
}

func proxyEnv(service, flags string) []byte {
	return fmt.Appendf(nil, "# The flags of leasehold-%s.service; see leasehold-proxy(1).\nPROXY_FLAGS=%q\n", service, flags)
}

func (s *site) listenFlag(env string) string {
	if env == bundle.EtcdProxyEnv {
		return "--listen " + address{"127.0.0.1", etcdProxyPort}.String()
	}
	return "--listen " + s.proxy().String()
}

// addBackends tells the host's proxies about the nodes: in a kubeconfig, which they reload, unless their other flags rule that out.
func (i *installation) addBackends(node siteNode, files bundle.Files) (err error) {
	s, name, ca := i.site, bundle.ProxyKubeconfig, files[bundle.ProxyCA]
	if home := s.home(node); s.NoPackage {
		name, ca = home.Name(proxyKubeconfig), slices.Concat(files[home.Name("ca.crt")], files[home.Name("server-ca.crt")])
	}
	if files[name], err = kubeconfig.Encode(s.contexts(s.loopbackProxy().url()), ca, "proxy", ""); err != nil {
		return fmt.Errorf("%s: %w", i.kept(node, "ca.crt"), err)
	}
	ports := s.list(i.etcdPort)
	if same := slices.Compact(strings.Split(ports, ",")); len(same) == 1 {
		ports = same[0]
	}
	for env, forward := range map[string]string{bundle.ProxyEnv: "", bundle.EtcdProxyEnv: " --forward-port " + ports} {
		if files[env] == nil {
			continue
		}
		files[env] = bundle.EditProxyFlags(bundle.WithoutBackends(files[env]), func(flags string) string {
			if !strings.Contains(flags, "--listen") {
				flags = strings.TrimSpace(s.listenFlag(env) + " " + flags)
			}
			switch {
			case strings.Contains(flags, "--kubeconfig"):
			case strings.Contains(flags, "--ca-file"):
				flags += " --backends " + s.backends()
			case strings.Contains(forward, ","), !i.adopted():
				flags += " --ca-file /etc/" + bundle.ProxyCA + " --backends " + s.backends()
			default:
				flags += " --kubeconfig /etc/" + name
			}
			return flags + forward
		})
	}
	return nil
}

// etcdPort returns the port of a node's etcd-listen.
func (i *installation) etcdPort(node siteNode) string {
	for _, id := range []string{node.ID, ""} {
		if settings, err := i.sourceSettings(id); err == nil { // building that node's bundle reports an error
			if _, port, err := net.SplitHostPort(settings.Value("etcd-listen")); err == nil {
				return port
			}
		}
	}
	return strconv.Itoa(node.API.port + etcdOffset)
}

// proxyKubeconfig lists the nodes for a proxy that runs without the package.
const proxyKubeconfig = "proxy.kubeconfig"

func (s *site) settings(node siteNode, kubeadm bool) *bundle.Settings {
	settings := &bundle.Settings{Header: "# The flags of leasehold serve; see leasehold-serve(1).\n" +
		"# Change them where you ran leasehold init; see leasehold-config(1)."}
	set, api := settings.Set, node.API
	set("id", node.ID)
	if s.NoPackage {
		set("data-dir", "data")
		set("identity", node.ID) // the default, the machine's name, may be that of another node too
	} else {
		set("data-dir", packageDataDir)
	}
	set("listen", api.listener().String())
	set("advertise-url", api.url())
	set("tls-cert-file", "server.crt")
	set("tls-private-key-file", "server.key")
	set("client-ca-file", "ca.crt")
	set("rbac-path", bundle.RightsDir)
	set("peer-listen", api.plus(peerOffset).listener().String())
	set("peer-cert-file", "peer.crt")
	set("peer-key-file", "peer.key")
	set("peer-ca-file", "peer-ca.crt")
	s.setMembers(settings, node)
	if kubeadm {
		set("etcd-listen", api.plus(etcdOffset).listener().String())
		set("etcd-cert-file", "etcd/server.crt")
		set("etcd-key-file", "etcd/server.key")
		set("etcd-client-ca-file", "etcd/ca.crt")
		set("etcd-client-names", EtcdClientName)
		set("move-etcd-endpoints", s.etcdEndpoints())
		set("move-etcd-cacert", "etcd/ca.crt")
		set("move-etcd-cert", bundle.EtcdClient+".crt")
		set("move-etcd-key", bundle.EtcdClient+".key")
	}
	settings.MapPaths(s.home(node).Resolve)
	return settings
}

// setMembers sets the keys that list the members.
// It omits peer-advertise: a clone would keep that address despite a new initial-cluster, and would not notice that it is a clone.
func (s *site) setMembers(settings *bundle.Settings, node siteNode) {
	all, others := map[string]string{}, []string{}
	for _, member := range s.Nodes {
		if all[member.ID] = member.peer().String(); member.ID != node.ID {
			others = append(others, all[member.ID])
		}
	}
	settings.Set("initial-cluster", all)
	if node.Joined && len(others) > 0 {
		settings.Set("join", strings.Join(others, ","))
	}
}

// etcdEndpoints begins with the host's own member. kubeadm's certificate for etcd always names loopback, but not every name of its host.
func (s *site) etcdEndpoints() string {
	endpoints := []string{address{"127.0.0.1", 2379}.url()}
	for _, node := range s.Nodes {
		if node.API.host != "127.0.0.1" {
			endpoints = append(endpoints, address{node.API.host, 2379}.url())
		}
	}
	return strings.Join(endpoints, ",")
}

// dropIn returns a systemd drop-in that lets the node write where its settings say, nil if it needs none.
func dropIn(settings *bundle.Settings) (text []byte) {
	for _, dir := range settings.OutputDirs() {
		within := func(allowed string) bool { return strings.HasPrefix(dir+"/", allowed+"/") }
		if !slices.ContainsFunc([]string{packageDataDir, packageBackupDir, packageLogDir, "/dev"}, within) && dir != path.Dir(dir) {
			text = fmt.Appendf(text, "ReadWritePaths=%q\n", "-"+strings.ReplaceAll(dir, "%", "%%")) // with "-", it may be missing
		}
	}
	if text == nil {
		return nil
	}
	return append([]byte("# Written by leasehold config install.\n[Service]\n"), text...)
}
