// Package delegated asks a Kubernetes cluster for rights by SubjectAccessReview, and caches the answers.
//
// It promises that a cluster that is down or hangs grants nothing, and does not delay what the node's own rules allow. It contacts the
// cluster only for a request. Equal questions share one review. Its goroutine belongs to the requests that wait for it: the last to
// leave ends it.
package delegated
