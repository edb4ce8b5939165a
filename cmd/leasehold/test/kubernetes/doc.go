// Package kubernetes tests Leasehold behind an unmodified kube-apiserver: as its etcd for Leases, and as an aggregated API.
// All servers are real processes on loopback, set up by the commands and files that a user has. It is a module of its
// own, so that Kubernetes and etcd's server are no dependencies of the product.
package kubernetes
