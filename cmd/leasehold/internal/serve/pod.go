package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/statefulset"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

var errRejoin = errors.New("this Pod's data volume is from a member that was removed from the cluster; rejoining as a new member")

func (c *Config) validatePod(found *faults) {
	if (c.podUID == "") != (c.podKubeconfig == "") {
		found.add("pod-uid", "must be set together with --pod-kubeconfig")
	}
	if c.podUID != "" && (len(c.InitialCluster) < 2 || c.BootstrapMarker != "") {
		found.add("pod-uid", "requires an --initial-cluster with several members, and cannot be used with --bootstrap-marker-file")
	}
}

func (c *Config) pod(logger hclog.Logger) *statefulset.Pod {
	return &statefulset.Pod{UID: c.podUID, Kubeconfig: c.podKubeconfig, ID: c.ID, URL: c.AdvertiseURL, Dir: c.DataDir, Logger: logger.Named("pod")}
}

// preparePod waits until the node of a Pod may open its directory, and lets it replace its member if the volume is lost.
func preparePod(ctx context.Context, p *statefulset.Pod, node *cluster.Config, report func(string)) (empty bool, err error) {
	exit := node.Exit
	node.Exit = func(err error) {
		if empty && errors.Is(err, cluster.ErrWiped) {
			if err = p.RemoveFormerMember(ctx); err == nil {
				restartPod(ctx, errors.New("the data volume was lost, so this node removed its old membership from the cluster and is rejoining as a new member"), p.Logger)
			}
			err = fmt.Errorf("the data volume was lost, and this node failed to remove its old membership from the cluster: %w", err)
		}
		exit(err)
	}
	return p.Prepare(ctx, node, report)
}

// watchPodConfig restarts a node without data when its configuration file changes, which says whether it may form a cluster.
func watchPodConfig(ctx context.Context, self *statusReporter, logger hclog.Logger) (stop func()) {
	first, _ := os.ReadFile(self.configFile)
	return process.Background(ctx, func(watching context.Context) {
		for ; watching.Err() == nil; controllers.Pause(watching, time.Second) {
			if node := self.node.Load(); node != nil && (!self.podVolumeWasEmpty || node.Summary().Role != "waiting") {
				return
			}
			if current, err := os.ReadFile(self.configFile); err == nil && !bytes.Equal(current, first) {
				restartPod(ctx, errors.New("the --config file has changed"), logger)
			}
		}
	})
}

func watchPod(ctx context.Context, p *statefulset.Pod, node *cluster.Node) (stop func()) {
	return process.Background(ctx, func(watching context.Context) {
		if reason := p.Watch(watching, node); reason != nil {
			restartPod(ctx, reason, p.Logger)
		}
	})
}

// restartPod does not return. It keeps the container, whose exit would kill a command under kubectl exec.
func restartPod(ctx context.Context, reason error, logger hclog.Logger) {
	process.Restart(ctx, reason, logger)
	logger.Error("exiting so that the container is restarted", "reason", reason)
	os.Exit(1)
}
