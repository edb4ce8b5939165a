// Package httpapi serves the coordination.k8s.io API over HTTP from one node of a cluster.
//
// A request goes one way. pipeline.go has the order of the steps:
//
//   - Understand: the path and the method name a target, and the credentials a sender. Each is found by one function.
//   - Decide: internal/decide says what becomes of the object, by Kubernetes' rules, from the present version and what was sent.
//   - Commit: cluster/store proposes the decision, and has it made again if another change came first. cluster/follow wakes watches.
//   - Answer: respond.go, and watch.go for watches, write to the client. errors.go alone turns errors into a Status.
//
// write.go leads through a write, and read.go through a read. server.go puts the server together.
//
// The package never asks which node leads. A verb is a function from a request to a response or an error.
package httpapi
