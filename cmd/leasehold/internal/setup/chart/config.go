package chart

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

// NodeCheck validates a node's configuration file and the files that it names, as far as they exist.
type NodeCheck func(path string, lookup func(string) (string, bool), warnings io.Writer) error

// configAnnotation holds the value config in the nodes' Pods.
const configAnnotation = "leasehold/config"

// checkMounts fails if the configuration names a path that the nodes' Pods would lack. It accepts those in the running configuration,
// whose volumes an admission webhook or a patch may have added.
func (c *check) checkMounts(ctx context.Context, config string, mounts, writable []string) error {
	next, err := os.ReadFile(config)
	if err != nil {
		return err
	}
	paths, err := pathsIn(config, next)
	if err != nil {
		return err
	}
	set, err := c.statefulSet(ctx)
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	running, _ := os.ReadFile(filepath.Join(c.runningDir, c.podName(0)+".yaml")) // it is missing during an installation
	if own, ok := set.Spec.Template.Annotations[configAnnotation]; ok {
		running = []byte(own)
	}
	known, _ := pathsIn("", running) // an invalid configuration vouches for no path
	var missing []error
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		under := func(mount string) bool { return strings.HasPrefix(filepath.Clean(path)+"/", filepath.Clean(mount)+"/") }
		_, absent := os.Stat(path)
		key, volume, usable := paths[path], "volume", absent == nil || slices.ContainsFunc(mounts, under)
		if bundle.IsOutput(key) { // the working directory is the data directory
			volume, usable = "writable volume", !filepath.IsAbs(path) || under("/dev")
		}
		if !usable && !slices.ContainsFunc(writable, under) && known[path] == "" {
			missing = append(missing, fmt.Errorf("config.%s: no %s in the Pods contains the path %q; correct the path, or add a mount to extraVolumeMounts", key, volume, path))
		}
	}
	return errors.Join(missing...)
}

// pathsIn returns the paths in a configuration file, each with its key.
func pathsIn(file string, data []byte) (map[string]string, error) {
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
