package hostconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// place is where a host has the files of a node.
type place struct {
	root string
	home bundle.Home
	// unreadable, unless it is nil, collects the errors about single files, which then count as missing.
	unreadable *[]error
}

// path returns the path for a name in bundle.Files.
func (p place) path(name string) string {
	if p.home.Packaged() {
		return filepath.Join(p.root, "/etc", name)
	}
	return filepath.Join(p.root, name)
}

// resolve returns the path for one in the node's settings.
func (p place) resolve(file string) string {
	if filepath.IsAbs(file) && !p.home.Packaged() {
		return file
	}
	return filepath.Join(p.root, file)
}

// errInvalid is wrapped by read if the host's settings or manifest cannot be parsed.
var errInvalid = errors.New("the configuration on this host is invalid")

// read returns the files that the node and its proxies use, or that the last bundle had. Node is empty if no node is configured.
// With errInvalid, it returns the other files too.
func (p place) read() (*bundle.Host, error) {
	host, own := &bundle.Host{Home: p.home, Content: bundle.Files{}}, bundle.Files{}
	names := []string{p.home.Name(bundle.SettingsFile)}
	if err := p.readInto(own, names[0], p.home.Name(bundle.ManifestFile)); err != nil {
		return nil, err
	}
	settings, invalid := p.home.Settings(own)
	if invalid != nil {
		settings = &bundle.Settings{}
	}
	if data, ok := own[p.home.Name(bundle.ManifestFile)]; ok {
		if installed, err := bundle.ParseManifest(data); err != nil {
			host.Node, invalid = settings.Value("id"), fmt.Errorf("%s: %w", p.path(p.home.Name(bundle.ManifestFile)), err)
		} else {
			host.Installed, host.Node, names = installed, installed.Node, slices.AppendSeq(names, maps.Keys(installed.Files))
		}
	} else if key := settings.Value("peer-key-file"); key != "" && durable.Exists(p.resolve(key)) { // the package's example has no keys
		host.Node = settings.Value("id")
	}
	if p.home.Packaged() {
		names = append(names, bundle.ProxyEnv, bundle.EtcdProxyEnv, bundle.ProxyCA, bundle.ProxyKubeconfig)
	}
	for _, input := range p.home.Inputs(settings) {
		files, err := p.list(input)
		if err != nil {
			return nil, err
		}
		names = append(names, files...)
	}
	if err := p.readInto(host.Content, names...); err != nil || invalid == nil {
		return host, err
	}
	return host, fmt.Errorf("%w: %w", errInvalid, invalid)
}

// list returns the name of a file in the node's directory, or those of the RBAC files in a subdirectory.
func (p place) list(input string) (names []string, err error) {
	dir := p.path(p.home.Name(input))
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return []string{p.home.Name(input)}, nil
	}
	files, err := rbac.Files(dir)
	for _, file := range files {
		names = append(names, p.home.Name(input, filepath.Base(file)))
	}
	return names, p.skip(err)
}

func (p place) skip(err error) error {
	if err == nil || p.unreadable == nil {
		return err
	}
	*p.unreadable = append(*p.unreadable, err)
	return nil
}

// readInto adds those of the files that exist.
func (p place) readInto(files bundle.Files, names ...string) error {
	for _, name := range names {
		switch data, err := smallfile.ReadUpTo(p.path(name), bundle.Limit); {
		case err == nil:
			files[name] = data
		case errors.Is(err, fs.ErrPermission) && p.home.Packaged():
			return fmt.Errorf("%w; run this command with sudo", err)
		case !errors.Is(err, fs.ErrNotExist) && p.skip(err) != nil:
			return err
		}
	}
	return nil
}

var directive = regexp.MustCompile(`(?m)^\s*(\w+)\s*=`)

// dropIns returns the units' drop-ins that have more than ReadWritePaths, which bundles set themselves.
func (p place) dropIns() (paths []string) {
	all, _ := filepath.Glob(p.path("systemd/system/leasehold*.service.d/*.conf")) // the result is only for a warning
	for _, path := range all {
		data, _ := smallfile.Read(path)
		if slices.ContainsFunc(directive.FindAllStringSubmatch(string(data), -1), func(found []string) bool { return found[1] != "ReadWritePaths" }) {
			paths = append(paths, path)
		}
	}
	return paths
}

// makeDir creates a directory and its parents, regardless of the umask. One that exists keeps its mode and owner.
func (p place) makeDir(dir string, mode fs.FileMode, owner string) error {
	if durable.Exists(dir) {
		return nil
	}
	if err := p.makeDir(filepath.Dir(dir), 0o755, "root"); err != nil {
		return err
	}
	if err := durable.MkdirAll(dir, mode); err != nil {
		return err
	}
	return errors.Join(os.Chmod(dir, mode), p.giveTo(owner, dir))
}

// giveTo sets the owner of a new file if root installs a bundle for the package.
func (p place) giveTo(owner, path string) error {
	if owner != bundle.User || !p.home.Packaged() || os.Geteuid() != 0 {
		return nil
	}
	found, err := user.Lookup(owner)
	if err != nil && p.root != "" {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w; install the leasehold package first", err)
	}
	uid, _ := strconv.Atoi(found.Uid) // they are decimal on Unix
	gid, _ := strconv.Atoi(found.Gid)
	return os.Lchown(path, uid, gid)
}
