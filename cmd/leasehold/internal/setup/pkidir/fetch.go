package pkidir

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/deliver"
)

// adopt imports the hosts' settings, if that was requested. rebuilt is set after init --adopt.
func (d *Delivery) adopt(ctx context.Context) (rebuilt bool, err error) {
	a := &Adoption{Dir: Dir{Place: d.Place, Check: d.Validate}}
	if a.cluster, err = ReadCluster(d.Place.Dir); err != nil {
		return false, err
	}
	prefer, requested, err := a.requestedAdoption()
	if !requested || err != nil {
		return false, err
	}
	hosts, rebuilt := a.cluster, a.cluster == nil
	if rebuilt {
		if hosts, err = a.hostsToAdopt(); err != nil {
			return false, err
		}
	}
	exports, err := d.fetchExports(ctx, hosts)
	if err != nil {
		return false, err
	}
	a.Prefer = prefer
	err = a.Update(io.Discard, d.Stderr, func() error { return a.importAll(exports) })
	switch {
	case err != nil && rebuilt:
		return false, err
	case err != nil:
		return false, fmt.Errorf("no host was changed, because importing the hosts' settings failed: %w\nto skip the import, delete %s", err, a.pendingPath(pendingAdoption))
	case rebuilt:
		return true, d.update(func(dir *Dir) error {
			dir.removeBundles(dir.cluster.Nodes, updateBundle)
			dir.removeFormerScripts()
			return nil
		})
	}
	return false, nil
}

// fetchExports skips the hosts that fail. A node without an ID is found by its URL.
func (d *Delivery) fetchExports(ctx context.Context, hosts *Cluster) (exports []exportFile, err error) {
	visit := deliver.Delivery{Options: d.Options, In: d.In, Out: d.Stdout}
	for _, node := range hosts.Nodes {
		h, err := hosts.hostOf(node)
		if err != nil {
			return nil, err
		}
		directory := ""
		if hosts.NoPackage && node.ID == "" { // a replaced node may have left its directory
			directory = fmt.Sprintf(`"$(dirname "$(grep -lwF "%s" $(ls -t leasehold-*/serve.yaml) </dev/null | head -n 1)")"`, node.URL())
		} else if hosts.NoPackage {
			directory = string(hosts.home(node))
		}
		data, err := visit.Export(ctx, h, directory)
		if err != nil {
			return nil, err
		}
		if data != nil {
			exports = append(exports, exportFile{node.fileName(hostExport), data})
		}
	}
	if len(exports) == 0 {
		return nil, errors.New("no host has exported its settings, so nothing was changed; fix the errors above, and repeat this command")
	}
	return exports, nil
}
