package kubeadm

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
)

const (
	holders = 6
	// pace is the time between two renewals of one holder.
	pace = 300 * time.Millisecond
)

// load sends requests about Leases through the API's balancer. Each holder has a connection of its own, and counts in its Lease.
type load struct {
	stop func()

	mu        sync.Mutex // guards the rest
	requests  int
	slowest   time.Duration
	failed    []string       // also those that client-go would repeat unnoticed
	sentOn    []string       // by a kube-apiserver that has just been told to stop; client-go repeats them
	conflicts map[string]int // by holder
	wrong     []string       // lost writes and stale reads
}

func startLoad(t *testing.T, c *cluster) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l := &load{conflicts: map[string]int{}, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(l.stop)
	run := strconv.FormatInt(time.Now().UnixMilli(), 36)
	for i := range holders {
		config := c.client(t)
		config.Timeout = 10 * time.Second // an elector's renew deadline
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return counting{l, next} })
		leases := coordination.NewForConfigOrDie(config).Leases("default")
		lease, err := leases.Create(ctx, &coordinationv1.Lease{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("load-%s-%d", run, i)}, Spec: coordinationv1.LeaseSpec{LeaseTransitions: new(int32)},
		}, metav1.CreateOptions{})
		require.NoError(t, err)
		running.Go(func() { l.hold(ctx, leases, lease) })
	}
	return l
}

// hold renews as an elector does: with the version of its last write, and with a read only after a failure. Between renewals it
// uses the other verbs. It completes its last request, so that the end causes no failure.
func (l *load) hold(until context.Context, leases coordination.LeaseInterface, acknowledged *coordinationv1.Lease) {
	ctx, name := context.Background(), acknowledged.Name
	check := func(read *coordinationv1.Lease) {
		if got, want := *read.Spec.LeaseTransitions, *acknowledged.Spec.LeaseTransitions; got < want || read.UID != acknowledged.UID {
			l.note(&l.wrong, "%s: read %d after %d was acknowledged", name, got, want)
		}
	}
	for round := 0; until.Err() == nil; round++ {
		time.Sleep(pace)
		next := acknowledged.DeepCopy()
		*next.Spec.LeaseTransitions++
		written, err := leases.Update(ctx, next, metav1.UpdateOptions{})
		if apierrors.IsConflict(err) {
			l.mu.Lock()
			l.conflicts[name]++
			l.mu.Unlock()
		}
		if err != nil {
			if read, err := leases.Get(ctx, name, metav1.GetOptions{}); err == nil {
				check(read)
				acknowledged = read
			}
			continue
		}
		acknowledged = written
		switch round % 6 {
		case 0:
			if read, err := leases.Get(ctx, name, metav1.GetOptions{}); err == nil {
				check(read)
			}
		case 2:
			if list, err := leases.List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name}); err == nil && len(list.Items) == 1 {
				check(&list.Items[0])
			} else if err == nil {
				l.note(&l.wrong, "%s: missing in a list", name)
			}
		case 4:
			if brief, err := leases.Create(ctx, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{GenerateName: "brief-"}}, metav1.CreateOptions{}); err == nil {
				_ = leases.Delete(ctx, brief.Name, metav1.DeleteOptions{}) // counting notes a failure
			}
		}
	}
}

func (l *load) note(list *[]string, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*list = append(*list, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

func (l *load) String() string {
	conflicts := 0
	for _, n := range l.conflicts {
		conflicts += n
	}
	return fmt.Sprintf("%d requests, %d failed, %d sent on by a stopping kube-apiserver, %d conflicts, the slowest %v",
		l.requests, len(l.failed), len(l.sentOn), conflicts, l.slowest.Round(time.Millisecond))
}

// counting sees each attempt of client-go.
type counting struct {
	load *load
	next http.RoundTripper
}

func (c counting) RoundTrip(request *http.Request) (*http.Response, error) {
	began := time.Now()
	response, err := c.next.RoundTrip(request)
	if err != nil {
		c.load.note(&c.load.failed, "%s %s: %v", request.Method, request.URL.Path, err)
	} else if code := response.StatusCode; code >= 300 && (code != http.StatusConflict || request.Method != http.MethodPut) {
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		response.Body = io.NopCloser(bytes.NewReader(body))
		list := &c.load.failed
		if response.Header.Get("Retry-After") != "" && bytes.Contains(body, []byte("apiserver is shutting down")) {
			list = &c.load.sentOn
		}
		c.load.note(list, "%s %s: %s %.300q", request.Method, request.URL.Path, response.Status, body)
	}
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	c.load.requests++
	c.load.slowest = max(c.load.slowest, time.Since(began))
	return response, err
}
