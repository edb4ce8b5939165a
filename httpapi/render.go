package httpapi

import (
	"fmt"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/object"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// render encodes an answer's object or value. kind is nil if the request's path has none.
func (s *server) render(kind *decide.Kind, f form, answer *response) (contentType string, body []byte, err error) {
	if answer.object != nil {
		body, err = s.renderStored(kind, f, answer.object)
		return f.ContentType(), body, err
	}
	value, isObject := answer.value.(object.Object)
	if status, ok := answer.value.(*metav1.Status); ok {
		f = f.unshaped()
		status.APIVersion, status.Kind = "v1", "Status"
		body, err = f.Encode(status)
	} else if isObject && kind != nil {
		body, err = renderUnstored(kind, f, value)
	} else {
		body, err = f.EncodeShaped(answer.value)
	}
	return f.ContentType(), body, err
}

// renderStored renders a stored version.
func (s *server) renderStored(kind *decide.Kind, f form, version *fsm.Object) ([]byte, error) {
	if err := f.Check(false); err != nil {
		return nil, err
	}
	if f.Encoding == media.Protobuf {
		return f.AppendProtobuf(nil, kind.Stored(version))
	}
	rendered, err := s.renderings.of(kind, version)
	if err != nil {
		return nil, err
	}
	switch f.Shape {
	case media.Partial:
		return f.Convert(f.AppendPartial(nil, rendered))
	case media.Table:
		row, err := s.row(kind, version)
		if err != nil {
			return nil, err
		}
		return f.table(metav1.ListMeta{ResourceVersion: strconv.FormatUint(version.Revision, 10)}, []media.Row{row})
	}
	return f.Convert(rendered.JSON())
}

// row returns a stored version as a row of a Table.
func (s *server) row(kind *decide.Kind, version *fsm.Object) (media.Row, error) {
	rendered, err := s.renderings.of(kind, version)
	if err != nil {
		return media.Row{}, err
	}
	decoded, err := kind.Open(version)
	if err != nil {
		return media.Row{}, err
	}
	return kind.Row(decoded, rendered), nil
}

func (f form) table(meta metav1.ListMeta, rows []media.Row) ([]byte, error) {
	text, err := f.AppendTable(nil, &meta, rows, f.include, true, wallclock.Now())
	if err != nil {
		return nil, err
	}
	return f.Convert(text)
}

// renderJSONList renders stored versions as a list that shares their cached JSON.
func (s *server) renderJSONList(kind *decide.Kind, f form, objects []*fsm.Object, meta metav1.ListMeta) (*media.JSONList, error) {
	items, err := s.renderItems(kind, f, objects)
	if err != nil {
		return nil, err
	}
	return kind.JSONList(&meta, items)
}

// renderList renders stored versions as a list in any form.
func (s *server) renderList(kind *decide.Kind, f form, objects []*fsm.Object, meta metav1.ListMeta) ([]byte, error) {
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
		return f.table(meta, rows)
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

// renderUnstored renders an object that is not stored.
func renderUnstored(kind *decide.Kind, f form, value object.Object) ([]byte, error) {
	if err := f.Check(false); err != nil {
		return nil, err
	}
	if f.Encoding == media.Protobuf {
		if f.Shape == media.Partial {
			return f.Encode(f.partial(value))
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
		return f.table(metav1.ListMeta{ResourceVersion: value.GetResourceVersion()}, []media.Row{kind.Row(value, rendered)})
	}
	return f.Convert(rendered.JSON())
}

// listMeta returns the metadata of a list in this form. Only a list of whole objects names its shard.
func (f form) listMeta(meta metav1.ListMeta) metav1.ListMeta {
	if f.Shape != media.Whole {
		meta.ShardInfo = nil
	}
	return meta
}

func (f form) partial(value object.Object) *metav1.PartialObjectMetadata {
	partial := &metav1.PartialObjectMetadata{ObjectMeta: *object.Meta(value)}
	partial.APIVersion, partial.Kind = "meta.k8s.io/"+f.Version, "PartialObjectMetadata"
	return partial
}

// largeListError says that only the first fit objects of a list are within Config.MaxRenderBytes.
type largeListError struct{ objects, fit int }

func (e *largeListError) Error() string {
	return fmt.Sprintf("a list of %d objects exceeds the node's memory limit in this format: request protobuf, or paginate with limit=%d", e.objects, e.fit)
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
