package httpapi

import (
	"mime"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// maxParameters limits the number of query parameters. Above this number net/url silently returns no parameters at all, so a dry run would
// really write, and a deletecollection with a selector would delete everything.
const maxParameters = 10000

// parseQuery parses the query into q.query. The value of the timeout parameter is never used, because the server's own deadlines apply. Even so, any request
// other than a watch gets 400 if that value is invalid.
func (q *request) parseQuery() error {
	if q.http.URL.RawQuery == "" {
		return nil
	}
	if parameters := strings.Count(q.http.URL.RawQuery, "&") + 1; parameters > maxParameters {
		return badRequest("too many query parameters: %d, the limit is %d", parameters, maxParameters)
	}
	// Like kube-apiserver, use the parameters that can be parsed and ignore the rest.
	q.query = q.http.URL.Query()
	if timeout := q.query.Get("timeout"); timeout != "" && q.verb != "watch" {
		if _, err := time.ParseDuration(timeout); err != nil {
			return badRequest("invalid timeout specified in the request URL - %v", err)
		}
	}
	return nil
}

// writeOptions parses the query parameters of a create, update or patch. kind, for example CreateOptions, selects the validation rules and
// appears in error messages.
func (q *request) writeOptions(kind string) (*metav1.PatchOptions, error) {
	options := new(metav1.PatchOptions)
	if len(q.query) > 0 {
		if err := metav1.Convert_url_Values_To_v1_PatchOptions(&q.query, options, nil); err != nil {
			return nil, badRequest("%v", err)
		}
	}
	var errs field.ErrorList
	switch {
	case kind == "PatchOptions":
		errs = validation.ValidatePatchOptions(options, types.PatchType(q.mediaType()))
	case len(q.query) > 0:
		errs = validation.ValidateCreateOptions(&metav1.CreateOptions{
			DryRun: options.DryRun, FieldManager: options.FieldManager, FieldValidation: options.FieldValidation,
		})
	}
	if len(errs) > 0 {
		return nil, invalidOptions(kind, errs)
	}
	if options.FieldValidation == "" {
		options.FieldValidation = metav1.FieldValidationWarn
	}
	return options, nil
}

// mediaType returns the Content-Type header without parameters such as charset, or "" if the media type is missing or invalid.
func (q *request) mediaType() string {
	contentType := q.http.Header.Get("Content-Type")
	if contentType == "application/json" {
		return contentType
	}
	mediaType, _, _ := mime.ParseMediaType(contentType)
	return mediaType
}
