package httpapi

import (
	"fmt"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// render encodes resp.object or resp.value. kind is nil if the request is not for a stored resource.
func (s *server) render(kind *decide.Kind, f responseFormat, resp *response) (contentType string, body []byte, err error) {
	if resp.object != nil {
		body, err = s.renderStored(kind, f, resp.object)
		return f.ContentType(), body, err
	}
	value, isObject := resp.value.(object.Object)
	if status, ok := resp.value.(*metav1.Status); ok {
		f = f.withoutConversion()
		status.APIVersion, status.Kind = "v1", "Status"
		body, err = f.Encode(status)
	} else if isObject && kind != nil {
		body, err = renderUnstored(kind, f, value)
	} else {
		body, err = f.EncodeShaped(resp.value)
	}
	return f.ContentType(), body, err
}

func (s *server) renderStored(kind *decide.Kind, f responseFormat, stored *fsm.Object) ([]byte, error) {
	if err := f.Check(false); err != nil {
		return nil, err
	}
	if f.Encoding == media.Protobuf {
		return f.AppendProtobuf(nil, kind.Stored(stored))
	}
	rendered, err := s.jsonCache.get(kind, stored)
	if err != nil {
		return nil, err
	}
	switch f.Shape {
	case media.Partial:
		return f.Convert(f.AppendPartial(nil, rendered))
	case media.Table:
		row, err := s.tableRow(kind, stored)
		if err != nil {
			return nil, err
		}
		return f.encodeTable(metav1.ListMeta{ResourceVersion: strconv.FormatUint(stored.Revision, 10)}, []media.Row{row})
	}
	return f.Convert(rendered.JSON())
}

func (s *server) tableRow(kind *decide.Kind, stored *fsm.Object) (media.Row, error) {
	rendered, err := s.jsonCache.get(kind, stored)
	if err != nil {
		return media.Row{}, err
	}
	decoded, err := kind.Open(stored)
	if err != nil {
		return media.Row{}, err
	}
	return kind.Row(decoded, rendered), nil
}

func (f responseFormat) encodeTable(meta metav1.ListMeta, rows []media.Row) ([]byte, error) {
	text, err := f.AppendTable(nil, &meta, rows, f.include, true, wallclock.Now())
	if err != nil {
		return nil, err
	}
	return f.Convert(text)
}

// renderJSONList renders stored objects as a JSON list that references their cached JSON instead of copying it.
func (s *server) renderJSONList(kind *decide.Kind, f responseFormat, objects []*fsm.Object, meta metav1.ListMeta) (*media.JSONList, error) {
	items, err := s.renderItems(kind, f, objects)
	if err != nil {
		return nil, err
	}
	return kind.JSONList(&meta, items)
}

func (s *server) renderList(kind *decide.Kind, f responseFormat, objects []*fsm.Object, meta metav1.ListMeta) ([]byte, error) {
	if err := f.Check(true); err != nil {
		return nil, err
	}
	meta = f.listMeta(meta)
	if f.Encoding == media.Protobuf {
		items := make([]media.Stored, len(objects))
		for i, object := range objects {
			items[i] = kind.Stored(object)
		}
		return f.ProtobufList(&meta, items)
	}
	items, err := s.renderItems(kind, f, objects)
	if err != nil {
		return nil, err
	}
	if f.Shape == media.Table {
		rows := make([]media.Row, len(objects))
		for i, object := range objects {
			decoded, err := kind.Open(object)
			if err != nil {
				return nil, err
			}
			rows[i] = kind.Row(decoded, items[i])
		}
		return f.encodeTable(meta, rows)
	}
	if f.Encoding == media.CBOR {
		return f.CBORList(&meta, items)
	}
	text, err := f.AppendList(nil, &meta, items)
	if err != nil {
		return nil, err
	}
	return f.Convert(text)
}

// renderUnstored encodes an object that does not come from the store, such as a bookmark or the result of a dry run.
func renderUnstored(kind *decide.Kind, f responseFormat, value object.Object) ([]byte, error) {
	if err := f.Check(false); err != nil {
		return nil, err
	}
	if f.Encoding == media.Protobuf {
		if f.Shape == media.Partial {
			return f.Encode(f.partialMetadata(value))
		}
		return f.Encode(kind.As(value))
	}
	rendered, err := kind.EncodeJSON(value)
	if err != nil {
		return nil, err
	}
	switch f.Shape {
	case media.Partial:
		return f.Convert(f.AppendPartial(nil, rendered))
	case media.Table:
		return f.encodeTable(metav1.ListMeta{ResourceVersion: value.GetResourceVersion()}, []media.Row{kind.Row(value, rendered)})
	}
	return f.Convert(rendered.JSON())
}

// listMeta returns meta without its ShardInfo if the response is a Table or metadata only. Only a list of whole objects includes ShardInfo.
func (f responseFormat) listMeta(meta metav1.ListMeta) metav1.ListMeta {
	if f.Shape != media.Whole {
		meta.ShardInfo = nil
	}
	return meta
}

func (f responseFormat) partialMetadata(value object.Object) *metav1.PartialObjectMetadata {
	partial := &metav1.PartialObjectMetadata{ObjectMeta: *object.Meta(value)}
	partial.APIVersion, partial.Kind = "meta.k8s.io/"+f.Version, "PartialObjectMetadata"
	return partial
}

// largeListError means that a list exceeds Config.MaxRenderBytes. Only its first maxObjects objects would fit.
type largeListError struct{ objects, maxObjects int }

func (e *largeListError) Error() string {
	return fmt.Sprintf("a list of %d objects exceeds the node's memory limit in the requested format: request protobuf, or paginate with limit=%d", e.objects, e.maxObjects)
}

// memoryPerJSONByte returns roughly how many bytes of memory rendering a list in this format needs per byte of the objects' JSON.
func (f responseFormat) memoryPerJSONByte() int64 {
	switch {
	case f.Encoding == media.YAML:
		return 48 // the YAML library builds a tree of all values
	case f.Pretty:
		return 6
	case f.Encoding != media.JSON || f.Shape != media.Whole:
		return 4
	}
	return 1
}

// renderItems returns the JSON of a list's objects, or an error as soon as the list would exceed Config.MaxRenderBytes. The limit cannot be checked in advance
// from the objects' stored sizes, because JSON escapes some characters as six bytes.
func (s *server) renderItems(kind *decide.Kind, f responseFormat, objects []*fsm.Object) ([]media.Rendered, error) {
	items, bytes := make([]media.Rendered, len(objects)), int64(0)
	for i, object := range objects {
		var err error
		if items[i], err = s.jsonCache.get(kind, object); err != nil {
			return nil, err
		}
		bytes += f.memoryPerJSONByte() * int64(len(items[i].JSON()))
		if limit := s.config.MaxRenderBytes; limit > 0 && bytes > limit && i > 0 {
			return nil, &largeListError{objects: len(objects), maxObjects: i}
		}
	}
	return items, nil
}
