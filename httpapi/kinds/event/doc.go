// Package event has the rules for Events about Leases: validation, field selectors, limits, and the conversion between core v1, in
// which they are stored, and events.k8s.io/v1. The rules follow the strategy of kube-apiserver 1.37.
//
// All functions depend on their arguments alone and change none of them. The package does not know HTTP, the store or users.
package event
