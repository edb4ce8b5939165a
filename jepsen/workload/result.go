package workload

import (
	"cmp"
	"encoding/json"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/jepsen/history"
)

// result is the result of an operation.
type result struct {
	F, Key   string // of the request
	Outcome  history.Type
	Answer   *history.Answer
	Continue string // token for the next page of a list
}

// ok reports whether the operation succeeded.
func (r result) ok() bool { return r.Outcome == history.OK }

// version returns the version that a write or get returned. Its Revision is 0 if there was none.
func (r result) version() history.Version {
	if r.Outcome != history.OK || r.Answer.Version == nil {
		return history.Version{}
	}
	return *r.Answer.Version
}

// read sets the fields of the answer from its body.
func (r *result) read(body []byte, objects *decoder) {
	s := metav1.Status{Details: &metav1.StatusDetails{}}
	switch {
	case !r.ok():
		if json.Unmarshal(body, &s) == nil {
			r.Answer.Reason, r.Answer.Error = string(s.Reason), cmp.Or(r.Answer.Error, s.Message)
		}
	case r.F == history.Watch: // its body is the stream
	case r.F == history.List:
		r.readList(body, objects)
	case r.F == history.Delete && json.Unmarshal(body, &s) == nil && s.Kind == "Status" && s.Details != nil:
		r.Answer.Version = &history.Version{UID: string(s.Details.UID)}
	default: // also a delete of an object that its finalizers keep alive
		v, malformed := objects.version(body)
		r.Answer.Version, r.Answer.Malformed = &v, malformed
	}
}

func (r *result) readList(body []byte, objects *decoder) {
	var l struct {
		Metadata metav1.ListMeta   `json:"metadata"`
		Items    []json.RawMessage `json:"items"`
	}
	if err := json.Unmarshal(body, &l); err != nil {
		r.Answer.Malformed = fmt.Sprintf("failed to decode a list: %v", err)
		return
	}
	revision, err := parseRevision(l.Metadata.ResourceVersion)
	if err != nil {
		r.Answer.Malformed = "list: " + err.Error()
	}
	r.Answer.Revision, r.Answer.More, r.Continue = revision, l.Metadata.Continue != "", l.Metadata.Continue
	r.Answer.Items = make([]history.Version, len(l.Items))
	for i, raw := range l.Items {
		v, malformed := objects.version(raw)
		r.Answer.Items[i] = v
		if malformed != "" && r.Answer.Malformed == "" {
			r.Answer.Malformed = v.Key + ": " + malformed
		}
	}
}
