package serve

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/controllers/coordinated"
	"github.com/leasehold/leasehold/httpapi/controllers/expired"
	"github.com/leasehold/leasehold/httpapi/controllers/retention"
	"github.com/leasehold/leasehold/httpapi/controllers/termination"
)

// Field managers of the server's own writes.
const (
	electionManager   = "leader-election-controller"
	collectionManager = "expired-lease-controller"
	namespaceManager  = "namespace-controller"
)

// newControllers returns a task that runs the server's controllers while this node leads: the deletion of namespaces with their
// contents, the removal of old Events and, if switched on, coordinated leader election and the deletion of expired Leases.
func newControllers(leader controllers.Leader, store httpapi.Store, detector etcdPortDetector, config *Config, logger hclog.Logger) (run func(context.Context), metrics []prometheus.Collector, err error) {
	namespaces, err := newWriter(store, detector, config, namespaceManager)
	if err != nil {
		return nil, nil, err
	}
	tasks := []controllers.Task{unlessEtcdPort{detector, termination.New(store, namespaces, logger.Named("namespaces"))}, retention.New(store, logger.Named("events"))}
	if config.CoordinatedLeaderElection {
		writer, err := newWriter(store, detector, config, electionManager)
		if err != nil {
			return nil, nil, err
		}
		elections := coordinated.NewMetrics()
		var elect controllers.Task = coordinated.New(store, writer, elections, logger.Named("elections"))
		if !config.given("coordinated-leader-election") {
			elect = unlessEtcdPort{detector, elect}
		}
		tasks = append(tasks, elect)
		metrics = append(metrics, elections)
	}
	rules, err := collectionRules(config)
	if err != nil {
		return nil, nil, err
	}
	if len(rules) > 0 {
		writer, err := newWriter(store, detector, config, collectionManager)
		if err != nil {
			return nil, nil, err
		}
		collected := expired.NewMetrics()
		tasks = append(tasks, expired.New(store, writer, rules, collected, logger.Named("expired")))
		metrics = append(metrics, collected)
	}
	for i, task := range tasks {
		tasks[i] = unlessMigrating(store, task)
	}
	return func(ctx context.Context) { controllers.WhileLeading(ctx, leader, tasks...) }, metrics, nil
}

func newWriter(store httpapi.Store, detector etcdPortDetector, config *Config, manager string) (*httpapi.Writer, error) {
	writer, err := httpapi.NewWriter(store, manager)
	if err == nil {
		writer.GarbageCollected = seenByGarbageCollector(detector, config)
	}
	return writer, err
}

// seenByGarbageCollector returns a function that reports whether a Kubernetes cluster, and so its garbage collector, may see the node's Leases.
func seenByGarbageCollector(detector etcdPortDetector, config *Config) func() bool {
	return func() bool { return config.RequestHeader.ClientCAFile != "" || detector.clusterHasEtcdPort() }
}

// collectionRules returns the rules of --collect-expired, and one for the identity Leases that nodes make.
func collectionRules(config *Config) ([]expired.Rule, error) {
	rules, err := expired.ParseRules(config.CollectExpired, config.CollectExpiredDryRun)
	if err != nil {
		return nil, fmt.Errorf("--collect-expired: %w", err)
	}
	if config.PublishIdentity {
		rules = append(rules, deadIdentities)
	}
	return rules, nil
}
