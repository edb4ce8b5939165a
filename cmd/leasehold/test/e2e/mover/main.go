// Command mover is one replica of a controller-runtime operator that moves its lock, with the code of
// docs/develop/two-servers.md. While it leads, it prints its name again and again. The module test/kubernetes runs it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/manager/signals"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

func main() {
	cluster := flag.String("cluster", "", "kubeconfig of the cluster, which has the old lock")
	leasehold := flag.String("leasehold", "", "kubeconfig of the new lock")
	lock := flag.String("lock", "", "old, both or new")
	name := flag.String("name", "", "what to print")
	flag.Parse()
	if err := run(*cluster, *leasehold, *lock, *name); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(cluster, leasehold, locks, name string) error {
	log.SetLogger(logr.Discard())
	clusterConfig, err := clientcmd.BuildConfigFromFlags("", cluster)
	if err != nil {
		return err
	}
	leaseConfig, err := leaselock.LoadConfig(leasehold)
	if err != nil {
		return err
	}
	identity := string(uuid.NewUUID())
	lock := leaselock.Releasing(newLock(leaseConfig, identity))
	options := manager.Options{
		LeaderElection:                      true,
		LeaderElectionResourceLockInterface: lock,
		LeaseDuration:                       ptr.To(25 * time.Second),
		GracefulShutdownTimeout:             ptr.To(20 * time.Second), // not 0, which does not wait for the work
	}
	switch locks {
	case "old": // the controller before its migration
		options.LeaderElectionResourceLockInterface, options.LeaderElectionNamespace, options.LeaderElectionID = nil, "kube-system", "my-controller"
	case "both":
		lock = leaselock.Releasing(leaselock.Both(newLock(clusterConfig, identity), newLock(leaseConfig, identity)))
		options.LeaderElectionResourceLockInterface = lock
	}
	options.Metrics.BindAddress = "0"
	mgr, err := manager.New(clusterConfig, options)
	if err != nil {
		return err
	}
	if err := mgr.Add(work(name)); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "starting")
	return lock.Run(signals.SetupSignalHandler(), mgr.Start)
}

func newLock(config *rest.Config, identity string) resourcelock.Interface {
	config = rest.CopyConfig(config)
	config.Timeout = 5 * time.Second
	return &resourcelock.LeaseLock{
		LeaseMeta:  metav1.ObjectMeta{Namespace: "kube-system", Name: "my-controller"},
		Client:     kubernetes.NewForConfigOrDie(config).CoordinationV1(),
		LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
	}
}

func work(name string) manager.RunnableFunc {
	return func(ctx context.Context) error {
		for ctx.Err() == nil {
			fmt.Println(name)
			time.Sleep(20 * time.Millisecond)
		}
		return nil
	}
}
