package holders

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/controllertest"
)

// testNode runs a Monitor on a real state machine.
type testNode struct {
	*controllertest.Store
	t        *testing.T
	dir      string
	isolated atomic.Bool
	monitor  *Monitor
	stop     func()

	mu  sync.Mutex // guards log
	log strings.Builder
}

// withNode runs a test in simulated time, which begins on 1 January 2000.
func withNode(t *testing.T, test func(*testing.T, *testNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &testNode{Store: controllertest.New(t), t: t, dir: t.TempDir()}
		n.start()
		defer func() { n.stop() }()
		test(t, n)
	})
}

func (n *testNode) start() {
	n.monitor = New(n, n.dir, hclog.New(&hclog.LoggerOptions{Output: &n.log, Mutex: &n.mu, DisableTime: true}))
	n.stop = process.Background(n.t.Context(), n.monitor.Run)
	synctest.Wait()
}

func (n *testNode) Barrier(context.Context) error { return n.Ready() }

func (n *testNode) Ready() error {
	if n.isolated.Load() {
		return errors.New("no quorum")
	}
	return nil
}

// hold writes a Lease of 15 s, as a client with a correct clock does.
func (n *testNode) hold(name, holder string) { n.holdAt(name, holder, time.Now()) }

func (n *testNode) holdAt(name, holder string, renewed time.Time) {
	n.put(name, coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: new(int32(15)), RenewTime: &metav1.MicroTime{Time: renewed}})
}

func (n *testNode) put(name string, spec coordinationv1.LeaseSpec) {
	n.store(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name}, Spec: spec})
}

func (n *testNode) store(lease *coordinationv1.Lease) {
	data, err := lease.Marshal()
	require.NoError(n.t, err)
	command := fsm.Command{Op: fsm.OpCreate, Key: controllertest.Key(lease), Object: data}
	if n.State().Get(command.Key) != nil {
		command.Op = fsm.OpUpdate
	}
	require.Equal(n.t, fsm.Accepted, n.Apply(command).Outcome)
}

// edit reads, changes and writes a Lease, as an elector does. It creates a missing one.
func (n *testNode) edit(name string, changes ...func(*coordinationv1.Lease)) {
	key := keyOf(name)
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}}
	if current := n.State().Get(key); current != nil {
		require.NoError(n.t, lease.Unmarshal(current.Data))
	}
	for _, change := range changes {
		change(lease)
	}
	n.store(lease)
}

func labeled(value string) func(*coordinationv1.Lease) {
	return func(l *coordinationv1.Lease) { metav1.SetMetaDataLabel(&l.ObjectMeta, "leasehold/monitor", value) }
}

func acquiredBy(holder string) func(*coordinationv1.Lease) {
	return func(l *coordinationv1.Lease) {
		now := metav1.NowMicro()
		l.Spec = coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: new(int32(15)), AcquireTime: &now, RenewTime: &now}
	}
}

// finished releases a Lease as leasehold lock does.
func finished(run lastrun.Run) func(*coordinationv1.Lease) {
	return func(l *coordinationv1.Lease) {
		run.Started, run.Finished = *l.Spec.AcquireTime, metav1.NowMicro()
		l.Spec.HolderIdentity, l.Spec.RenewTime = new(""), &run.Finished
		metav1.SetMetaDataAnnotation(&l.ObjectMeta, lastrun.Annotation, run.Encode())
	}
}

// keyOf takes namespace/name, or a name in the namespace ns.
func keyOf(name string) fsm.Key {
	if namespace, name, found := strings.Cut(name, "/"); found {
		return fsm.Key{Resource: resource, Namespace: namespace, Name: name}
	}
	return fsm.Key{Resource: resource, Namespace: "ns", Name: name}
}

// lines lets the monitor read, and returns what it has logged since the last call.
func (n *testNode) lines() (lines []string) {
	time.Sleep(readInterval)
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	for line := range strings.Lines(n.log.String()) {
		lines = append(lines, strings.TrimPrefix(strings.TrimSpace(line), "[INFO]  holder changed: "))
	}
	n.log.Reset()
	return lines
}

// metric returns the series of a metric that are not zero.
func (n *testNode) metric(name string) map[string]int {
	values := n.series(name)
	maps.DeleteFunc(values, func(_ string, value int) bool { return value == 0 })
	return values
}

// series returns the series of a metric, by the values of their labels.
func (n *testNode) series(name string) map[string]int {
	time.Sleep(scanInterval)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(n.monitor)
	families, err := registry.Gather()
	require.NoError(n.t, err)
	values := map[string]int{}
	for _, family := range families {
		for _, series := range family.Metric {
			var labels []string
			for _, label := range series.Label {
				labels = append(labels, label.GetValue())
			}
			if family.GetName() == "leasehold_"+name {
				values[strings.Join(labels, " ")] = int(series.GetGauge().GetValue() + series.GetCounter().GetValue())
			}
		}
	}
	return values
}
