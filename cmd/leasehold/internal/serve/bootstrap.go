package serve

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// markEvery is the pause between two attempts to create the bootstrap marker.
const markEvery = 50 * time.Millisecond

const markerText = "This node has bootstrapped its Leasehold cluster. While this file exists, it does not bootstrap another.\n"

// bootstrapsAlone reports whether the next start, with an empty data directory, would form a cluster without asking another node.
// It reads the configuration file again, so that adding join there needs no restart.
func (c *Config) bootstrapsAlone() bool {
	if c.mayBootstrap() {
		return len(c.InitialCluster) == 1
	}
	if len(c.InitialCluster) != 1 || len(c.Join) > 0 {
		return false
	}
	next, _ := c.reread() // an unreadable file sets nothing
	return len(next.Join) == 0
}

func (c *Config) validateBootstrapMarker(found *faults) {
	if c.BootstrapMarker == "" {
		return
	}
	const flag = "bootstrap-marker-file"
	if _, named := c.InitialCluster[c.ID]; !named || len(c.Join) == 0 {
		found.add(flag, "requires --join and an --initial-cluster that includes this node")
	}
	marker, _ := filepath.Abs(c.BootstrapMarker) // it fails only without a working directory, and so does the next check
	if data, _ := filepath.Abs(c.DataDir); c.DataDir != "" && strings.HasPrefix(marker, data+string(filepath.Separator)) {
		found.add(flag, "must be outside --data-dir, or it would be lost together with the data")
	}
	if _, err := os.Lstat(marker); err == nil {
		return
	}
	if missing, err := checkDirectory(filepath.Dir(marker)); missing {
		found.add(flag, "the directory %s does not exist: create or mount it", filepath.Dir(marker))
	} else if err != nil {
		found.add(flag, "%w", err)
	}
}

// mayBootstrap reports whether the bootstrap marker is known to be missing.
func (c *Config) mayBootstrap() bool {
	_, err := os.Lstat(c.BootstrapMarker)
	return c.BootstrapMarker != "" && errors.Is(err, fs.ErrNotExist)
}

// writeBootstrapMarker creates the bootstrap marker once the node's log has members. An earlier marker would leave a node that crashes with no
// cluster to join.
func writeBootstrapMarker(ctx context.Context, config *Config, node *cluster.Node, last *lastAttempt, logger hclog.Logger) {
	defer last.record(nil) // the operator may have created the marker
	for failed := false; config.mayBootstrap() && ctx.Err() == nil; controllers.Pause(ctx, markEvery) {
		if len(node.Summary().Members) == 0 {
			continue
		}
		err := durable.Write(config.BootstrapMarker, []byte(markerText), 0o644)
		last.record(err)
		if err != nil && !failed {
			logger.Error("cannot create --bootstrap-marker-file, so this node could bootstrap a second cluster if it lost its data; retrying", "error", err)
		}
		if failed = err != nil; failed {
			controllers.Pause(ctx, time.Second)
		}
	}
}
