package httpapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// update replaces an object, or creates it if there is none. To replace one, the body must have the resourceVersion that it was made
// from. To create one, any resourceVersion will do, but a uid is a conflict.
func (s *server) update(q *request) (*response, error) {
	options, err := q.writeOptions("UpdateOptions")
	if err != nil {
		return nil, err
	}
	sent, err := decodeObject(q, options)
	if err != nil {
		return nil, err
	}
	if err := q.kind.InNamespace(sent, q.key.Namespace); err != nil {
		return nil, err
	}
	if err := decide.Named(sent, q.key.Name); err != nil {
		return nil, err
	}
	if err := fieldmanager.Fits(sent); err != nil {
		return nil, err
	}
	turn := 0
	return s.write(q, len(options.DryRun) > 0, func(present *fsm.Object) (decide.Next, error) {
		next := sent
		if turn++; turn > 1 { // the first round has changed sent
			var err error
			if next, err = decodeObject(q, options); err != nil {
				return decide.Next{}, err
			}
			if err := q.kind.InNamespace(next, q.key.Namespace); err != nil {
				return decide.Next{}, err
			}
		}
		if present != nil {
			return q.kind.Update(present, next, s.by(q, q.manager(options)))
		}
		if err := q.kind.UpdateMissing(next); err != nil {
			return decide.Next{}, err
		}
		if err := s.admit(q, next); err != nil {
			return decide.Next{}, err
		}
		return q.kind.Create(next, s.by(q, q.manager(options)))
	})
}
