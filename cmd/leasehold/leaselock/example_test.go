package leaselock_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

func newLock(config *rest.Config, identity string) resourcelock.Interface {
	config = rest.CopyConfig(config)
	config.Timeout = 5 * time.Second
	return &resourcelock.LeaseLock{
		LeaseMeta:  metav1.ObjectMeta{Namespace: "kube-system", Name: "my-controller"},
		Client:     kubernetes.NewForConfigOrDie(config).CoordinationV1(),
		LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
	}
}

func ExampleLead() {
	config, err := leaselock.LoadConfig("/etc/leasehold/kubeconfig")
	if err != nil {
		log.Fatal(err)
	}
	election := leaselock.Election{Namespace: "kube-system", Name: "my-controller"}
	err = leaselock.Lead(context.Background(), config, election, func(ctx context.Context, term leaselock.Term) error {
		log.Println("working with fencing token", term.Token)
		<-ctx.Done()
		return nil
	})
	log.Fatal(err)
}

func ExampleElection_onNewLeader() {
	config, err := leaselock.LoadConfig("/etc/leasehold/kubeconfig")
	if err != nil {
		log.Fatal(err)
	}
	election := leaselock.Election{
		Namespace: "kube-system", Name: "my-controller",
		IdentityPrefix: "10.0.0.7:8443",
		OnNewLeader: func(leader leaselock.Leader) {
			log.Printf("the leader is at %q", leader.IdentityPrefix) // empty while there is no leader
		},
	}
	log.Fatal(leaselock.Lead(context.Background(), config, election, func(ctx context.Context, _ leaselock.Term) error {
		<-ctx.Done()
		return nil
	}))
}

func ExampleElection_wait() {
	ctx, backup := context.Background(), func(context.Context, leaselock.Term) error { return nil }
	config, err := leaselock.LoadConfig("/etc/leasehold/kubeconfig")
	if err != nil {
		log.Fatal(err)
	}
	election := leaselock.Election{Namespace: "default", Name: "backup", Wait: time.Second}
	err = leaselock.Lead(ctx, config, election, backup)
	if errors.Is(err, leaselock.ErrBusy) {
		log.Println("skipped:", err)
	} else if err != nil {
		log.Fatal(err)
	}
}

func ExampleTerm_held() {
	ctx, saveState := context.Background(), func(context.Context) error { return nil }
	config, err := leaselock.LoadConfig("/etc/leasehold/kubeconfig")
	if err != nil {
		log.Fatal(err)
	}
	election := leaselock.Election{Namespace: "kube-system", Name: "my-controller"}
	err = leaselock.Lead(ctx, config, election, func(ctx context.Context, term leaselock.Term) error {
		<-ctx.Done()
		if term.Held.Err() != nil {
			return nil // the Lease was lost
		}
		return saveState(term.Held)
	})
	log.Fatal(err)
}

func ExampleLoadConfig() {
	ctx, work := context.Background(), func(ctx context.Context) { <-ctx.Done() }
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		log.Fatal(err)
	}
	identity := fmt.Sprintf("%x", random)
	leaseConfig, err := leaselock.LoadConfig("/etc/leasehold/kubeconfig")
	if err != nil {
		log.Fatal(err)
	}

	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock:          newLock(leaseConfig, identity),
		LeaseDuration: 25 * time.Second,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: work,
			OnStoppedLeading: func() { log.Fatal("no longer the leader") },
		},
	})
}

func ExampleBoth() {
	ctx, work := context.Background(), func(ctx context.Context) { <-ctx.Done() }
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		log.Fatal(err)
	}
	identity := fmt.Sprintf("%x", random)
	clusterConfig, err := rest.InClusterConfig()
	if err != nil {
		log.Fatal(err)
	}
	leaseConfig, err := leaselock.LoadConfig("/etc/leasehold/kubeconfig")
	if err != nil {
		log.Fatal(err)
	}

	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock:          leaselock.Both(newLock(clusterConfig, identity), newLock(leaseConfig, identity)),
		LeaseDuration: 25 * time.Second,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: work,
			OnStoppedLeading: func() { log.Fatal("no longer the leader") },
		},
	})
}
