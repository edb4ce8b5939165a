// Package lastrun defines the annotations in which leasehold lock and leaselock.Lead record their runs, and which leasehold leases shows.
package lastrun

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// Annotation holds a Run as JSON.
	Annotation = "leasehold/last-run"
	// OnceAnnotation holds the last --once key that was started.
	OnceAnnotation = "leasehold/once"
)

// Run is the result of a command. Its times are by the clock of its host.
type Run struct {
	Host       string           `json:"host"`
	Started    metav1.MicroTime `json:"started"` // the Lease's acquireTime
	Finished   metav1.MicroTime `json:"finished"`
	ExitStatus int              `json:"exitStatus"`           // of leasehold lock
	LeaseLost  bool             `json:"leaseLost,omitempty"`  // so ExitStatus is not the command's
	Terminated bool             `json:"terminated,omitempty"` // the command left processes behind that had to be terminated
	Stopped    bool             `json:"stopped,omitempty"`    // it ended because a stop was requested
	Waited     int64            `json:"waited,omitempty"`     // for how many terms of other holders
	WaitedMs   int64            `json:"waitedMs,omitempty"`   // from the start of the wait until Started, by a clock that cannot be set
}

// Failed reports whether the run failed. A requested stop is neither a failure nor a success, whatever its exit status.
func (r Run) Failed() bool { return r.LeaseLost || r.ExitStatus != 0 && !r.Stopped }

// Encode returns the value of Annotation.
func (r Run) Encode() string {
	data, _ := json.Marshal(r) // no field can fail
	return string(data)
}

// Decode returns nil unless value is a complete record. A missing exit status must not read as success.
func Decode(value string) *Run {
	run := Run{ExitStatus: -1}
	if value == "" || json.Unmarshal([]byte(value), &run) != nil || run.ExitStatus < 0 || run.Started.IsZero() || run.Finished.IsZero() {
		return nil
	}
	return &run
}
