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

// collectionWorkers is the number of concurrent deletions per request. Concurrency lets them be batched in the Raft log.
const collectionWorkers = 16

// unlimitedPageSize is the list limit for a deletecollection that sets none. A list with a limit reads exactly the requested resourceVersion, whereas
// one without may read a newer one. kube-apiserver always sets a limit here, so set one too, but one that is never reached.
const unlimitedPageSize = math.MaxInt64

// deleteCollection individually deletes the objects that a list with the same query returns, and responds with that list, as it was before
// the deletions. Objects that are already gone are skipped. Any other error leaves the collection partly deleted.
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
		selection.Limit = unlimitedPageSize
	}
	q.extraTickets().largeWrite.Release() // this reservation was needed only to decode the body, and the deletions may take long
	if err := q.reserveMultiCommandWrite(); err != nil {
		return nil, err
	}
	q.releaseSeat()
	objects, meta, err := s.readPage(q, selection)
	if err != nil {
		return nil, err
	}
	if err := q.format.Check(true); err != nil { // reject an unacceptable response format now, because the deletions cannot be undone
		return nil, err
	}
	resp, err := s.listResponse(q, objects, meta)
	if err != nil {
		return nil, err
	}
	q.releaseSeat()
	q.times.beginWait()
	defer q.times.endWait()
	var mayHaveDeleted atomic.Bool
	workers, workerCtx := errgroup.WithContext(ctx)
	workers.SetLimit(collectionWorkers)
	if options.Preconditions != nil { // delete sequentially, so that nothing is deleted after the first failed precondition
		workers.SetLimit(1)
	}
	if estimateMemory(objects...) > maxSmallResponse*int64(len(objects)) { // delete large objects sequentially, or they would fill the Raft proposal queue
		workers.SetLimit(1)
	}
	for _, object := range objects {
		if workerCtx.Err() != nil {
			break
		}
		workers.Go(func() error {
			err := s.deleteOne(workerCtx, q, object.Key, options)
			if !isNotApplied(err) {
				mayHaveDeleted.Store(true)
			}
			return err
		})
	}
	err = workers.Wait()
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded): // the last deletion had little time, so its error says nothing about the cluster
		return nil, errPastDeadline
	case isNotApplied(err) && mayHaveDeleted.Load():
		return nil, fmt.Errorf("%w: %v", cluster.ErrUnknownOutcome, err)
	case err != nil:
		return nil, err
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	return resp, nil
}

// isNotApplied reports whether a store error guarantees that the write was not applied. Such errors result in 429 or 503.
func isNotApplied(err error) bool {
	return errors.Is(err, cluster.ErrUnavailable) || errors.Is(err, cluster.ErrOverloaded) || errors.Is(err, cluster.ErrClosed)
}

func (s *server) deleteOne(ctx context.Context, q *request, key fsm.Key, options *metav1.DeleteOptions) error {
	ctx, cancel := context.WithTimeout(ctx, s.config.Deadline)
	defer cancel()
	_, _, err := s.commit(ctx, key, len(options.DryRun) > 0, func(current *fsm.Object) (decide.Next, error) {
		if current == nil {
			return decide.Next{}, q.kind.NotFound(key.Name)
		}
		by := s.changeAuthor(q, "")
		by.Controller = by.Origin == decide.ThroughKubernetes // this is how Kubernetes empties a namespace
		return q.kind.Delete(current, options, by)
	})
	if errors.Is(err, context.Canceled) || apierrors.IsNotFound(err) {
		return nil // either the object is already gone, or another worker has failed and returns its own error
	}
	return err
}
