// Command coordinated is one instance of a component whose leader the server elects: it runs client-go's candidate, and its elector
// with Coordinated set. It prints a line when it begins to lead and when it stops, and then is a candidate again. On an interrupt it
// releases the Lease and deletes its LeaseCandidate.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

const namespace = "elections"

func main() {
	kubeconfig := flag.String("kubeconfig", "", "file")
	id := flag.String("id", "", "name of the candidate, and holder identity")
	lease := flag.String("lease", "", "name of the Lease, in namespace elections")
	version := flag.String("version", "", "binary and emulation version")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *kubeconfig, *id, *lease, *version); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, kubeconfig, id, lease, version string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	candidate, caches, err := leaderelection.NewCandidate(client, namespace, id, lease, version, version, coordinationv1.OldestEmulationVersion)
	if err != nil {
		return err
	}
	var standing sync.WaitGroup
	standing.Go(func() { candidate.Run(ctx) })
	caches.WaitForCacheSync(ctx.Done())
	for ctx.Err() == nil {
		leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: &resourcelock.LeaseLock{
				LeaseMeta:  metav1.ObjectMeta{Namespace: namespace, Name: lease},
				Client:     client.CoordinationV1(),
				LockConfig: resourcelock.ResourceLockConfig{Identity: id},
			},
			Coordinated:     true,
			ReleaseOnCancel: true,
			LeaseDuration:   5 * time.Second,
			RenewDeadline:   3 * time.Second,
			RetryPeriod:     500 * time.Millisecond,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { fmt.Println("leading") },
				OnStoppedLeading: func() { fmt.Println("lost") },
			},
		})
	}
	standing.Wait()
	withdrawing, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return client.CoordinationV1beta1().LeaseCandidates(namespace).Delete(withdrawing, id, metav1.DeleteOptions{})
}
