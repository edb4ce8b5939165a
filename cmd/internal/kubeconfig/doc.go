// Package kubeconfig reads kubeconfig files as kubectl does, and writes those of a Leasehold cluster.
//
// Reading touches only the contexts that are used: files, plugins and certificates of other clusters may be missing.
package kubeconfig
