package leases

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// record is a Lease in the output of -o json. Times that are unset are null.
type record struct {
	Namespace   string            `json:"namespace"`
	Name        string            `json:"name"`
	Holder      string            `json:"holder"`
	Since       metav1.MicroTime  `json:"since"`
	Renewed     metav1.MicroTime  `json:"renewed"`
	Expires     metav1.MicroTime  `json:"expires"`
	Transitions int32             `json:"transitions"`
	State       string            `json:"state"`
	Monitor     string            `json:"monitor,omitempty"`
	Once        string            `json:"once,omitempty"`
	LastRun     lastrun.Run       `json:"lastRun,omitzero"`
	Unkillable  lastrun.Processes `json:"unkillable,omitempty"`
	Deleted     bool              `json:"deleted,omitempty"`
}

func (r row) record() record {
	return record{
		Namespace: r.namespace, Name: r.name, Holder: r.holder,
		Since: metav1.NewMicroTime(r.since), Renewed: metav1.NewMicroTime(r.renewed), Expires: metav1.NewMicroTime(r.expires()),
		Transitions: r.transitions, State: r.rank.state(), Once: r.once, LastRun: ptr.Deref(r.lastRun, lastrun.Run{}),
		Unkillable: r.unkillable, Monitor: string(r.monitor),
	}
}

func jsonDocument(b *board, version string) string {
	document := struct {
		AsOf            metav1.MicroTime `json:"asOf"`
		ResourceVersion string           `json:"resourceVersion"`
		Leases          []record         `json:"leases"`
	}{metav1.NewMicroTime(b.asOf), version, []record{}}
	for _, r := range b.rows() {
		document.Leases = append(document.Leases, r.record())
	}
	data, _ := json.MarshalIndent(document, "", "  ") // no field can fail
	return printable.JSON(data) + "\n"
}

func jsonLine(r row, gone bool) string {
	line := r.record()
	line.Deleted = gone
	data, _ := json.Marshal(line) // no field can fail
	return printable.JSON(data) + "\n"
}
