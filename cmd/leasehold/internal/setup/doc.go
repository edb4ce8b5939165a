// Package setup has the commands init, config, pki and kubeconfig, and makes the certificates for the nodes of leasehold dev.
//
// A cluster has two authorities, one for servers and clients and one for the nodes towards each other, so that no client can pose as a
// node. Files appear whole or not at all. Make keeps what is still valid; the commands replace files only when asked to.
// The command secrets keeps certificates in the Secrets of a Kubernetes cluster instead, and never replaces an authority there.
package setup
