package chart

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
)

// NodeCheck validates a node's configuration file and the files that it names, as far as they exist.
type NodeCheck func(path string, lookup func(string) (string, bool), warnings io.Writer) error

// checkMounts fails if the configuration names a path that the nodes' Pods would lack. It accepts those in the running configuration,
// whose volumes an admission webhook or a patch may have added.
func checkMounts(config, running string, mounts []string) error {
	paths, err := pathsIn(config)
	if err != nil {
		return err
	}
	known, _ := pathsIn(running) // it is missing during an installation
	var missing []error
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		key := paths[path]
		_, absent := os.Stat(path)
		mounted := slices.ContainsFunc(mounts, func(mount string) bool { return strings.HasPrefix(filepath.Clean(path)+"/", filepath.Clean(mount)+"/") })
		if filepath.IsAbs(path) && !mounted && known[path] == "" && (absent != nil || bundle.IsOutput(key) && !strings.HasPrefix(path, "/dev/")) {
			missing = append(missing, fmt.Errorf("config.%s: the Pods have no volume for %q; correct the path, or add one to extraVolumeMounts", key, path))
		}
	}
	return errors.Join(missing...)
}

// pathsIn returns the paths in a configuration file, each with its key.
func pathsIn(file string) (map[string]string, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	settings, err := bundle.ParseSettings(file, data)
	if err != nil {
		return nil, err
	}
	paths := map[string]string{}
	for key, path := range settings.Paths() {
		paths[path] = key
	}
	return paths, nil
}
