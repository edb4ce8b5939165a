package pki

import (
	"archive/tar"
	"bytes"
	_ "embed"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// firstRights is the first file of the directory of rights: a node refuses an empty one. The package has a copy.
//
//go:embed operators.yaml
var firstRights []byte

const packageDataDir = "/var/lib/leasehold"

// bundle is the archive for one host, to be unpacked in /etc. It has no entries for the directories leasehold and leasehold-proxy, so
// they keep the owner and mode that the package gave them.
type bundle struct {
	site    *site
	node    siteNode
	join    []siteNode // the members that the node joins; none for a new cluster
	kubeadm bool
	renewed bool // it has only certificates and keys
	entries []outputFile
}

// fileName has no colon, which tar and scp take for the end of a host's name.
func (b *bundle) fileName() string {
	name := strings.ReplaceAll(b.node.API.host, ":", "_")
	if b.node.API.port != apiPort {
		name += "_" + strconv.Itoa(b.node.API.port)
	}
	if b.renewed {
		name += "-renewed"
	}
	return name + ".tar"
}

// home returns the directory of the node's files in the archive. Without the package several nodes may share a machine.
func (b *bundle) home() string {
	if b.site.NoPackage {
		return "leasehold-" + b.node.ID
	}
	return "leasehold"
}

// at returns the path by which the node finds one of its files.
func (b *bundle) at(name string) string {
	if b.site.NoPackage {
		return path.Join(b.home(), name)
	}
	return path.Join("/etc", b.home(), name)
}

func (b *bundle) add(name string, data []byte, mode fs.FileMode) {
	b.entries = append(b.entries, outputFile{name, data, mode})
}

// addFiles adds files to a directory below the node's, under their base names.
func (b *bundle) addFiles(dir string, files []outputFile) {
	if dir != "" {
		b.add(path.Join(b.home(), dir)+"/", nil, fs.ModeDir|0o755)
	}
	for _, file := range files {
		b.add(path.Join(b.home(), dir, filepath.Base(file.path)), file.data, file.mode)
	}
}

// addConfiguration adds all that is no certificate of the node. serverCA verifies the nodes' API ports.
func (b *bundle) addConfiguration(serverCA []byte) {
	b.addFiles("", []outputFile{{"serve.yaml", b.serveYAML(), 0o644}})
	b.addFiles("rights", []outputFile{{"operators.yaml", firstRights, 0o644}})
	if b.site.NoPackage {
		return
	}
	const ca = "/etc/leasehold-proxy/ca.crt"
	b.add("leasehold-proxy/ca.crt", serverCA, 0o644)
	b.addProxyEnv("proxy", b.proxyFlags(b.site.proxy(), ca))
	if b.kubeadm {
		ports := b.site.list(func(n siteNode) string { return strconv.Itoa(n.API.port + etcdOffset) })
		b.addProxyEnv("etcd-proxy", b.proxyFlags(address{"127.0.0.1", etcdProxyPort}, ca)+" --forward-port "+ports)
	}
}

func (b *bundle) addProxyEnv(name, flags string) {
	b.add("leasehold-proxy/"+name+".env", fmt.Appendf(nil, "# The flags of leasehold-%s.service; see leasehold-proxy(1).\nPROXY_FLAGS=%q\n", name, flags), 0o644)
}

func (b *bundle) proxyFlags(listen address, ca string) string {
	return fmt.Sprintf("--listen %s --ca-file %s --backends %s", listen, ca, b.site.backends())
}

func (b *bundle) serveYAML() []byte {
	text := []byte("# The flags of leasehold serve; see leasehold-serve(1).\n")
	set := func(key string, value any) {
		plain := fmt.Sprint(value)
		if strings.Contains(plain, "[") { // IPv6
			plain = strconv.Quote(plain)
		}
		text = fmt.Appendf(text, "%s: %s\n", key, plain)
	}
	api := b.node.API
	set("id", b.node.ID)
	if b.site.NoPackage {
		set("data-dir", b.at("data"))
		set("identity", b.node.ID) // the default, the machine's name, may be that of another node too
	} else {
		set("data-dir", packageDataDir)
	}
	set("listen", api.listener())
	set("advertise-url", api.url())
	set("tls-cert-file", b.at("server.crt"))
	set("tls-private-key-file", b.at("server.key"))
	set("client-ca-file", b.at("ca.crt"))
	set("rbac-path", b.at("rights"))
	set("peer-listen", api.plus(peerOffset).listener())
	set("peer-cert-file", b.at("peer.crt"))
	set("peer-key-file", b.at("peer.key"))
	set("peer-ca-file", b.at("peer-ca.crt"))
	if len(b.join) > 0 {
		set("peer-advertise", api.plus(peerOffset))
		set("join", (&site{Nodes: b.join}).list(func(n siteNode) string { return n.API.plus(peerOffset).String() }))
	} else {
		text = append(text, "initial-cluster:\n"...)
		for _, member := range b.site.Nodes {
			set("  "+member.ID, member.API.plus(peerOffset))
		}
	}
	if b.kubeadm {
		set("etcd-listen", api.plus(etcdOffset).listener())
		set("etcd-cert-file", b.at("etcd/server.crt"))
		set("etcd-key-file", b.at("etcd/server.key"))
		set("etcd-client-ca-file", b.at("etcd/ca.crt"))
		set("etcd-client-names", EtcdClientName)
		set("move-etcd-endpoints", b.etcdEndpoints())
		set("move-etcd-cacert", b.at("etcd/ca.crt"))
		set("move-etcd-cert", b.at("etcd/apiserver-etcd-client.crt"))
		set("move-etcd-key", b.at("etcd/apiserver-etcd-client.key"))
	}
	return text
}

// etcdEndpoints begins with the host's own member. kubeadm's certificate for etcd always names loopback, but not every name of its host.
func (b *bundle) etcdEndpoints() string {
	endpoints := []string{address{"127.0.0.1", 2379}.url()}
	for _, node := range b.site.Nodes {
		if node.API.host != "127.0.0.1" {
			endpoints = append(endpoints, address{node.API.host, 2379}.url())
		}
	}
	return strings.Join(endpoints, ",")
}

// archive returns the tar file. Keys belong to the user leasehold, by name: where there is no such user, tar leaves them to root.
func (b *bundle) archive(now time.Time) ([]byte, error) {
	var data bytes.Buffer
	w := tar.NewWriter(&data)
	for _, entry := range b.entries {
		header := &tar.Header{
			Name: entry.path, Size: int64(len(entry.data)), Mode: int64(entry.mode.Perm()), Uname: "root", Gname: "root",
			ModTime: now.Add(-time.Hour), // tar warns of a time in the future, and the host's clock may be behind
		}
		if entry.mode.IsDir() {
			header.Typeflag = tar.TypeDir
		}
		if entry.mode&0o004 == 0 {
			header.Uname, header.Gname = "leasehold", "leasehold"
		}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(entry.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return data.Bytes(), err
}
