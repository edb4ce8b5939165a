package discovery

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/munnerz/goautoneg"

	"github.com/leasehold/leasehold/httpapi/media"
)

// Document is the document at one path, in all its forms.
type Document struct {
	// AnyMethod means that the path answers any method alike, as kube-apiserver's does; otherwise it accepts only GET.
	AnyMethod bool

	// routed means that a router looks at the Accept header before the document does, as it does in kube-apiserver.
	routed bool
	// single means that every request that the router accepts gets the first form.
	single bool

	forms []form // in order of preference, where a client accepts several equally
	hash  string // a client that requests the document by this hash may cache it for ever; else empty
	path  string

	forAggregator *Document // nil if it is the same
	forJava       *Document // likewise; see javaClient
}

// ForAggregator returns the document as a kube-apiserver must see it that has this server as an aggregated API.
func (d *Document) ForAggregator() *Document { return cmp.Or(d.forAggregator, d) }

// form is a document as bytes.
type form struct {
	mediaTypes  []string // that request this form; nil matches every type
	aggregated  bool     // the request needs aggregatedParameters too
	contentType string
	body        []byte
	gzipped     []byte // nil if the form is never compressed
	etag        string // with its quotes; empty for none
	indentable  bool   // is JSON that may be indented for people
	header      http.Header
}

// Answer is the response to a client.
type Answer struct {
	Code        int
	ContentType string
	Header      http.Header // beside Content-Type; may be nil, and must not be changed
	Body        []byte      // never nil; must not be changed
}

// Answer chooses the form that a request asks for. The error is a *media.NotAcceptableError.
func (d *Document) Answer(r *http.Request) (Answer, error) {
	if d.forJava != nil && strings.Contains(r.UserAgent(), javaClient) {
		d = d.forJava
	}
	accept := strings.Join(r.Header["Accept"], ",")
	if d.routed {
		if err := media.Route(accept, d.types()); err != nil {
			return Answer{}, err
		}
	}
	f := d.negotiate(accept)
	if f == nil {
		return Answer{}, d.notAcceptable()
	}
	if d.hash != "" {
		if asked := r.URL.Query().Get("hash"); asked != "" && asked != d.hash {
			return d.elsewhere(), nil
		} else if asked == d.hash {
			f = f.forEver()
		}
	}
	if f.etag != "" && matches(r.Header["If-None-Match"], f.etag) {
		return Answer{Code: http.StatusNotModified, ContentType: f.contentType, Header: f.header, Body: []byte{}}, nil
	}
	answer := Answer{Code: http.StatusOK, ContentType: f.contentType, Header: f.header, Body: f.body}
	switch {
	case f.indentable && media.Pretty(r.URL.Query(), r.UserAgent()):
		answer.Body = indented(f.body)
	case f.gzipped != nil && media.TakesGzip(strings.Join(r.Header["Accept-Encoding"], ",")):
		answer.Body = f.gzipped
		answer.Header = f.header.Clone()
		answer.Header.Set("Content-Encoding", "gzip")
	}
	return answer, nil
}

// negotiate tries the clauses by quality, then by place in the header, as kube-apiserver does.
func (d *Document) negotiate(accept string) *form {
	if d.single || strings.TrimSpace(accept) == "" {
		return &d.forms[0]
	}
	for _, clause := range goautoneg.ParseAccept(accept) {
		for i := range d.forms {
			f := &d.forms[i]
			if f.named(clause.Type, clause.SubType) && f.fits(clause.Params) {
				return f
			}
		}
	}
	return nil
}

func (f *form) named(kind, subtype string) bool {
	if kind == "*" && subtype == "*" || f.mediaTypes == nil {
		return true
	}
	for _, name := range f.mediaTypes {
		if name == kind+"/"+subtype {
			return true
		}
	}
	return false
}

// fits reports whether a clause's parameters request this form. Parameters other than as, g and v are ignored.
func (f *form) fits(params map[string]string) bool {
	if params["as"] == "" && params["g"] == "" && params["v"] == "" {
		return !f.aggregated
	}
	return f.aggregated && isAggregated(params)
}

// types returns the media types of the forms that need no parameters.
func (d *Document) types() (names []string) {
	for _, f := range d.forms {
		if !f.aggregated {
			names = append(names, f.mediaTypes[0])
		}
	}
	return names
}

func (d *Document) notAcceptable() error {
	return &media.NotAcceptableError{Message: "only the following media types are accepted: " + strings.Join(d.types(), ", ")}
}

// matches tells whether the client has the document of this ETag already (RFC 9110, 13.1.2).
func matches(ifNoneMatch []string, etag string) bool {
	for _, line := range ifNoneMatch {
		for candidate := range strings.SplitSeq(line, ",") {
			candidate = strings.TrimSpace(candidate)
			if candidate == "*" || strings.TrimPrefix(candidate, "W/") == etag {
				return true
			}
		}
	}
	return false
}

func indented(body []byte) []byte {
	var out bytes.Buffer
	if err := json.Indent(&out, body, "", "  "); err != nil {
		return body
	}
	return out.Bytes()
}
