package httpapi

import (
	"fmt"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// largeListError says that only the first fit objects of a list are within Config.MaxRenderBytes.
type largeListError struct{ objects, fit int }

func (e *largeListError) Error() string {
	return fmt.Sprintf("a list of %d objects needs more memory in this form than the node has for it: ask for protobuf, or for pages with limit=%d", e.objects, e.fit)
}

// expansion returns about how many bytes a list takes in this form, while it is rendered, for each byte of its objects' JSON.
func (f form) expansion() int64 {
	switch {
	case f.Encoding == media.YAML:
		return 48 // the library builds a tree of all values
	case f.Pretty:
		return 6
	case f.Encoding != media.JSON || f.Shape != media.Whole:
		return 4
	}
	return 1
}

// renderItems returns the JSON of a list's objects, or an error as soon as the list would exceed Config.MaxRenderBytes. The stored size
// does not tell: JSON writes some characters as six bytes.
func (s *server) renderItems(kind *decide.Kind, f form, objects []*fsm.Object) ([]media.Rendered, error) {
	items, bytes := make([]media.Rendered, len(objects)), int64(0)
	for i, object := range objects {
		var err error
		if items[i], err = s.renderings.of(kind, object); err != nil {
			return nil, err
		}
		bytes += f.expansion() * int64(len(items[i].JSON()))
		if most := s.config.MaxRenderBytes; most > 0 && bytes > most && i > 0 {
			return nil, &largeListError{objects: len(objects), fit: i}
		}
	}
	return items, nil
}
