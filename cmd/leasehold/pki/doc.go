// Package pki makes certificate authorities and certificates: for the commands init, pki and kubeconfig, and for the nodes of leasehold dev.
//
// A cluster has two authorities, one for servers and clients and one for the nodes towards each other, so that no client can pose as a
// node. Files appear whole or not at all. Make keeps what is still valid; the commands replace files only when asked to.
// The directory of init is also the source of the nodes' settings: every bundle is built from it, and no command runs ssh.
// The command secrets keeps certificates in the Secrets of a Kubernetes cluster instead, and never replaces an authority there.
package pki
