// Package discovery serves the documents that describe the API: the groups, versions and resources in both of Kubernetes' forms,
// /version, and the OpenAPI descriptions that kubectl explains and validates with.
//
// All documents are made once, at the start, in every form that a client can request. Except for /version they are the same bytes
// on every node of a release, so that all nodes have the same ETags. The OpenAPI descriptions are made by
// cmd/leasehold/test/kubernetes/specgen and are embedded. The package uses no store and checks no rights.
package discovery

//go:generate go run -C ../../cmd/leasehold/test/kubernetes/specgen .
