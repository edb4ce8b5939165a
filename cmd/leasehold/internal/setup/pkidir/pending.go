package pkidir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

// pendingDir, in --dir, has the requests for the next delivery that it cannot derive from the hosts and the members. They belong to this
// copy of the directory, so git ignores them.
const pendingDir = "pending"

const (
	// pendingInstallation exists from init until the cluster has formed. Hosts that were wiped look the same as new ones, and must not
	// form an empty cluster.
	pendingInstallation = "installation"
	// pendingAdoption exists from config adopt until the import, and has the value of --prefer.
	pendingAdoption = "adoption"
)

func (d *Dir) pendingPath(name string) string { return filepath.Join(d.Place.Dir, pendingDir, name) }

func (d *Dir) request(name, value string) {
	d.Out.Put(d.pendingPath(ignoreFile), []byte("*\n"), 0o644)
	d.Out.Put(d.pendingPath(name), []byte(value+"\n"), 0o644)
}

// requestedAdoption reports whether the next delivery imports the hosts' settings.
func (d *Dir) requestedAdoption() (prefer string, requested bool, err error) {
	data, err := d.Out.Read(d.pendingPath(pendingAdoption))
	if errors.Is(err, fs.ErrNotExist) {
		return "", d.cluster == nil && d.Out.Has(filepath.Join(d.Place.Dir, hostsFile)), nil
	}
	return strings.TrimSpace(string(data)), true, err
}

// installationFiles returns the files that say that the cluster has never formed. v0.7.0 wrote the second.
func (d *Dir) installationFiles() []string {
	return []string{d.pendingPath(pendingInstallation), filepath.Join(d.Place.Dir, "install.sh")}
}

// installationFile returns the one that exists, or "".
func (d *Dir) installationFile() string {
	if k := slices.IndexFunc(d.installationFiles(), d.Out.Has); k >= 0 {
		return d.installationFiles()[k]
	}
	return ""
}

func (d *Dir) awaitsInstallation() bool { return d.installationFile() != "" }

func (d *Dir) markInstalled() {
	for _, path := range d.installationFiles() {
		d.Out.Remove(path)
	}
}

// removeFormerScripts deletes the steps that v0.7.0 and earlier saved. A successful delivery has done their work.
func (d *Dir) removeFormerScripts() {
	entries, _ := os.ReadDir(d.Place.Dir) // writing reports an error
	for _, entry := range entries {
		for _, pattern := range []string{"deliver.sh", "members.sh", "members-[0-9]*.sh", siteFile + ".previous"} {
			if match, _ := filepath.Match(pattern, entry.Name()); match {
				d.Out.Remove(filepath.Join(d.Place.Dir, entry.Name()))
			}
		}
	}
}

// removeBundles deletes this cluster's bundles of some kinds from the working directory, because they contain keys.
func (d *Dir) removeBundles(nodes []Node, kinds ...string) {
	for _, node := range nodes {
		for _, kind := range kinds {
			if d.isOwnBundle(node.fileName(kind)) {
				d.Out.Remove(node.fileName(kind))
			}
		}
	}
}

// isOwnBundle reports whether a file is a bundle of this directory. The user may have another archive of that name.
func (d *Dir) isOwnBundle(file string) bool {
	data, _ := d.Out.Read(file) // it is usually missing
	b, err := bundle.Decode(data)
	if err != nil {
		return false
	}
	built, _ := d.bundles().builds(b.Node) // the certificate is enough
	peerCA, _ := d.Out.Read(d.kept(Node{ID: b.Node}, "peer-ca.crt"))
	return slices.Contains(built, b.ID()) || bundle.Trusts(peerCA, b.Content[b.Home.Name("peer.crt")])
}
