// Command electors holds Leases in a Pod of TestChart. Each elector has client-go's default timings, its own Lease and its own connection.
//
//	electors KUBECONFIG NAMESPACE GROUP...
//
// A request to port 8080 returns a JSON list with what each elector has counted since the previous request.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

const (
	groupSize   = 12
	retryPeriod = 2 * time.Second
)

// groups has the ways to load a kubeconfig.
var groups = map[string]func(string) (*rest.Config, error){"client-go": currentContext, "leaselock": leaselock.LoadConfig}

func main() {
	if len(os.Args) < 4 {
		log.Fatal("usage: electors KUBECONFIG NAMESPACE GROUP...")
	}
	var all []*elector
	for _, group := range os.Args[3:] {
		if groups[group] == nil {
			log.Fatalf("unknown group %q", group)
		}
		for i := range groupSize {
			e := &elector{group: group}
			e.LeaseMeta = metav1.ObjectMeta{Namespace: os.Args[2], Name: fmt.Sprint(group, "-", i)}
			e.LockConfig.Identity = "elector"
			all = append(all, e)
			// A fault meets the electors at all phases of their period.
			time.AfterFunc(time.Duration(i)*retryPeriod/groupSize, func() { log.Fatal(e.run(os.Args[1])) })
		}
	}
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		var list []counts
		for _, e := range all {
			list = append(list, e.takeCounts())
		}
		_ = json.NewEncoder(w).Encode(list) // the test fails on a partial response
	})))
}

func currentContext(kubeconfig string) (*rest.Config, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	// These are client-go's defaults. Configurations without their own dialer would share one connection, and their DNS queries.
	config.Dial = (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second, Resolver: new(net.Resolver)}).DialContext
	return config, nil
}

type counts struct {
	Group    string
	Renewals int
	Lost     bool
	Gap      time.Duration // the longest between two renewals
}

// elector is a lock that counts its writes.
type elector struct {
	resourcelock.LeaseLock
	group string

	mu      sync.Mutex // guards the rest
	counts  counts
	renewed time.Time
}

// run reconnects after each loss, like a restarted process. It keeps its identity, so it need not wait for the Lease to expire.
func (e *elector) run(kubeconfig string) error {
	for {
		config, err := groups[e.group](kubeconfig)
		if err != nil {
			return err
		}
		config.Timeout = 5 * time.Second // as in resourcelock.NewFromKubeconfig
		e.Client = coordination.NewForConfigOrDie(config)
		leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
			Lock: e, LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: retryPeriod,
			Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) {}, OnStoppedLeading: e.lose},
		})
	}
}

// Create counts a Lease that has vanished as lost. client-go would create it again without notice.
func (e *elector) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	e.lose()
	return e.LeaseLock.Create(ctx, record)
}

func (e *elector) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	if err := e.LeaseLock.Update(ctx, record); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.renewed.IsZero() {
		e.counts.Gap = max(e.counts.Gap, time.Since(e.renewed))
	}
	e.renewed = time.Now()
	e.counts.Renewals++
	return nil
}

func (e *elector) lose() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.counts.Lost = !e.renewed.IsZero()
}

func (e *elector) takeCounts() counts {
	e.mu.Lock()
	defer e.mu.Unlock()
	taken := e.counts
	taken.Group, e.counts = e.group, counts{}
	return taken
}
