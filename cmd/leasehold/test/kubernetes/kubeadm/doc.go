// Package kubeadm runs the commands of the guides in docs/migrate, as they are written, on kubeadm clusters with three control plane hosts.
// It runs those of docs/operations/helm.md on a cluster with three workers.
//
// cluster.sh makes each cluster in namespaces of its own, from the programs that provide.sh gathers. `make kubeadm` runs all of it.
// A plain `go test` only checks that the guides still have the steps that the tests run.
package kubeadm
