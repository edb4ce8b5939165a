// Package storage runs kube-apiserver's own storage tests (k8s.io/apiserver/pkg/storage/testing) through the etcd port
// of a node in this process. It must not import k8s.io/kubernetes, which takes minutes to build.
package storage
