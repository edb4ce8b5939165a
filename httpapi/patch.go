package httpapi

import (
	"encoding/json"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/internal/patch"
	"github.com/leasehold/leasehold/httpapi/media"
)

// patch handles PATCH: JSON patch, merge patch, strategic merge patch and server-side apply.
func (s *server) patch(q *request) (*response, error) {
	patchType, err := s.patchType(q)
	if err != nil {
		return nil, err
	}
	options, err := q.writeOptions("PatchOptions")
	if err != nil {
		return nil, err
	}
	switch patchType {
	case types.ApplyYAMLPatchType:
		return s.apply(q, options, media.YAML)
	case types.ApplyCBORPatchType:
		return s.apply(q, options, media.CBOR)
	}
	if !json.Valid(q.body) { // checked before the lookup, so that an invalid patch gets 400 even if the object does not exist
		return nil, badRequest("invalid JSON patch")
	}
	if err := bound.JSON(q.body); err != nil {
		return nil, err
	}
	change := decide.Change{Type: patchType, Body: q.body, Validation: options.FieldValidation}
	return s.write(q, len(options.DryRun) > 0, func(current *fsm.Object) (decide.Next, error) {
		if current == nil {
			return decide.Next{}, q.kind.NotFound(q.key.Name)
		}
		return q.kind.Patch(current, &change, s.changeAuthor(q, q.manager(options)))
	})
}

// patchTypes are the patch types that need no feature gate.
var patchTypes = []types.PatchType{types.JSONPatchType, types.MergePatchType, types.StrategicMergePatchType, types.ApplyYAMLPatchType}

// patchType returns the patch type that the Content-Type header names. A missing or unsupported type is an error.
func (s *server) patchType(q *request) (types.PatchType, error) {
	contentType, _, _ := strings.Cut(q.http.Header.Get("Content-Type"), ";")
	if patchType := types.PatchType(contentType); slices.Contains(s.patchTypes, patchType) {
		return patchType, nil
	}
	return "", patch.ErrUnsupportedType
}
