package serve

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/httpapi"
)

// newAPIHandler registers the metrics collectors and returns the HTTP handler of the API port.
func (s *service) newAPIHandler() (http.Handler, error) {
	registry := prometheus.NewRegistry()
	for _, collector := range s.collectors {
		if err := registry.Register(collector); err != nil {
			return nil, err
		}
	}
	adminRoutes := map[string]httpapi.Extra{
		admin.StatusPath:   {Method: http.MethodGet, Answer: s.status.handleStatus},
		admin.UsersPath:    {Method: http.MethodGet, Answer: s.status.handleUsers},
		admin.MovePath:     admin.Move(s.status.mover.Load()),
		admin.TransferPath: {Method: http.MethodPost, Answer: admin.TransferLeader(s.node)},
		admin.SnapshotPath: {Method: http.MethodGet, Stream: admin.StreamSnapshot(s.node, s.config.ID, s.node.Ancestry)},
	}
	admin.AddMemberPaths(adminRoutes, s.node)
	connections, _, err := connectionLimits(s.config)
	if err != nil {
		return nil, err
	}
	apiConfig := httpapi.Config{
		Authenticator: connectionAuthenticator{s.access.authenticator, s.access.rejections},
		Rights:        s.access.permissions,
		Logger:        s.logger.Named("httpapi"),
		Version:       version.Number,
		Metrics:       registry,
		CountLeases:   s.holders.CountLeases,
		MaxInFlight:   s.config.MaxInFlight,
		MaxWatches:    s.config.MaxWatches,
		QueueWait:     cluster.TimingOf(s.config.ElectionTimeout).QueueWait,
		Tracer:        s.tracer,
		Extra:         adminRoutes,
		Guest:         s.status.clusterHasEtcdPort,
		Electing:      s.elections.inProgress,
		Responded:     s.access.rejections.recordResponse,

		// Use the inner authenticator, so that the periodic rechecks of watches do not count as uses of a certificate.
		Reauthenticator:     s.access.authenticator.Authenticator,
		MaxWatchConnections: connections - connections/4,
		ShardedListAndWatch: s.config.FeatureGates.enabled(gateShards),
		CBOR:                s.config.FeatureGates.enabled(gateCBOR),
		LenientMicroTime:    s.config.LenientMicroTime,
		GarbageCollected:    seenByGarbageCollector(s.status, &s.config),
	}
	s.limiter.configureAPI(&apiConfig, s.store)
	if s.auditLog != nil {
		apiConfig.Audit = s.auditLog
		apiConfig.AuditOmitsRenewals = s.config.Audit.OmitRenewals
	}
	return httpapi.New(apiConfig, s.store)
}
