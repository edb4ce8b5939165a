// Package kubernetes has the command kubernetes, which prints what connects a cluster to Leasehold: a static Pod, kube-apiserver's flags
// and probes for the etcd port, or the objects of an aggregated API.
//
// It connects to nothing: kubectl and kubeadm apply what it prints.
package kubernetes
