// Code generated from cmd/internal/lastrun. DO NOT EDIT.

package lastrun

import (
	"encoding/json"
	"fmt"
	"strings"
)

// UnkillableAnnotation holds an Unkillable as JSON. The release and the next acquisition remove it.
const UnkillableAnnotation = "leasehold/unkillable"

// Unkillable lists the processes that a holder has failed to terminate.
type Unkillable struct {
	Holder    string    `json:"holder"` // other clients keep the annotation when they acquire the Lease
	Processes Processes `json:"processes"`
}

// Encode returns the value of UnkillableAnnotation.
func (u Unkillable) Encode() string {
	data, _ := json.Marshal(u) // no field can fail
	return string(data)
}

// DecodeUnkillable returns nil unless value is a record by this holder.
func DecodeUnkillable(value, holder string) Processes {
	var u Unkillable
	if value == "" || holder == "" || json.Unmarshal([]byte(value), &u) != nil || u.Holder != holder {
		return nil
	}
	return u.Processes
}

// Process is a process on the holder's host. A negative PID is a process group.
type Process struct {
	PID  int    `json:"pid"`
	Name string `json:"name"`
}

// Processes prints as a list, which is not escaped.
type Processes []Process

func (all Processes) String() string {
	names := make([]string, len(all))
	for i, p := range all {
		names[i] = fmt.Sprintf("%s (PID %d)", p.Name, p.PID)
	}
	return strings.Join(names, ", ")
}
