package httpapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// delete removes an object, or marks it as deleted while finalizers hold it.
func (s *server) delete(q *request) (*response, error) {
	options, err := q.deleteOptions()
	if err != nil {
		return nil, err
	}
	return s.write(q, len(options.DryRun) > 0, func(present *fsm.Object) (decide.Next, error) {
		if present == nil {
			return decide.Next{}, q.kind.NotFound(q.key.Name)
		}
		if decide.OnlyUnreadable(options) {
			return decide.Next{}, q.kind.Readable(q.key)
		}
		return q.kind.Delete(present, options, s.by(q, ""))
	})
}
