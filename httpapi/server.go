package httpapi

import (
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// server serves the API from one store. The handler of each verb is a method in the file named after the verb.
type server struct {
	config    Config
	store     Store
	logger    hclog.Logger
	routes    *routes
	limits    *limits
	deadlines *deadlineContexts
	metrics   *metrics
	resources []string // resource names of the namespaced kinds

	encodings  media.Encodings
	patchTypes []types.PatchType

	jsonCache       jsonCache
	wasReady        atomic.Bool    // the store has been ready at least once; set by the readiness method
	revokedLogLimit rate.Sometimes // rate-limits the warning about revoked certificates
	watchDispatcher *changefeed.Dispatcher
}

// New returns the handler that serves the API from store.
func New(config Config, store Store) (http.Handler, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	config = config.withDefaults()
	s := &server{
		config:    config,
		store:     store,
		logger:    config.Logger,
		limits:    newLimits(&config),
		deadlines: newDeadlineContexts(config.Deadline),

		encodings:  media.Standard,
		patchTypes: patchTypes,

		jsonCache:       jsonCache{limit: func() int { return jsonCacheLimit(store.State(), config.MaxCacheBytes) }},
		revokedLogLimit: rate.Sometimes{Interval: revokedLogInterval},
		watchDispatcher: config.Dispatcher,
	}
	if s.watchDispatcher == nil {
		s.watchDispatcher = changefeed.New(store)
	}
	documents, err := config.Documents, error(nil)
	if documents == nil || config.CBOR {
		documents, err = discovery.New(config.Version, discovery.Served()...)
	}
	if err != nil {
		return nil, err
	}
	if config.CBOR {
		s.encodings = media.WithCBOR
		s.patchTypes = append(slices.Clip(s.patchTypes), types.ApplyCBORPatchType)
		if err := documents.AddCBOR(); err != nil {
			return nil, err
		}
	}
	kinds, err := decide.Served(config.LenientMicroTime)
	if err != nil {
		return nil, err
	}
	namespaces, err := decide.Namespaces()
	if err != nil {
		return nil, err
	}
	s.resources = decide.Resources(kinds)
	s.routes = s.newRoutes(documents, kinds, namespaces)
	if s.metrics, err = newMetrics(config.Metrics, s.limits, s.watchDispatcher); err != nil {
		return nil, err
	}
	if err := config.Metrics.Register(newLeaseMetrics(store, append(kinds, namespaces.Whole), config.CountLeases)); err != nil {
		return nil, err
	}
	return s, nil
}
