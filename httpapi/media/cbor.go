package media

import (
	"encoding/binary"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
	kjson "sigs.k8s.io/json"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
)

// selfDescribed is the tag that stands before each object (RFC 8949, 3.4.6).
const selfDescribed = "\xd9\xd9\xf7"

// appendCBOR converts the JSON of an object to the CBOR that the generic serializer writes for it, with strings as byte strings,
// but without the tag.
func appendCBOR(dst, text []byte) ([]byte, error) {
	var tree any
	if err := kjson.UnmarshalCaseSensitivePreserveInts(text, &tree); err != nil {
		return nil, fmt.Errorf("encode as CBOR: %w", err)
	}
	told, err := direct.Marshal(tree)
	if err != nil {
		return nil, fmt.Errorf("encode as CBOR: %w", err)
	}
	return append(dst, told...), nil
}

// The major types of CBOR, in place in the first byte of an item.
const (
	majorBytes = 2 << 5
	majorText  = 3 << 5
	majorArray = 4 << 5
	majorMap   = 5 << 5
)

// appendHead writes the head of an item: its major type, and its length or its number of elements.
func appendHead(dst []byte, major byte, n int) []byte {
	switch {
	case n < 24:
		return append(dst, major|byte(n))
	case n < 1<<8:
		return append(dst, major|24, byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(dst, major|25), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(dst, major|26), uint32(n))
}

func appendBytes(dst []byte, text string) []byte {
	return append(appendHead(dst, majorBytes, len(text)), text...)
}

// appendCBOREvent writes a metav1.WatchEvent around an object.
func appendCBOREvent(dst []byte, event string, object []byte) []byte {
	dst = appendHead(append(dst, selfDescribed...), majorMap, 2)
	dst = appendBytes(appendBytes(dst, "type"), event)
	return append(appendBytes(dst, "object"), object...)
}

// CBORList writes a list as CBOR, whole or as a PartialObjectMetadataList, from items that are rendered already. Each item
// is converted by itself: a tree of all of them would take several times the memory.
func (a Accepted) CBORList(meta *metav1.ListMeta, items []Rendered) ([]byte, error) {
	apiVersion, kind := a.names(true)
	told, err := direct.Marshal(meta)
	if err != nil {
		return nil, fmt.Errorf("encode as CBOR: %w", err)
	}
	size := 256 + len(told)
	for i := range items {
		size += len(items[i].whole)
	}
	dst := append(make([]byte, 0, size), selfDescribed...)
	dst = appendHead(dst, majorMap, 4)
	dst = appendBytes(appendBytes(dst, "kind"), kind)
	dst = appendHead(appendBytes(dst, "items"), majorArray, len(items))
	var text []byte
	for _, item := range items {
		if a.Shape == PartialList {
			text = a.appendPartial(text[:0], item)
		} else {
			head, tail := item.Item()
			text = append(append(text[:0], head...), tail...)
		}
		if dst, err = appendCBOR(dst, text); err != nil {
			return nil, err
		}
	}
	dst = append(appendBytes(dst, "metadata"), told...)
	return appendBytes(appendBytes(dst, "apiVersion"), apiVersion), nil
}

// UnmarshalCBOR decodes a body into the value that into points to. It rejects a body that is beyond a limit.
func UnmarshalCBOR(body []byte, into any) error {
	if err := bound.CBOR(body); err != nil {
		return err
	}
	return direct.Unmarshal(body, into)
}
