package operator

import (
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

func New(config *rest.Config) (manager.Manager, error) {
	options := manager.Options{LeaderElection: true, LeaderElectionNamespace: "kube-system", LeaderElectionID: "my-controller"}
	options.Metrics.BindAddress = "0"
	return manager.New(config, options)
}
