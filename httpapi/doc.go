// Package httpapi serves the coordination.k8s.io API over HTTP from one node of a cluster.
//
// Every request passes through these stages. pipeline.go has the exact order:
//
//   - Parse: routes.find derives a requestInfo from the path and the method, and authenticate derives an identity from the credentials.
//   - Decide: internal/decide applies Kubernetes' rules to the stored object and the request body, and returns the object to write.
//   - Commit: cluster/store proposes the write, and repeats Decide after a conflict. cluster/changefeed wakes the affected watches.
//   - Respond: respond.go, or watch.go for a watch, writes to the client. Only errors.go converts errors into a Status.
//
// write.go describes the steps of a write, and read.go those of a read. server.go constructs the server.
//
// The package never needs to know which node is the leader. Each verb has a handler: a function from a request to a response or an error.
package httpapi
