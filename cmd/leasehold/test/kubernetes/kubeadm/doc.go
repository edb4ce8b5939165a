// Package kubeadm runs the commands of docs/migrate/kubeadm.md and docs/migrate/live-migration.md, as they are written, on kubeadm clusters with
// three control plane hosts.
//
// cluster.sh makes each cluster in namespaces of its own, from the programs that provide.sh gathers. `make kubeadm` runs all of it;
// a plain `go test` skips.
package kubeadm
