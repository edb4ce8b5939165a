package staticpod

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/internal/version"
)

const (
	apiPort, peerPort, etcdPort = "7443", "7543", "7642"
	maxHosts                    = 50
	// imageName has a registry, so that a missing image is not pulled from Docker Hub.
	imageName = "localhost/leasehold"
)

// StackedEtcd is the etcd member on the same host. kubeadm makes it listen on the loopback address of the cluster's IP family.
const StackedEtcd = "https://127.0.0.1:2379,https://[::1]:2379"

// In podTemplate, {{TEXT}} is one YAML scalar with $Variables, and a line @name is replaced by list items. text/template would make the
// linker keep all unused methods.
//
//go:embed pod.yaml.tmpl
var podTemplate string

var scalar = regexp.MustCompile(`\{\{.*\}\}`)

// Pod is the static Pod of one control plane host. Its paths are the same on the host and in the container.
type Pod struct {
	Image string
	// Address is the name or IP address by which the other hosts reach this one.
	Address string
	// Hosts are the addresses of the control plane hosts, with or without this one. The node joins through them.
	Hosts []string
	// Init lets the node bootstrap the cluster, once.
	Init bool

	CertDir, DataDir, BackupDir string
	// RevocationFile is optional. Its whole directory is mounted, so that the node sees a file that an editor has replaced.
	RevocationFile string
	// EtcdEndpoints name the etcd that stores the Leases before a migration and after a rollback. Default StackedEtcd.
	EtcdEndpoints []string
	EtcdPrefix    string
}

// Default returns a Pod with kubeadm's defaults, and without addresses.
func Default() Pod {
	return Pod{
		Image: imageName + ":" + version.Number, CertDir: "/etc/kubernetes/pki", DataDir: "/var/lib/leasehold", BackupDir: "/var/backups/leasehold",
		EtcdPrefix: "/registry",
	}
}

// Manifest returns the Pod as YAML. Errors name the flags of leasehold kubernetes manifest.
func (p Pod) Manifest() ([]byte, error) {
	if err := p.validate(); err != nil {
		return nil, err
	}
	type volume struct{ Name, Path, Type string }
	// kubeadm's peer certificate is valid for servers and clients, and names the node, its address and loopback. No other key is needed.
	ca, cert, key := path.Join(p.CertDir, "etcd/ca.crt"), path.Join(p.CertDir, "etcd/peer.crt"), path.Join(p.CertDir, "etcd/peer.key")
	// kubeadm reset empties CertDir, so the marker lasts as long as the Kubernetes cluster.
	markerDir := path.Join(p.CertDir, "leasehold")
	volumes := []volume{
		{"data", p.DataDir, "DirectoryOrCreate"}, {"backups", p.BackupDir, "DirectoryOrCreate"},
		{"ca", ca, "File"}, {"cert", cert, "File"}, {"key", key, "File"},
	}
	var args, env, mounts, hostPaths string
	if p.Init {
		args = "    - {{--bootstrap-marker-file=" + markerDir + "/bootstrapped}}\n"
		volumes = append(volumes, volume{"bootstrap-marker", markerDir, "DirectoryOrCreate"})
	}
	if p.RevocationFile != "" {
		args += "    - {{--revocation-file=" + path.Clean(p.RevocationFile) + "}}\n"
		volumes = append(volumes, volume{"revocation", path.Dir(p.RevocationFile), "Directory"})
	}
	for _, v := range volumes {
		mounts += fmt.Sprintf("    - name: %s\n      mountPath: {{%s}}\n", v.Name, v.Path)
		if v.Type != "DirectoryOrCreate" {
			mounts += "      readOnly: true\n"
		}
		hostPaths += fmt.Sprintf("  - name: %s\n    hostPath:\n      path: {{%s}}\n      type: %s\n", v.Name, v.Path, v.Type)
	}
	for _, pair := range [][2]string{
		{"shared-ca", "true"}, {"data-dir", p.DataDir}, {"peer-ca-file", ca}, {"peer-cert-file", cert}, {"peer-key-file", key},
		{"join", p.join()}, {"move-etcd-endpoints", cmp.Or(strings.Join(p.EtcdEndpoints, ","), StackedEtcd)}, {"etcd-prefix", p.EtcdPrefix},
	} {
		env += fmt.Sprintf("    - name: %s\n      value: {{%s}}\n", settings.Variable(pair[0]), pair[1])
	}
	lists := strings.NewReplacer("@args\n", args, "@env\n", env, "@mounts\n", mounts, "@volumes\n", hostPaths)
	return fillScalars(lists.Replace(podTemplate), strings.NewReplacer(
		"$Image", p.Image, "$API", net.JoinHostPort(p.Address, apiPort), "$Peer", net.JoinHostPort(p.Address, peerPort),
		"$CA", ca, "$Cert", cert, "$Key", key, "$BackupDir", p.BackupDir,
	))
}

// join returns the other hosts' peer addresses. A lone host gets its own: a node with --join never bootstraps from an empty directory.
func (p Pod) join() string {
	var addresses []string
	for _, host := range p.Hosts {
		if at := net.JoinHostPort(host, peerPort); host != p.Address && !slices.Contains(addresses, at) {
			addresses = append(addresses, at)
		}
	}
	if len(addresses) == 0 {
		return net.JoinHostPort(p.Address, peerPort)
	}
	return strings.Join(addresses, ",")
}

// fillScalars expands and quotes each {{TEXT}}. Validated values contain no brace, dollar sign or space.
func fillScalars(text string, variables *strings.Replacer) ([]byte, error) {
	var failed error
	text = scalar.ReplaceAllStringFunc(text, func(match string) string {
		quoted, err := yaml.Marshal(variables.Replace(strings.Trim(match, "{}")))
		failed = cmp.Or(failed, err)
		return strings.TrimSuffix(string(quoted), "\n")
	})
	return []byte(text), failed
}

// plain matches values that mean the same to YAML, to the kubelet's expansion of $(NAME), and to a flag that takes a list.
var plain = regexp.MustCompile(`^[\pL\pN_./:@+\[\]-]+$`)

func (p Pod) validate() error {
	var found []error
	fail := func(format string, args ...any) { found = append(found, fmt.Errorf(format, args...)) }
	if p.Address == "" {
		fail("--address is required: specify the name or IP address at which the other control plane hosts reach this one")
	} else if err := checkHost(p.Address); err != nil {
		fail("--address: %w", err)
	}
	if len(p.Hosts) > maxHosts {
		return fmt.Errorf("--hosts: %d hosts exceed the limit of %d", len(p.Hosts), maxHosts)
	}
	for _, host := range p.Hosts {
		if err := checkHost(host); err != nil {
			fail("--hosts: %w", err)
		}
	}
	if !p.Init && !slices.ContainsFunc(p.Hosts, func(host string) bool { return host != p.Address }) {
		fail("--hosts names no other host to join: add the other control plane hosts, or use --init if this is the first host")
	}
	for _, value := range [][2]string{{"image", p.Image}, {"etcd-prefix", p.EtcdPrefix}} {
		if !plain.MatchString(value[1]) {
			fail("--%s: %.200q is empty or has an unsupported character", value[0], value[1])
		}
	}
	dirs := [][2]string{{"cert-dir", p.CertDir}, {"data-dir", p.DataDir}, {"backup-dir", p.BackupDir}}
	if dir, file := path.Split(p.RevocationFile); path.IsAbs(dir) && plain.MatchString(file) && strings.Trim(file, ".") != "" {
		dirs = append(dirs, [2]string{"revocation-file's directory", dir})
	} else if p.RevocationFile != "" {
		fail("--revocation-file: %.200q must be an absolute file path that contains only letters, digits and _./@+-", p.RevocationFile)
	}
	for i, dir := range dirs {
		if !path.IsAbs(dir[1]) || !plain.MatchString(dir[1]) || strings.Contains(dir[1], ":") {
			fail("--%s: %.200q must be an absolute path that contains only letters, digits and _./@+-", dir[0], dir[1])
			continue
		}
		for _, taken := range []string{"/etc/kubernetes/manifests", "/var/lib/etcd"} {
			if dir[0] != "cert-dir" && (contains(dir[1], taken) || contains(taken, dir[1])) {
				fail("--%s must be separate from %s: neither directory may contain the other", dir[0], taken)
			}
		}
		for _, other := range dirs[:i] {
			if path.IsAbs(other[1]) && (contains(dir[1], other[1]) || contains(other[1], dir[1])) {
				fail("--%s and --%s must be separate directories: neither may contain the other", other[0], dir[0])
			}
		}
	}
	for _, endpoint := range p.EtcdEndpoints {
		if u, err := url.Parse(endpoint); err != nil || u.Hostname() == "" || u.Port() == "" || strings.TrimSuffix(endpoint, "/") != "https://"+u.Host || !plain.MatchString(endpoint) {
			fail("--move-etcd-endpoints: %.200q is not https://HOST:PORT", endpoint)
		} else if u.Port() == etcdPort {
			fail("--move-etcd-endpoints: %.200q is Leasehold's own port: specify etcd's endpoints", endpoint)
		}
	}
	return errors.Join(found...)
}

// contains reports whether inner is dir or lies below it.
func contains(dir, inner string) bool {
	return strings.HasPrefix(path.Clean(inner)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
}

func checkHost(host string) error {
	ip, err := netip.ParseAddr(host)
	switch name := strings.TrimSuffix(strings.ToLower(host), "."); {
	case err != nil && (len(validation.IsDNS1123Subdomain(name)) > 0 || strings.Trim(name, "0123456789.") == ""):
		return fmt.Errorf("%.200q is neither a DNS name nor an IP address; omit any scheme or port", host)
	case name == "localhost", err == nil && (!ip.Unmap().IsGlobalUnicast() || ip.Zone() != ""):
		return fmt.Errorf("other hosts cannot reach %.200q", host)
	}
	return nil
}
