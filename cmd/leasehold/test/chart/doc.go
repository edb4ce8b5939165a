// Package chart tests the Helm chart in docs/deploy/chart. It is a module of its own, so that Leasehold does not depend on Helm.
//
// The tests render the chart with Helm's engine, check the objects against published schemas, and run the pods as processes, each with
// a root directory and a network namespace of its own. That needs Linux, root and iproute2, and is skipped without them. The test itself
// does the work of the kubelet, the cluster's DNS, kube-apiserver, cert-manager and Prometheus, from the rendered objects.
// The tests of make cert-manager-test and make rollout-test use a real control plane instead.
package chart
