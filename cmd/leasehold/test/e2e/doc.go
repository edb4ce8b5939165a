// Package e2e shows Leasehold working: real processes, real clients, processes that die by SIGKILL.
//
// It is a module of its own, so that large clients which only tests need are no dependencies of the product. It builds the
// binary from its own repository, and uses only the command line and the API.
package e2e
