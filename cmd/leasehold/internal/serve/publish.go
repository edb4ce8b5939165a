package serve

import (
	"context"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/controllers/expired"
	"github.com/leasehold/leasehold/httpapi/controllers/identity"
)

// identityManager is the field manager of identity Leases. Each process writes its own Lease, as a client would.
const identityManager = "leasehold"

// newIdentityPublisher returns a task that keeps this process's identity Lease. Without --publish-identity the task does nothing.
func newIdentityPublisher(store httpapi.Store, detector etcdPortDetector, config *Config, logger hclog.Logger) (run func(context.Context), err error) {
	if !config.PublishIdentity {
		return func(context.Context) {}, nil
	}
	writer, err := httpapi.NewWriter(store, identityManager)
	if err != nil {
		return nil, err
	}
	host, err := os.Hostname()
	if err != nil {
		logger.Warn("failed to get the host name; this node's Lease in kube-system (--publish-identity) will not include the host name", "error", err)
	}
	publish := identity.New(store, writer, config.Identity, host, logger.Named("identity")).Run
	if config.given("publish-identity") {
		return publish, nil
	}
	return func(ctx context.Context) { _ = unlessEtcdPort{detector, taskFunc(publish)}.Run(ctx) }, nil
}

// deadIdentities is the rule that deletes the identity Leases of processes that have ended.
var deadIdentities = expired.Rule{Namespace: identity.Namespace, Label: identity.Label, Value: identity.Component, Age: time.Hour}
