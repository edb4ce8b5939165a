package httpapi

import (
	"strings"

	"github.com/leasehold/leasehold/httpapi/media"
)

// form is the encoding and the shape in which a client wants its answer.
type form struct {
	media.Accepted
	encodings media.Encodings // that the server supports
	accept    string          // the Accept header
	pretty    bool            // the query or the User-Agent asks for indentation
	include   media.Include   // content of a Table's rows
	unfit     error           // error in the query's includeObject
}

// Check returns an error if a list, or else a single object, cannot have this form. Callers check it only once there is an object to
// return.
func (f form) Check(list bool) error {
	if f.unfit != nil {
		return f.unfit
	}
	return f.Accepted.Check(list)
}

// checkStream is Check for a watch.
func (f form) checkStream() error {
	if f.unfit != nil {
		return f.unfit
	}
	return f.encodings.CheckStream(f.Accepted)
}

// unshaped returns the same encoding without a shape. The Status of a success has the encoding that was negotiated for an object.
func (f form) unshaped() form {
	f.Accepted = media.Accepted{Encoding: f.Encoding, Pretty: f.Pretty}
	return f
}

// negotiate finds the form that a request's Accept header asks for. If it returns an error, the form is the one in which to report it.
// Only resources have other shapes and refuse unacceptable forms: discovery negotiates for itself, and other paths have one form each.
func negotiate(q *request) (form, error) {
	f := form{encodings: q.encodings, accept: strings.Join(q.http.Header["Accept"], ",")}
	query := q.http.URL.RawQuery
	if strings.Contains(query, "pretty") {
		f.pretty = media.Pretty(q.http.URL.Query(), q.http.UserAgent())
	} else {
		f.pretty = media.Pretty(nil, q.http.UserAgent())
	}
	if !q.known || q.key.Resource == "" {
		f.Accepted = f.plain().Accepted
		return f, nil
	}
	offer := media.OfferShapes
	switch {
	case q.verb == "list":
		offer = media.OfferLists
	case q.verb == "watch":
		offer = media.OfferStream
	case q.columnless:
		offer = media.OfferPartial
	}
	accepted, err := q.encodings.Negotiate(f.accept, offer)
	if err != nil {
		return f, err
	}
	f.Accepted = f.indented(accepted)
	if q.kind != nil {
		f.Codec = q.kind.Codec
	}
	if f.Shape == media.Table && strings.Contains(query, "includeObject") {
		f.include, f.unfit = media.ParseInclude(q.http.URL.Query().Get("includeObject"))
	}
	return f, nil
}

// plain returns the form for a value that has one shape only: a Status never becomes a Table. If the client accepts no such form, it is
// indented JSON.
func (f form) plain() form {
	accepted, err := f.encodings.Negotiate(f.accept, media.OfferWhole)
	if err != nil {
		accepted = media.Accepted{Pretty: true}
	}
	return form{Accepted: f.indented(accepted), encodings: f.encodings, accept: f.accept, pretty: f.pretty}
}

func (f form) indented(accepted media.Accepted) media.Accepted {
	if f.pretty && accepted.Encoding == media.JSON {
		accepted.Pretty = true
	}
	return accepted
}
