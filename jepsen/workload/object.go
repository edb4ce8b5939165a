package workload

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/jepsen/history"
)

// version reads an object. It describes what violates the API's format, and reads the rest all the same.
func version(raw []byte) (v history.Version, malformed string) {
	var o coordinationv1.Lease
	if err := json.Unmarshal(raw, &o); err != nil {
		return v, fmt.Sprintf("failed to decode an object as a Lease: %v", err)
	}
	var faults []string
	revision, err := parseRevision(o.ResourceVersion)
	if err != nil {
		faults = append(faults, err.Error())
	}
	if o.UID == "" || o.Name == "" || o.Namespace == "" || o.CreationTimestamp.IsZero() {
		faults = append(faults, "an object lacks its uid, name, namespace or creationTimestamp")
	}
	v = history.Version{
		Key:         o.Namespace + "/" + o.Name,
		UID:         string(o.UID),
		Revision:    revision,
		ID:          o.Annotations[history.IDAnnotation],
		Group:       o.Labels[history.GroupLabel],
		Holder:      *cmp.Or(o.Spec.HolderIdentity, new(string)),
		Transitions: *cmp.Or(o.Spec.LeaseTransitions, new(int32)),
		Created:     max(0, o.CreationTimestamp.Unix()),
		Digest:      digest(raw),
	}
	for _, finalizer := range o.Finalizers {
		v.Elements = append(v.Elements, strings.TrimPrefix(finalizer, history.ElementPrefix))
	}
	return v, strings.Join(faults, "; ")
}

// parseRevision reads a resourceVersion of the form that the API promises: a decimal number above zero, without leading
// zeros, that fits into 64 bits.
func parseRevision(s string) (uint64, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n == 0 || s[0] < '1' || s[0] > '9' {
		return 0, fmt.Errorf("resourceVersion %q", s)
	}
	return n, nil
}

// digest hashes an object without the fields that may differ between two clients that see the same version: kind and apiVersion, which
// items of a list lack, and resourceVersion, which is that of the deletion in a DELETED event.
func digest(raw []byte) uint64 {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	var fields map[string]any
	if decoder.Decode(&fields) != nil {
		return 0
	}
	delete(fields, "kind")
	delete(fields, "apiVersion")
	if metadata, ok := fields["metadata"].(map[string]any); ok {
		delete(metadata, "resourceVersion")
	}
	canonical, err := json.Marshal(fields) // sorts the names
	if err != nil {
		return 0
	}
	sum := fnv.New64a()
	sum.Write(canonical)
	return sum.Sum64()
}

// decodeEvent reads an event of a watch.
func decodeEvent(event metav1.WatchEvent) history.Change {
	change := history.Change{Type: event.Type}
	switch event.Type {
	case "ADDED", "MODIFIED", "DELETED":
		v, malformed := version(event.Object.Raw)
		change.Version, change.Malformed = &v, malformed
	case "BOOKMARK":
		var o metav1.PartialObjectMetadata
		if err := json.Unmarshal(event.Object.Raw, &o); err != nil {
			change.Malformed = "failed to decode a bookmark: " + err.Error()
			break
		}
		revision, err := parseRevision(o.ResourceVersion)
		if err != nil {
			change.Malformed = "bookmark: " + err.Error()
		}
		change.Revision, change.InitialEnd = revision, o.Annotations[metav1.InitialEventsAnnotationKey] == "true"
	case "ERROR":
		var s metav1.Status
		if err := json.Unmarshal(event.Object.Raw, &s); err != nil {
			change.Malformed = "failed to decode an ERROR event as a Status: " + err.Error()
		}
		change.Code, change.Reason = int(s.Code), string(s.Reason)
	default:
		change.Malformed = "unknown event type " + strconv.Quote(event.Type)
	}
	return change
}
