// Package flood is a user who misbehaves: an ordinary client-go program that sends far too much. It runs in a process of its own, so that
// it delays no timer of the harness, and nothing that it does is in the history.
package flood

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	api "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	namespace = metav1.NamespaceDefault
	large     = 200_000 // bytes of a large Lease
	// choreTime bounds the creation of the Leases before a flood, and their deletion after it.
	choreTime = 3 * time.Minute
	// choreWorkers do those chores at the same time.
	choreWorkers = 32
)

// Options describe a flood.
type Options struct {
	URL, CAFile, Token string
	Kind               string // the name of the fault
	For                time.Duration
	Bytes              int64 // bounds the Leases that flood-creates tries to create
}

// pattern is what one kind of flood sends.
type pattern struct {
	workers int
	stock   int     // Leases that are created first
	size    int     // bytes of each Lease's annotation
	rate    float64 // requests a second, or 0 for as many as the server answers
	http1   bool
	// request makes the number-th request of the flood.
	request func(f *flood, ctx context.Context, worker, number int) error
}

func patternOf(o Options) (pattern, error) {
	switch o.Kind {
	case "flood-lists":
		return pattern{workers: 200, stock: 5000, size: 1000, request: (*flood).list}, nil
	case "flood-small-writes":
		return pattern{workers: 500, request: (*flood).renew}, nil
	case "flood-large-writes":
		return pattern{workers: 500, size: large, request: (*flood).renew}, nil
	case "flood-creates":
		return pattern{workers: 32, size: large, rate: max(1, float64(o.Bytes)/large) / o.For.Seconds(), request: (*flood).create}, nil
	case "flood-watches":
		return pattern{workers: 2000, rate: 300, http1: true, request: (*flood).leak}, nil
	}
	return pattern{}, fmt.Errorf("unknown flood kind %q", o.Kind)
}

type flood struct {
	pattern
	client    *coordination.CoordinationV1Client
	transport http.RoundTripper
	text      string       // the annotation
	last      []*api.Lease // by worker, its Lease as it last saw it
	named     sync.Map     // the numbers of the Leases that may exist

	mu      sync.Mutex  // guards answers
	answers map[int]int // by HTTP status
}

// Run floods a server, and then deletes the flood's Leases. It returns a count of the answers, and an error if no request of the flood
// succeeded or was refused as too much.
func Run(ctx context.Context, o Options) (string, error) {
	p, err := patternOf(o)
	if err != nil {
		return "", err
	}
	f := &flood{pattern: p, text: letters(p.size), last: make([]*api.Lease, p.workers), answers: make(map[int]int)}
	config := &rest.Config{Host: o.URL, BearerToken: o.Token, TLSClientConfig: rest.TLSClientConfig{CAFile: o.CAFile}, QPS: -1,
		WrapTransport: func(transport http.RoundTripper) http.RoundTripper {
			f.transport = transport
			return f
		}}
	if p.http1 {
		config.NextProtos = []string{"http/1.1"}
	}
	if f.client, err = coordination.NewForConfig(config); err != nil {
		return "", err
	}
	stock := make([]int, p.stock)
	for i := range stock {
		stock[i] = i
	}
	if err := chore(ctx, stock, func(ctx context.Context, number int) error { return f.create(ctx, 0, number) }); err != nil {
		return "", errors.Join(fmt.Errorf("failed to create the Leases for the flood-lists fault: %w", err), f.cleanUp(ctx))
	}
	f.takeAnswers()
	f.send(ctx, o.For)
	summary, err := summarize(f.takeAnswers())
	return summary, errors.Join(err, f.cleanUp(ctx))
}

// send makes requests for a time. A worker pauses for about a second after an error.
func (f *flood) send(ctx context.Context, length time.Duration) {
	ctx, cancel := context.WithCancel(ctx) // with a deadline, client-go would not retry near the end
	defer cancel()
	defer time.AfterFunc(length, cancel).Stop()
	began := time.Now()
	var sent atomic.Int64
	var workers sync.WaitGroup
	for worker := range f.workers {
		workers.Go(func() {
			for ctx.Err() == nil {
				number := int(sent.Add(1)) - 1
				if f.rate > 0 {
					due := time.Duration(float64(number) / f.rate * float64(time.Second))
					if due >= length || !wait.For(ctx, due-time.Since(began)) {
						break
					}
				}
				if f.request(f, ctx, worker, number) != nil {
					wait.For(ctx, time.Second/2+rand.N(time.Second))
				}
			}
		})
	}
	workers.Wait()
	<-ctx.Done() // leaked watches stay until the end
}

func name(number int) string { return "flood-" + strconv.Itoa(number) }

func (f *flood) create(ctx context.Context, _, number int) error {
	f.named.Store(number, true)
	lease := &api.Lease{ObjectMeta: metav1.ObjectMeta{Name: name(number), Annotations: map[string]string{"state": f.text}}}
	if _, err := f.client.Leases(namespace).Create(ctx, lease, metav1.CreateOptions{}); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// renew renews the worker's Lease as a kubelet does: from the last answer, or after a failure from a fresh read.
func (f *flood) renew(ctx context.Context, worker, _ int) (err error) {
	leases, lease := f.client.Leases(namespace), f.last[worker]
	if f.last[worker] = nil; lease == nil {
		if lease, err = leases.Get(ctx, name(worker), metav1.GetOptions{}); apierrors.IsNotFound(err) {
			return f.create(ctx, worker, worker)
		} else if err != nil {
			return err
		}
	}
	lease.Spec.RenewTime = new(metav1.NowMicro())
	if lease, err = leases.Update(ctx, lease, metav1.UpdateOptions{}); err == nil {
		f.last[worker] = lease
	}
	return err
}

// list does not decode the answer, so that the machine's processors are left to the server.
func (f *flood) list(ctx context.Context, _, _ int) error {
	body, err := f.client.RESTClient().Get().Resource("leases").UseProtobufAsDefault().Stream(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(io.Discard, body)
	return err
}

// leak opens a watch that ends only with ctx.
func (f *flood) leak(ctx context.Context, worker, _ int) error {
	_, err := f.client.RESTClient().Get().Namespace(namespace).Resource("leases").Param("watch", "1").Param("fieldSelector", "metadata.name="+name(worker)).Stream(ctx)
	return err
}

// cleanUp deletes the Leases by name, which kube-apiserver does many times faster than a collection. The collection follows, for creates
// that were still under way.
func (f *flood) cleanUp(ctx context.Context) error {
	var numbers []int
	for number := range f.named.Range {
		numbers = append(numbers, number.(int))
	}
	if len(numbers) == 0 {
		return nil
	}
	leases := f.client.Leases(namespace)
	err := errors.Join(
		chore(ctx, numbers, func(ctx context.Context, number int) error {
			if err := leases.Delete(ctx, name(number), metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
				return err
			}
			return nil
		}),
		chore(ctx, []int{0}, func(ctx context.Context, _ int) error {
			return leases.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{})
		}))
	if err != nil {
		return fmt.Errorf("failed to delete the Leases that the flood fault created: %w", err)
	}
	return nil
}

// chore calls do for each number until it succeeds, and gives up after choreTime.
func chore(ctx context.Context, numbers []int, do func(ctx context.Context, number int) error) error {
	ctx, cancel := context.WithTimeout(ctx, choreTime)
	defer cancel()
	errs := make([]error, choreWorkers)
	var workers sync.WaitGroup
	for worker := range choreWorkers {
		workers.Go(func() {
			for i := worker; i < len(numbers) && errs[worker] == nil; i += choreWorkers {
				for errs[worker] = do(ctx, numbers[i]); errs[worker] != nil && wait.For(ctx, time.Second/4); {
					errs[worker] = do(ctx, numbers[i])
				}
			}
		})
	}
	workers.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// RoundTrip counts the answers, also those after which client-go repeats the request.
func (f *flood) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := f.transport.RoundTrip(request)
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.answers[response.StatusCode]++
	}
	return response, err
}

// takeAnswers returns the counts, and begins new ones.
func (f *flood) takeAnswers() map[int]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	answers := f.answers
	f.answers = make(map[int]int)
	return answers
}

func summarize(answers map[int]int) (string, error) {
	var counts []string
	for _, code := range slices.Sorted(maps.Keys(answers)) {
		counts = append(counts, fmt.Sprintf("%d with status %d", answers[code], code))
	}
	summary := "responses to the flood: " + strings.Join(counts, ", ")
	if answers[http.StatusOK]+answers[http.StatusCreated]+answers[http.StatusTooManyRequests] == 0 {
		return "", fmt.Errorf("no request succeeded; %s", summary)
	}
	return summary, nil
}

// letters returns random text, which compresses badly.
func letters(n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = 'a' + byte(rand.IntN(26))
	}
	return string(text)
}
