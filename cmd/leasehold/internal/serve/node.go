package serve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/dial"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/httpapi/audit"
)

// closeTimeout is how long a node may take to close after its grace period. Only a hung disk takes longer.
const closeTimeout = 15 * time.Second

// closeNode transfers the node's leadership and closes it, within grace.
func closeNode(node *cluster.Node, grace time.Duration, logger hclog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	defer time.AfterFunc(grace+closeTimeout, func() {
		exitFatally(ctx, errors.New("failed to stop the node: the disk is not responding"), logger)
	}).Stop()
	if err := node.Close(ctx); err != nil {
		return fmt.Errorf("failed to close the node: %w", err)
	}
	logger.Info("stopped")
	return nil
}

// newNodeConfig returns the node's configuration for cluster.OpenDirectory.
func newNodeConfig(config Config, peers net.Listener, keeper *certfile.Keeper, events *audit.Log, logger hclog.Logger) cluster.Directory {
	advertise := config.PeerAdvertise
	if advertise == noAddress {
		advertise = ""
	}
	if config.mayBootstrap() {
		config.Join = nil
	}
	return cluster.Directory{
		Config: cluster.Config{
			ID:        config.ID,
			Initial:   config.InitialCluster,
			Advertise: advertise,
			Join:      config.Join,

			JoinAsNonvoter: config.JoinAsNonvoter,

			Dir:          config.DataDir,
			HistoryAge:   config.HistoryAge,
			HistoryBytes: int(config.HistoryBytes),

			SnapshotBytes: config.SnapshotBytes,
			TrailingBytes: config.TrailingBytes,

			ElectionTimeout: config.ElectionTimeout,

			Revoked:   keeper.RevokedPeer,
			AuditJoin: auditJoins(events),

			Logger: logger,
		},
		Port:        peers,
		DialPeer:    new(dial.Dialer).DialContext,
		Certificate: keeper.PeerCertificate,
		Roots:       keeper.PeerAuthorities,
	}
}

// ExitFatal is the exit status after an error that left the node's disk or log in doubt.
const ExitFatal = 70

// exitFatally does not return. Disk and memory may differ, and an orderly close would write to the disk again. The disks of a
// cluster tend to fill up together, so in that case the node restarts, and waits for space.
func exitFatally(ctx context.Context, err error, logger hclog.Logger) {
	if diskFull(err) {
		process.Restart(ctx, err, logger)
	}
	logger.Error("exiting immediately", "error", err)
	os.Exit(ExitFatal)
}
