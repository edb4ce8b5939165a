package httpapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// update replaces an object, or creates it if it does not exist. A replacement must carry the resourceVersion that it is based on. If the object does not
// exist, a resourceVersion in the body is ignored, but a uid in the body causes a conflict error.
func (s *server) update(q *request) (*response, error) {
	options, err := q.writeOptions("UpdateOptions")
	if err != nil {
		return nil, err
	}
	submitted, err := decodeObject(q, options)
	if err != nil {
		return nil, err
	}
	if err := q.kind.InNamespace(submitted, q.key.Namespace); err != nil {
		return nil, err
	}
	if err := decide.Named(submitted, q.key.Name); err != nil {
		return nil, err
	}
	attempt := 0
	return s.write(q, len(options.DryRun) > 0, func(current *fsm.Object) (decide.Next, error) {
		next := submitted
		if attempt++; attempt > 1 { // the first attempt has modified submitted, so decode the body again
			var err error
			if next, err = decodeObject(q, options); err != nil {
				return decide.Next{}, err
			}
			if err := q.kind.InNamespace(next, q.key.Namespace); err != nil {
				return decide.Next{}, err
			}
		}
		if current != nil {
			return q.kind.Update(current, next, s.changeAuthor(q, q.manager(options)))
		}
		if err := q.kind.UpdateMissing(next); err != nil {
			return decide.Next{}, err
		}
		if err := s.admitCreate(q, next); err != nil {
			return decide.Next{}, err
		}
		return q.kind.Create(next, s.changeAuthor(q, q.manager(options)))
	})
}
