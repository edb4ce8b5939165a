// Package kubeadm runs the commands of docs/kubernetes.md, as they are written, on a kubeadm cluster with three control plane hosts.
//
// cluster.sh makes that cluster in namespaces of its own, from the programs that provide.sh gathers. `make kubeadm` runs all of it;
// a plain `go test` skips.
package kubeadm
