package httpapi

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// collectionWorkers is the number of concurrent deletions of one request. They share batches in the log.
const collectionWorkers = 16

// collectionPage is the limit of a deletion without one. kube-apiserver deletes a collection in pages, and a resourceVersion together
// with a limit means exactly that state. With this limit it means the same here, and one page holds all objects.
const collectionPage = math.MaxInt64

// deleteCollection deletes the objects that a list with the same query returns, one by one, and answers with that list: each object as it
// was before. Objects that are already gone are skipped. Any other error stops the deletion half way.
func (s *server) deleteCollection(q *request) (*response, error) {
	selection, err := s.listOptions(q)
	if err != nil {
		return nil, err
	}
	options, err := q.deleteOptions()
	if err != nil {
		return nil, err
	}
	if decide.OnlyUnreadable(options) {
		return nil, invalidOptions("DeleteOptions", field.ErrorList{field.Invalid(
			field.NewPath("ignoreStoreReadErrorWithClusterBreakingPotential"), true, "is not allowed with DELETECOLLECTION, try again after removing the option")})
	}
	ctx, cancel := context.WithDeadline(q.context(), s.deadline(q))
	defer cancel()
	if selection.Limit == 0 {
		selection.Limit = collectionPage
	}
	q.costly().work.Release() // the body is decoded, and the deletions may take long
	if err := q.affordSeries(); err != nil {
		return nil, err
	}
	q.rise()
	objects, meta, err := s.page(q, selection)
	if err != nil {
		return nil, err
	}
	if err := q.form.Check(true); err != nil { // before the writes, which could not be taken back
		return nil, err
	}
	answer, err := s.shown(q, objects, meta)
	if err != nil {
		return nil, err
	}
	q.rise()
	var begun atomic.Bool // an object may have been deleted
	workers, going := errgroup.WithContext(ctx)
	workers.SetLimit(collectionWorkers)
	if options.Preconditions != nil { // in order: objects before the first failed precondition are deleted, later ones are not
		workers.SetLimit(1)
	}
	if estimate(objects...) > freeAnswer*int64(len(objects)) { // large objects would fill the proposer's queue
		workers.SetLimit(1)
	}
	for _, object := range objects {
		if going.Err() != nil {
			break
		}
		workers.Go(func() error {
			err := s.deleteOne(going, q, object.Key, options)
			if !nothingDone(err) {
				begun.Store(true)
			}
			return err
		})
	}
	if err := workers.Wait(); nothingDone(err) && begun.Load() {
		return nil, fmt.Errorf("%w: %v", cluster.ErrUnknownOutcome, err)
	} else if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return answer, nil
}

// nothingDone tells whether an error of the store becomes 429 or 503.
func nothingDone(err error) bool {
	return errors.Is(err, cluster.ErrUnavailable) || errors.Is(err, cluster.ErrOverloaded) || errors.Is(err, cluster.ErrClosed)
}

// deleteOne deletes one object of a collection.
func (s *server) deleteOne(ctx context.Context, q *request, key fsm.Key, options *metav1.DeleteOptions) error {
	ctx, cancel := context.WithTimeout(ctx, s.config.Deadline)
	defer cancel()
	_, _, err := s.commit(ctx, key, len(options.DryRun) > 0, func(present *fsm.Object) (decide.Next, error) {
		if present == nil {
			return decide.Next{}, q.kind.NotFound(key.Name)
		}
		return q.kind.Delete(present, options, s.by(q, ""))
	})
	if errors.Is(err, context.Canceled) || apierrors.IsNotFound(err) {
		return nil // canceled because another deletion failed, which returns the error; or the object is already gone
	}
	return err
}
