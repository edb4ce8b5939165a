package media

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Codec encodes and decodes the objects of one kind and version. Kinds differ only in their spec and in the columns of their Table.
type Codec struct {
	object.Kind

	// columns are those of a Table: the name first, the age last. cells returns an object's cells without these two.
	columns []metav1.TableColumnDefinition
	cells   func(o object.Object) []string
	// appendCells replaces cells for a kind that places the name and the age itself. It writes all cells as JSON.
	appendCells func(dst []byte, o object.Object, now time.Time) []byte

	// appendSpec writes an object's spec as JSON. Nil if the kind has other fields instead.
	appendSpec func(dst []byte, o object.Object) []byte
	// scanSpec reads JSON into an object's spec.
	scanSpec func(s *scanner, o object.Object)
	// transcodeSpec writes a stored spec as JSON.
	transcodeSpec func(t *transcoder, spec []byte)

	apiVersion string
	head       string // the JSON of an object up to its metadata
}

// WithLenientTimes returns a codec that accepts times in the spec with zero to nine digits of a second.
func (c *Codec) WithLenientTimes() *Codec {
	lenient := *c
	lenient.LenientTimes = true
	return &lenient
}

// newCodec completes a codec.
func newCodec(c Codec) *Codec {
	if c.appendCells == nil {
		c.columns = slices.Concat(nameColumn, c.columns, ageColumn)
	}
	c.apiVersion = c.GroupVersion().String()
	c.head = `{"kind":"` + c.Kind.Kind + `","apiVersion":"` + c.apiVersion + `","metadata":`
	return &c
}
