// Command holder holds one Lease with client-go's elector at its default timings, and with the request timeout of controller-runtime.
// With --lead, it uses leaselock.Lead instead. After each renewal it prints "held" and the seconds since the previous one. It exits when it
// loses the Lease.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

func main() {
	kubeconfig := flag.String("kubeconfig", "", "path of the kubeconfig")
	failover := flag.Bool("failover", false, "read it with leaselock.LoadConfig")
	duration := flag.Duration("lead", 0, "the lease duration of leaselock.Lead")
	flag.Parse()
	lease := flag.Arg(0)

	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if *failover {
		config, err = leaselock.LoadConfig(*kubeconfig)
	}
	if err != nil {
		log.Fatal(err)
	}
	config.Timeout = 5 * time.Second
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &reporting{next, time.Now()} })
	if *duration != 0 {
		election := leaselock.Election{Namespace: "default", Name: lease, Duration: *duration}
		log.Fatal(leaselock.Lead(context.Background(), config, election, func(ctx context.Context, _ leaselock.Term) error {
			<-ctx.Done()
			log.Fatal(context.Cause(ctx)) // or the release would count as a renewal
			return nil
		}))
	}
	leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: "default", Name: lease},
			Client:     coordination.NewForConfigOrDie(config),
			LockConfig: resourcelock.ResourceLockConfig{Identity: lease},
		},
		LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) {}, OnStoppedLeading: func() {}},
	})
}

type reporting struct {
	next http.RoundTripper
	last time.Time
}

func (r *reporting) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if err == nil && request.Method == http.MethodPut && response.StatusCode == http.StatusOK {
		fmt.Printf("held %.1f\n", time.Since(r.last).Seconds())
		r.last = time.Now()
	}
	return response, err
}

func (r *reporting) CancelRequest(*http.Request) {}
