package media

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/munnerz/goautoneg"
)

// Encoding is the serialization format of an object.
type Encoding uint8

// The encodings, in the order in which kube-apiserver prefers them.
const (
	JSON Encoding = iota
	YAML
	Protobuf
	CBOR
)

var mediaTypes = [...]string{
	JSON: "application/json", YAML: "application/yaml", Protobuf: "application/vnd.kubernetes.protobuf", CBOR: "application/cbor",
}

// sequenceType is the media type of a watch in CBOR: a CBOR sequence, which is one object after the other (RFC 8742).
const sequenceType = "application/cbor-seq"

// Encodings are the formats that a server reads and writes, in its order of preference.
type Encodings []Encoding

// Standard has the encodings of a kube-apiserver with default feature gates. WithCBOR adds that of its gate CBORServingAndStorage.
var (
	Standard = Encodings{JSON, YAML, Protobuf}
	WithCBOR = Encodings{JSON, YAML, Protobuf, CBOR}
)

// types returns the media types of the encodings, streams those of their watches.
func (e Encodings) types() (types []string) {
	for _, encoding := range e {
		types = append(types, mediaTypes[encoding])
	}
	return types
}

func (e Encodings) streams() (types []string) {
	for _, encoding := range e {
		switch encoding {
		case YAML: // no watch is written in YAML
		case CBOR:
			types = append(types, sequenceType)
		default:
			types = append(types, mediaTypes[encoding]+";stream=watch")
		}
	}
	return types
}

// Shape is the type to which an object is converted before it is encoded.
type Shape uint8

// The shapes a client may ask for with the parameters as, g and v of a media type.
const (
	Whole       Shape = iota // the object as it is
	Table                    // columns and rows for people, as kubectl get shows them
	Partial                  // PartialObjectMetadata: an object without its spec
	PartialList              // PartialObjectMetadataList
)

// Accepted is the form of an answer that client and server agreed on.
type Accepted struct {
	Encoding Encoding
	Shape    Shape
	Version  string // of meta.k8s.io, when Shape is not Whole: v1 or v1beta1
	Pretty   bool   // JSON only: with indentation
	Codec    *Codec // of the object's kind; nil for an object that is always whole, such as a Status
}

// ContentType is the Content-Type header of a whole answer.
func (a Accepted) ContentType() string { return mediaTypes[a.Encoding] }

// StreamType is the Content-Type header of a watch.
func (a Accepted) StreamType() string {
	switch a.Encoding {
	case JSON:
		return mediaTypes[JSON]
	case CBOR:
		return sequenceType
	}
	return mediaTypes[a.Encoding] + ";stream=watch"
}

// Offer says which shapes an endpoint can answer with.
type Offer uint8

const (
	OfferWhole   Offer = iota // objects as they are: a Status, discovery
	OfferShapes               // every Shape of one object
	OfferPartial              // every Shape but Table: the kind has no columns
	OfferLists                // every Shape of a list
	OfferStream               // every Shape of a watch
)

// Negotiate chooses the form of an answer from the Accept header, as kube-apiserver does. First the router looks for a media type
// that the server can produce; application/* and upper case do not match. Then the clauses are tried in the order of their quality,
// and at equal quality in the order of the header. The error is a *NotAcceptableError.
func (e Encodings) Negotiate(accept string, offer Offer) (Accepted, error) {
	switch accept {
	case "", "application/json", "*/*", "application/json, */*":
		return Accepted{Encoding: JSON}, nil
	case "application/vnd.kubernetes.protobuf", "application/vnd.kubernetes.protobuf,application/json", "application/vnd.kubernetes.protobuf, */*":
		return Accepted{Encoding: Protobuf}, nil
	}
	return e.negotiate(accept, offer)
}

func (e Encodings) negotiate(accept string, offer Offer) (Accepted, error) {
	types, told := e.types(), e.types()
	if offer >= OfferLists {
		told = append(told, e.streams()...)
		if slices.Contains(e, CBOR) { // the router accepts the type of a CBOR watch, but no encoding below matches it
			types = append(types, sequenceType)
		}
	}
	if !routable(accept, types) {
		return Accepted{}, unroutable(told)
	}
	for _, clause := range goautoneg.ParseAccept(accept) {
		for _, encoding := range e {
			if !matches(clause.Type, clause.SubType, mediaTypes[encoding]) {
				continue
			}
			if accepted, ok := fits(clause.Params, encoding, offer); ok {
				return accepted, nil
			}
		}
	}
	return Accepted{}, notAcceptable(e.types())
}

// CheckStream rejects an accepted encoding that has no watch. The other clauses of the Accept header are not tried then. The error
// is a *NotAcceptableError.
func (e Encodings) CheckStream(a Accepted) error {
	if a.Encoding == YAML {
		return notAcceptable(e.streams())
	}
	return nil
}

func notAcceptable(types []string) error {
	return &NotAcceptableError{Message: "only the following media types are accepted: " + strings.Join(types, ", ")}
}

// Route checks the Accept header as kube-apiserver's router does, for a path that answers with these types. It ignores parameters,
// and knows no range but */*. The error is a *NotAcceptableError.
func Route(accept string, types []string) error {
	if !routable(accept, types) {
		return unroutable(types)
	}
	return nil
}

func routable(accept string, types []string) bool {
	for clause := range strings.SplitSeq(accept, ",") {
		name, _, _ := strings.Cut(clause, ";")
		name = strings.Trim(name, " ")
		if name == "*/*" || slices.Contains(types, name) {
			return true
		}
	}
	return strings.TrimSpace(accept) == ""
}

func unroutable(types []string) error {
	return &NotAcceptableError{Message: routeMessage + strings.Join(types, ", "), ByRoute: true}
}

func matches(kind, subtype, name string) bool {
	prefix, rest, _ := strings.Cut(name, "/")
	return kind == "*" && subtype == "*" || kind == prefix && (subtype == "*" || subtype == rest)
}

// fits reports whether the endpoint can answer in this encoding with the parameters of a clause. Unknown parameters are ignored.
func fits(params map[string]string, encoding Encoding, offer Offer) (Accepted, bool) {
	if stream := params["stream"]; stream != "" && (encoding == YAML || stream != "watch") {
		return Accepted{}, false
	}
	accepted := Accepted{Encoding: encoding, Pretty: params["pretty"] == "1" && encoding == JSON}
	kind, group, version := params["as"], params["g"], params["v"]
	if kind == "" && group == "" && version == "" {
		return accepted, true
	}
	if offer == OfferWhole || group != "meta.k8s.io" || version != "v1" && version != "v1beta1" {
		return Accepted{}, false
	}
	accepted.Version = version
	switch kind {
	case "Table":
		accepted.Shape = Table
		return accepted, (encoding == JSON || encoding == YAML) && offer != OfferPartial
	case "PartialObjectMetadata":
		accepted.Shape = Partial
	case "PartialObjectMetadataList":
		accepted.Shape = PartialList
	default:
		return Accepted{}, false
	}
	return accepted, true
}

// Pretty reports whether to indent JSON: as the query's pretty says, else for browsers, curl and wget.
func Pretty(query url.Values, userAgent string) bool {
	if wanted := query.Get("pretty"); wanted != "" {
		pretty, err := strconv.ParseBool(wanted)
		return err == nil && pretty
	}
	for _, prefix := range []string{"curl", "Wget", "Mozilla/5.0"} {
		if strings.HasPrefix(userAgent, prefix) {
			return true
		}
	}
	return false
}

// NotAcceptableError means that the server can produce none of the media types that the client accepts: 406.
type NotAcceptableError struct {
	Message string
	ByRoute bool // the router rejected the header; the Status then has empty details instead of none
}

func (e *NotAcceptableError) Error() string { return e.Message }

const routeMessage = "406: Not Acceptable\n\nAvailable representations: "

// Check rejects a shape for lists if the response is one object, and a shape for one object if it is a list. The error is a
// *NotAcceptableError.
func (a Accepted) Check(list bool) error {
	switch {
	case a.Shape == Partial && list:
		return &NotAcceptableError{Message: "you requested PartialObjectMetadata, but the requested object is a list (*" + a.Codec.Internal() + "List)"}
	case a.Shape == PartialList && !list:
		return &NotAcceptableError{Message: "you requested PartialObjectMetadataList, but the requested object is not a list (*" + a.Codec.Internal() + ")"}
	}
	return nil
}
