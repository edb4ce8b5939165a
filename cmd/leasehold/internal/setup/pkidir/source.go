package pkidir

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// configDir is the directory, in --dir, with the settings of all nodes. A subdirectory with the ID of a node overrides them for that node.
const configDir = "config"

// The files in configDir that nodes use without a setting.
const (
	tokensFile  = "tokens.csv"
	issuersFile = "authentication.yaml"
)

const sharedHeader = `# Settings for all nodes; see leasehold-serve(1). Paths are relative to this directory.
# After a change, run: leasehold config deliver`

// source returns the path of a file in configDir.
func (d *Dir) source(names ...string) string {
	return filepath.Join(d.Place.Dir, configDir, filepath.Join(names...))
}

// adopted reports whether --dir has the nodes' settings. Up to v0.4.0, only the hosts had them.
func (d *Dir) adopted() bool { return d.Out.Has(d.source(bundle.SettingsFile)) }

// sourceSettings reads the settings for one node, or with "" those for all.
func (d *Dir) sourceSettings(id string) (*bundle.Settings, error) {
	file := d.source(id, bundle.SettingsFile)
	data, err := d.Out.Read(file)
	switch {
	case errors.Is(err, fs.ErrNotExist) && id == "":
		return &bundle.Settings{Header: sharedHeader}, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return bundle.ParseSettings(file, data)
}

func (d *Dir) putSettings(id string, settings *bundle.Settings) {
	d.Out.Put(d.source(id, bundle.SettingsFile), settings.YAML(), 0o644)
	d.Out.Dirs = append(d.Out.Dirs, d.source(bundle.RightsDir))
}

// sourceFiles returns the paths of the files in configDir that apply to a node, by their names in its directory.
func (d builder) sourceFiles(node Node) (map[string]string, error) {
	names, err := d.Out.List(d.source())
	files := map[string]string{}
	for _, name := range names {
		id, own, _ := strings.Cut(name, "/")
		if id == node.ID {
			files[own] = d.source(name)
		} else if files[name] == "" && !d.cluster.knows(id) {
			files[name] = d.source(name)
		}
	}
	delete(files, bundle.SettingsFile)
	return files, err
}

// applySource adds the settings, the files that they name and the revoked certificates to the defaults of a node.
func (d builder) applySource(node Node, files bundle.Files) error {
	home := d.cluster.home(node)
	offered, err := d.sourceFiles(node)
	if err != nil {
		return err
	}
	if files[home.Name(bundle.RevokedFile)], _, err = d.revocations(); err != nil {
		return err
	}
	settings, err := d.mergeSettings(node, files, offered)
	if err != nil {
		return err
	}
	files[home.Name(bundle.SettingsFile)] = settings.YAML()
	if text := dropIn(settings); text != nil && home.Packaged() {
		files[bundle.DropIn] = text
	}
	inputs := home.Inputs(settings)
	for name, file := range offered {
		isRBAC := slices.Contains(inputs, path.Dir(name)) && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(path.Ext(name)))
		target, env := home.Name(name), path.Join(bundle.ProxyDir, name)
		switch {
		case path.Ext(name) == ".env" && files[env] != nil:
			target = env
		case isCAFile(name):
		case fileset.IsHidden(path.Base(name)) && !slices.Contains(inputs, name):
			continue
		case files[target] != nil, name == bundle.ManifestFile, name == proxyKubeconfig:
			return fmt.Errorf("%s: this name is reserved for a generated file; rename or delete the file", file)
		case !isRBAC && !slices.Contains(inputs, name):
			d.skipUnused(file, settings)
			continue
		}
		data, err := d.Out.Read(file)
		if err != nil {
			return err
		}
		if !isRBAC && len(ca.WithoutCAs(data, d.removedCAs())) < len(ca.WithoutCAs(data, nil)) {
			d.note("warning: the nodes still trust a CA that was rotated out, because %s contains it; remove the CA from that file and run `leasehold config deliver`", file)
		}
		if target == env && bundle.MissesProxyFlags(data) {
			return fmt.Errorf(`%s does not set PROXY_FLAGS; put the flags on a line of the form PROXY_FLAGS="...", without "export" in front`, file)
		}
		if isCAFile(name) {
			if data = ca.Encode(ca.CertificatesIn(data)); data == nil {
				return fmt.Errorf("%s must contain CA certificates in PEM", file)
			}
			data = ca.WithCAs(files[target], data)
		}
		files[target] = append([]byte{}, data...)
	}
	return nil
}

// isCAFile reports whether a file in configDir has CAs that the nodes trust in addition to the cluster's own.
func isCAFile(name string) bool { return name == "ca.crt" || name == "peer-ca.crt" }

// mergeSettings returns the default settings in files, overridden by those for all nodes and then by those for this one.
func (d builder) mergeSettings(node Node, files bundle.Files, offered map[string]string) (*bundle.Settings, error) {
	home := d.cluster.home(node)
	merged, err := home.Settings(files)
	if err != nil {
		return nil, err
	}
	merged.Set("revocation-file", home.Resolve(bundle.RevokedFile))
	if d.cluster.NoPackage {
		merged.Set("backup-dir", home.Resolve("backups"))
	}
	for _, usual := range [][2]string{{"token-auth-file", tokensFile}, {"authentication-config", issuersFile}} {
		if offered[usual[1]] != "" {
			merged.Set(usual[0], home.Resolve(usual[1]))
		}
	}
	for _, id := range []string{"", node.ID} {
		layer, err := d.sourceSettings(id)
		if err != nil {
			return nil, err
		}
		origin := d.source(id, bundle.SettingsFile)
		for key, file := range layer.Paths() {
			switch file = path.Clean(file); {
			case path.IsAbs(file):
			case bundle.IsOutput(key) && settings.CheckOutputPath(layer.Value(key)) != nil:
				return nil, fmt.Errorf("%s: %s: %w", origin, key, settings.CheckOutputPath(layer.Value(key)))
			case bundle.IsOutput(key) && home.Packaged():
				return nil, fmt.Errorf("%s: %s: %q must be an absolute path", origin, key, file)
			case !bundle.IsOutput(key) && filepath.IsLocal(file) && !provides(offered, file) && files[home.Name(file)] == nil:
				return nil, fmt.Errorf("%s: %s: %q does not exist; if the file is already on the hosts, use its absolute path there", origin, key, d.source(file))
			}
		}
		layer.MapPaths(home.Resolve)
		for _, key := range layer.Keys() {
			switch {
			case key == "id" || key == "revocation-file":
				return nil, fmt.Errorf("%s: delete the key %s, which is set automatically", origin, key)
			case id == "" && settings.Of(key).PerNode():
				return nil, fmt.Errorf("%s: %s must differ between nodes, so it cannot be a shared setting; set it in %s", origin, key, d.source(node.ID, bundle.SettingsFile))
			case layer.Value(key) == "":
				merged.Delete(key)
			default:
				merged.Copy(layer, key)
			}
		}
	}
	return merged, d.checkOwnAccess(node, merged, offered)
}

// checkOwnAccess names the files in a node's subdirectory of configDir that make a user's access depend on the node. It returns an error if
// one hides a shared setting or file, because withdrawing access there would miss this node.
func (d builder) checkOwnAccess(node Node, merged *bundle.Settings, offered map[string]string) error {
	const hides = "overrides %s, so %s would not get the changes of access there; merge the two"
	const effect = "applies only to %s, so a user's access may depend on the node; move it to %s"
	own, _ := d.sourceSettings(node.ID) // mergeSettings has read both
	shared, _ := d.sourceSettings("")
	for _, key := range own.Keys() {
		agrees := own.Value(key) == shared.Value(key)
		if settings.Of(key).Presence() {
			agrees = !slices.ContainsFunc(d.cluster.Nodes, func(other Node) bool {
				layer, err := d.sourceSettings(other.ID)
				if err != nil || !layer.Has(key) {
					layer = shared
				}
				return (layer.Value(key) == "") != (own.Value(key) == "")
			})
		}
		if settings.Of(key).Access() && !agrees && shared.Has(key) && own.Value(key) != "" {
			return fmt.Errorf("%s in %s "+hides, key, d.source(node.ID, bundle.SettingsFile), d.source(bundle.SettingsFile), node.ID)
		}
		if settings.Of(key).Access() && !agrees {
			d.note("warning: %s in %s "+effect, key, d.source(node.ID, bundle.SettingsFile), node.ID, d.source(bundle.SettingsFile))
		}
	}
	for key, input := range merged.Paths() {
		class, input := settings.Of(key), d.cluster.home(node).Relative(input)
		for name, file := range offered {
			switch {
			case !class.Access() || class.Presence() || file == d.source(name) || name != input && path.Dir(name) != input:
			case d.Out.Has(d.source(name)):
				return fmt.Errorf("%s "+hides, file, d.source(name), node.ID)
			default:
				d.note("warning: %s "+effect, file, node.ID, d.source(name))
			}
		}
	}
	return nil
}

// provides reports whether a file or a directory of this name is offered.
func provides(offered map[string]string, name string) bool {
	for other := range offered {
		if other == name || path.Dir(other) == name {
			return true
		}
	}
	return name == bundle.RightsDir || strings.HasPrefix(name, bundle.EtcdClient)
}
