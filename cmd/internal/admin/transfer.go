package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/cluster"
)

// TransferPath takes a POST that transfers the leadership to another voter. Every node serves it. The query's to, or that of a body
// {"to":"ID"}, names the voter; without it any voter that has caught up may be chosen. The answer is {"leader":"ID"}, once the new
// leader is known.
const TransferPath = "/leasehold/v1/transfer-leader"

// transferTimeout bounds the wait for another leader. An election takes one or two of --election-timeout.
const transferTimeout = 10 * time.Second

// TransferTarget is the optional body of a request.
type TransferTarget struct {
	To string `json:"to"`
}

// NewLeader is what TransferPath answers.
type NewLeader struct {
	Leader string `json:"leader"`
}

// mover is what TransferLeader needs of a node.
type mover interface {
	TransferLeadership(ctx context.Context, to string) (leader string, err error)
}

// TransferLeader returns the handler of TransferPath.
func TransferLeader(node mover) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		to, err := readTransferee(r)
		if err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
		ctx, cancel := context.WithTimeout(r.Context(), transferTimeout)
		defer cancel()
		leader, err := node.TransferLeadership(ctx, to)
		if errors.Is(err, cluster.ErrNotVoter) {
			return nil, apierrors.NewBadRequest(err.Error())
		}
		return NewLeader{leader}, err
	}
}

// readTransferee returns the ID of the voter that shall lead, "" for any.
func readTransferee(r *http.Request) (string, error) {
	asked := r.URL.Query().Get("to")
	var body TransferTarget
	decoder := json.NewDecoder(http.MaxBytesReader(nil, r.Body, 1<<10))
	decoder.DisallowUnknownFields()
	switch err := decoder.Decode(&body); {
	case errors.Is(err, io.EOF):
		return asked, nil
	case err != nil:
		return "", fmt.Errorf("the request body must be {\"to\": \"ID of a node\"}: %w", err)
	case asked != "" && body.To != "" && body.To != asked:
		return "", fmt.Errorf("the URL's query parameter and the request body name different nodes: %q and %q", asked, body.To)
	}
	return cmp.Or(asked, body.To), nil
}
