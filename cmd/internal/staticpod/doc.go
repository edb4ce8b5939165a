// Package staticpod describes Leasehold as a static Pod beside kubeadm's stacked etcd. It writes the manifest, and reads it back for the
// commands that run on a control plane host or in the Pod. It connects to nothing and starts no goroutine.
package staticpod
