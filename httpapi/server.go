package httpapi

import (
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/cluster/follow"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/shard"
)

// server answers requests from one store. Its methods that take a request and return a response or an error are the
// verbs; one file holds each.
type server struct {
	config    Config
	store     Store
	logger    hclog.Logger
	routes    *routes
	limits    *limits
	deadlines *deadlines
	metrics   *metrics
	resources []string // of the namespaced kinds

	encodings  media.Encodings
	patchTypes []types.PatchType
	shardOf    func(text string) (*shard.Selector, error) // parses a query's shardSelector

	renderings renderings
	wasReady   atomic.Bool // written by readiness
	follower   *follow.Follower
}
