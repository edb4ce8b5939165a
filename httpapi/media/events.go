package media

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Events returns the Codec of one of event.Kinds. Events are few, so their JSON is left to the generic decoder and to encoding/json.
func Events(kind object.Kind) *Codec {
	doc := corev1.Event{}.SwaggerDoc()
	name := nameColumn[0]
	name.Priority = 1
	return newCodec(Codec{
		Kind: kind,
		columns: []metav1.TableColumnDefinition{
			{Name: "Last Seen", Type: "string", Description: doc["lastTimestamp"]},
			{Name: "Type", Type: "string", Description: doc["type"]},
			{Name: "Reason", Type: "string", Description: doc["reason"]},
			{Name: "Object", Type: "string", Description: doc["involvedObject"]},
			{Name: "Subobject", Type: "string", Priority: 1, Description: corev1.ObjectReference{}.SwaggerDoc()["fieldPath"]},
			{Name: "Source", Type: "string", Priority: 1, Description: doc["source"]},
			{Name: "Message", Type: "string", Description: doc["message"]},
			{Name: "First Seen", Type: "string", Priority: 1, Description: doc["firstTimestamp"]},
			{Name: "Count", Type: "string", Priority: 1, Description: doc["count"]},
			name,
		},
		appendCells:   appendEventCells,
		scanSpec:      func(s *scanner, _ object.Object) { s.fail() },
		transcodeSpec: func(t *transcoder, _ []byte) { t.ok = false },
	})
}

func appendEventCells(dst []byte, o object.Object, now time.Time) []byte {
	e := event.Core(o)
	first, last, count := e.FirstTimestamp.Time, e.LastTimestamp.Time, cmp.Or(e.Count, 1)
	if first.IsZero() {
		first = e.EventTime.Time
	}
	if e.Series != nil {
		last, count = e.Series.LastObservedTime.Time, e.Series.Count
	} else if last.IsZero() {
		last = first
	}
	about := strings.ToLower(e.InvolvedObject.Kind)
	if e.InvolvedObject.Name != "" {
		about += "/" + e.InvolvedObject.Name
	}
	source := cmp.Or(e.Source.Component, e.ReportingController)
	if instance := cmp.Or(e.Source.Host, e.ReportingInstance); instance != "" {
		source += ", " + instance
	}
	for _, cell := range []string{age(last, now), e.Type, e.Reason, about, e.InvolvedObject.FieldPath, source, strings.TrimSpace(e.Message), age(first, now)} {
		dst = append(appendString(dst, cell), ',')
	}
	dst = strconv.AppendInt(dst, int64(count), 10)
	return appendString(append(dst, ','), e.Name)
}

// appendFields writes the fields that follow the metadata, for a kind without a spec.
func (c *Codec) appendFields(dst []byte, o object.Object) []byte {
	bare := c.As(o)
	*object.Meta(bare) = metav1.ObjectMeta{}
	text, err := json.Marshal(bare)
	if err != nil {
		panic(err) // strings, numbers and times always have a JSON form
	}
	return append(dst, text[len(c.head)+len("{}"):len(text)-len("}")]...)
}
