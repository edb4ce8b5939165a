// Command electors runs the electors of the chaos harness that use leaselock, which the main module cannot import.
//
// Each argument is the kubeconfig of one elector with its own Lease, which is named after the file. Contenders for two shared Leases use the
// first three files too. jepsen/workload/direct.go reads the output, whose order is that of the events.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

// stopping is how long a contender works after its cancellation. Lead allows 5 s.
const stopping = 3 * time.Second

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: jepsen run --workload holders --direct-electors ", os.Args[0])
	}
	for i, kubeconfig := range os.Args[1:] {
		go hold(kubeconfig, i%4 == 0)
		if i < 3 {
			go contend(kubeconfig, "resigning", false)
			go contend(kubeconfig, "partitioned", true)
		}
		time.Sleep(2 * time.Second / time.Duration(len(os.Args))) // spreads the renewals
	}
	select {}
}

// hold runs client-go's elector with its default timings, or Lead with its own.
func hold(kubeconfig string, lead bool) {
	name := filepath.Base(kubeconfig)
	config := load(kubeconfig, func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		if err == nil && r.Method != http.MethodGet && response.StatusCode/100 == 2 {
			fmt.Println("renewed", name, response.TLS.PeerCertificates[0].Subject.CommonName, 0)
		}
		return response, err
	})
	if !strings.Contains(name, "bare") {
		config.Timeout = 5 * time.Second
	}
	for lead {
		log.Print(leaselock.Lead(context.Background(), config, leaselock.Election{Namespace: metav1.NamespaceSystem, Name: name}, func(ctx context.Context, _ leaselock.Term) error {
			fmt.Println("began", name, name, 0)
			<-ctx.Done()
			fmt.Println("lost", name, name, 0)
			return nil
		}))
	}
	for {
		leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
			Lock: &resourcelock.LeaseLock{LeaseMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: name},
				Client: coordination.NewForConfigOrDie(config), LockConfig: resourcelock.ResourceLockConfig{Identity: name}},
			LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { fmt.Println("began", name, name, 0) },
				OnStoppedLeading: func() { fmt.Println("lost", name, name, 0) },
			},
		})
	}
}

// contend calls Lead again and again. As the leader it either resigns, or loses all its requests until Lead returns.
func contend(kubeconfig, lease string, partition bool) {
	var partitioned atomic.Bool
	config := load(kubeconfig, func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if partitioned.Load() {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}
		return next.RoundTrip(r)
	})
	for {
		ctx, resign := context.WithCancel(context.Background())
		err := leaselock.Lead(ctx, config, leaselock.Election{Namespace: metav1.NamespaceSystem, Name: lease}, func(ctx context.Context, term leaselock.Term) error {
			fmt.Println("began", lease, term.Identity, term.Token)
			if partitioned.Store(partition); !partition {
				resign()
			}
			<-ctx.Done()
			time.Sleep(stopping)
			fmt.Println(map[bool]string{false: "resigned", true: "lost"}[partition], lease, term.Identity, term.Token)
			return nil
		})
		if resign(); err != nil && !errors.Is(err, leaselock.ErrLost) {
			log.Print(err)
		}
		partitioned.Store(false)
		time.Sleep(stopping) // lets another contender win
	}
}

func load(kubeconfig string, intercept func(http.RoundTripper, *http.Request) (*http.Response, error)) *rest.Config {
	config, err := leaselock.LoadConfig(kubeconfig)
	if err != nil {
		log.Fatal(err)
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) { return intercept(next, r) })
	})
	return config
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
func (f roundTripper) CancelRequest(*http.Request)                       {}
