// Package leasecases reads cases.yaml, the table that leasehold leases, the node's metrics and log, and the web UI are all tested with.
package leasecases

import (
	_ "embed"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
)

//go:embed cases.yaml
var table []byte

// Start is the time 0 of each case, at which the simulated time of testing/synctest begins.
var Start = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// Case is the life of the Lease ns/x.
type Case struct {
	Name     string    `json:"name"`
	Versions []Version `json:"versions"` // the first is found at Start, and the others are seen being written
	Now      time.Time `json:"now"`
	Wanted
}

// Version is the Lease from a time on.
type Version struct {
	At    time.Time             `json:"at"`
	Lease *coordinationv1.Lease `json:"lease"`
}

// Wanted is explained in cases.yaml. Log and History are checked only if they are set.
type Wanted struct {
	State   leasestate.State  `json:"state"`
	Result  leasestate.Result `json:"result"`
	Leases  []string          `json:"leases"`
	UI      []string          `json:"ui"`
	Log     string            `json:"log"`
	History string            `json:"history"`
}

// All returns the cases in the order of the file.
func All(t *testing.T) (cases []Case) {
	t.Helper()
	var rows []row
	require.NoError(t, yaml.UnmarshalStrict(table, &rows))
	for _, r := range rows {
		c := Case{Name: r.Name, Now: at(r.Now).Time, Wanted: r.Wanted}
		for i, w := range append([]write{r.Stored}, r.Writes...) {
			c.Versions = append(c.Versions, Version{at(w.At).Time, r.lease(w, i+1)})
		}
		cases = append(cases, c)
	}
	return cases
}

// row is a case as the file has it.
type row struct {
	Name, Monitor, Once string
	Stored              write
	Writes              []write
	Now                 int
	Wanted
}

type write struct {
	At                int
	Holder            *string
	Acquired, Renewed *int
	Seconds           *int32 // 0 for no duration
	Run               *struct {
		Started, Finished, ExitStatus  int
		LeaseLost, Stopped, Terminated bool
	}
}

func (r row) lease(w write, revision int) *coordinationv1.Lease {
	l := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "x", UID: "u", ResourceVersion: strconv.Itoa(revision)}}
	l.Spec.HolderIdentity = w.Holder
	if w.Acquired != nil {
		l.Spec.AcquireTime = new(at(*w.Acquired))
	}
	if w.Renewed != nil {
		l.Spec.RenewTime = new(at(*w.Renewed))
	}
	if seconds := ptr.Deref(w.Seconds, 15); seconds > 0 {
		l.Spec.LeaseDurationSeconds = &seconds
	}
	if r.Monitor != "" {
		metav1.SetMetaDataLabel(&l.ObjectMeta, lease.MonitorLabel, r.Monitor)
	}
	if r.Once != "" {
		metav1.SetMetaDataAnnotation(&l.ObjectMeta, lastrun.OnceAnnotation, r.Once)
	}
	if run := w.Run; run != nil {
		metav1.SetMetaDataAnnotation(&l.ObjectMeta, lastrun.Annotation, lastrun.Run{
			Host: "host", Started: at(run.Started), Finished: at(run.Finished), ExitStatus: run.ExitStatus,
			LeaseLost: run.LeaseLost, Stopped: run.Stopped, Terminated: run.Terminated,
		}.Encode())
	}
	return l
}

func at(seconds int) metav1.MicroTime {
	return metav1.NewMicroTime(Start.Add(time.Duration(seconds) * time.Second))
}
