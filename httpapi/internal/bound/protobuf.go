package bound

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Protobuf returns ErrExceeded if a message is beyond a limit. The wire does not tell a message from a string, so into points to a
// value of the message's Go type. A malformed message may cause another error: the decoders of Kubernetes read on after some faults.
func Protobuf(message []byte, into any) error {
	if IsSmall(message) {
		return nil
	}
	var t tally
	t.protobuf(message, reflect.TypeOf(into).Elem(), schema{})
	return t.err
}

// protobuf counts a message as a list of its fields.
func (t *tally) protobuf(message []byte, of reflect.Type, known schema) {
	t.open(false)
	defer t.close()
	inner := known.messagesIn(of)
	for len(message) > 0 && t.err == nil {
		number, wire, size := protowire.ConsumeField(message)
		if size < 0 {
			t.err = fmt.Errorf("malformed protobuf in a %s: %w", of.Name(), protowire.ParseError(size))
			return
		}
		var content []byte
		if wire == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			content, _ = protowire.ConsumeBytes(message[tag:])
		}
		message = message[size:]
		switch {
		case of == fieldSet && bytes.HasPrefix(content, []byte("\xd9\xd9\xf7")):
			t.cbor(content)
		case of == fieldSet && len(content) > 0:
			t.json(content)
		case inner[number] != nil:
			t.protobuf(content, inner[number], known)
		default:
			t.value(len(content))
		}
	}
}

// fieldSet is the message that holds a document of its own, in JSON or CBOR.
var fieldSet = reflect.TypeFor[metav1.FieldsV1]()

// schema has, for each Go type that was met, the types of its fields that are messages.
type schema map[reflect.Type]map[protowire.Number]reflect.Type

// messagesIn reads the numbers of fields from tags such as `protobuf:"bytes,1,opt,name=metadata"`.
func (s schema) messagesIn(of reflect.Type) map[protowire.Number]reflect.Type {
	if s[of] != nil {
		return s[of]
	}
	s[of] = map[protowire.Number]reflect.Type{}
	for field := range of.Fields() {
		inner := field.Type
		for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice {
			inner = inner.Elem()
		}
		if tag := strings.Split(field.Tag.Get("protobuf"), ","); len(tag) > 1 && inner.Kind() == reflect.Struct {
			number, _ := strconv.Atoi(tag[1])
			s[of][protowire.Number(number)] = inner
		}
	}
	return s[of]
}
