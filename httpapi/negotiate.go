package httpapi

import (
	"strings"

	"github.com/leasehold/leasehold/httpapi/media"
)

// responseFormat is the encoding (such as JSON) and the shape (whole object, metadata only, or Table) that a client requested.
type responseFormat struct {
	media.Accepted
	encodings  media.Encodings // the encodings that the server supports
	accept     string          // the Accept header
	pretty     bool            // the query or the User-Agent asks for indentation
	include    media.Include   // how much of each object a Table's rows include (the includeObject parameter)
	includeErr error           // the error from parsing the includeObject parameter
}

// Check returns an error if this format cannot represent a list (if list is true) or a single object. Callers call it only once they have a
// result to return, so that errors such as 404 take precedence.
func (f responseFormat) Check(list bool) error {
	if f.includeErr != nil {
		return f.includeErr
	}
	return f.Accepted.Check(list)
}

// checkStream returns an error if this format cannot represent the events of a watch.
func (f responseFormat) checkStream() error {
	if f.includeErr != nil {
		return f.includeErr
	}
	return f.encodings.CheckStream(f.Accepted)
}

// withoutConversion returns f with its shape reset to the whole object. Use it to encode a Status, which has no Table or metadata-only form.
func (f responseFormat) withoutConversion() responseFormat {
	f.Accepted = media.Accepted{Encoding: f.Encoding, Pretty: f.Pretty}
	return f
}

// negotiate chooses the response format from the Accept header. If it fails, it still returns a format, in which the caller can send the error. Only resource
// paths are negotiated here: discovery does its own negotiation, and all other paths have a fixed format.
func negotiate(q *request) (responseFormat, error) {
	f := responseFormat{encodings: q.encodings, accept: strings.Join(q.http.Header["Accept"], ",")}
	query := q.http.URL.RawQuery
	if strings.Contains(query, "pretty") {
		f.pretty = media.Pretty(q.http.URL.Query(), q.http.UserAgent())
	} else {
		f.pretty = media.Pretty(nil, q.http.UserAgent())
	}
	if !q.supported || q.key.Resource == "" {
		f.Accepted = f.forStatus().Accepted
		return f, nil
	}
	offeredFormats := media.OfferShapes
	switch {
	case q.verb == "list":
		offeredFormats = media.OfferLists
	case q.verb == "watch":
		offeredFormats = media.OfferStream
	case q.noTable:
		offeredFormats = media.OfferPartial
	}
	accepted, err := q.encodings.Negotiate(f.accept, offeredFormats)
	if err != nil {
		return f, err
	}
	f.Accepted = f.applyPretty(accepted)
	if q.kind != nil {
		f.Codec = q.kind.Codec
	}
	if f.Shape == media.Table && strings.Contains(query, "includeObject") {
		f.include, f.includeErr = media.ParseInclude(q.http.URL.Query().Get("includeObject"))
	}
	return f, nil
}

// forStatus returns the format for a value such as a Status, which cannot be converted to a Table or to metadata only. It falls back to
// indented JSON if the client accepts no suitable format.
func (f responseFormat) forStatus() responseFormat {
	accepted, err := f.encodings.Negotiate(f.accept, media.OfferWhole)
	if err != nil {
		accepted = media.Accepted{Pretty: true}
	}
	return responseFormat{Accepted: f.applyPretty(accepted), encodings: f.encodings, accept: f.accept, pretty: f.pretty}
}

func (f responseFormat) applyPretty(accepted media.Accepted) media.Accepted {
	if f.pretty && accepted.Encoding == media.JSON {
		accepted.Pretty = true
	}
	return accepted
}
