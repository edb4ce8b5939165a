package chart

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const joining = "join: {enabled: true, apiServices: true}"

func readyToJoin() existing {
	return existing{
		"ConfigMap":  `data: {requestheader-client-ca-file: authority, requestheader-allowed-names: '["front-proxy-client"]'}`,
		"Secret":     "data: {ca.crt: YXV0aG9yaXR5}",
		"APIService": "spec: {}",
		"StatefulSet": `{status: {readyReplicas: 3, updatedReplicas: 3},
			spec: {template: {spec: {containers: [{args: [--requestheader-client-ca-file=file]}]}}}}`,
	}
}

func TestDefaultsTouchNothingOutsideTheNamespaceButAPriorityClass(t *testing.T) {
	for _, object := range render(t, "createPriorityClass: false") {
		assert.Equal(t, namespace, object.GetNamespace(), object.GetKind())
	}
}

func TestLeasesMoveOnlyToReadyNodes(t *testing.T) {
	ready := readyToJoin()["StatefulSet"]
	for _, set := range []string{
		"",
		strings.Replace(ready, "readyReplicas: 3", "readyReplicas: 2", 1),
		strings.Replace(ready, "updatedReplicas: 3", "updatedReplicas: 2", 1),
		strings.Replace(ready, "requestheader-", "", 1),
	} {
		cluster := readyToJoin()
		cluster["StatefulSet"] = set
		_, err := renderIn(t, cluster, joining)
		assert.ErrorContains(t, err, "all pods must first be ready", set)

		cluster["APIService"] = fmt.Sprintf("spec: {service: {name: %s, namespace: %s}}", name, namespace)
		_, err = renderIn(t, cluster, joining)
		assert.NoError(t, err, "once the Leases have moved, an upgrade may be the repair")
	}
}

func TestReviewsOfTheNodesAreExempt(t *testing.T) {
	all, err := renderIn(t, readyToJoin(), joining)
	require.NoError(t, err)
	schema := only[flowcontrolv1.FlowSchema](t, all, "FlowSchema").Spec
	assert.Equal(t, "exempt", schema.PriorityLevelConfiguration.Name)
	assert.Equal(t, &flowcontrolv1.ServiceAccountSubject{Namespace: namespace, Name: name}, schema.Rules[0].Subjects[0].ServiceAccount)
}

func TestAPIServicesAreThoseThatTheCommandPrints(t *testing.T) {
	dir := t.TempDir()
	output(t, leasehold, "pki", "init", "--dir", dir)
	for _, candidates := range []string{"true", "false"} {
		printed := parse(t, output(t, leasehold, "kubernetes", "manifests", "--address=localhost:7443", "--ca-file", dir+"/ca.crt",
			"--service", name, "--namespace", namespace, "--lease-candidates="+candidates))
		rendered := render(t, joining,
			fmt.Sprintf("join: {leaseCandidates: %s, caBundle: %q, frontProxyCA: %[2]q, frontProxyNames: [a]}", candidates, readFile(t, dir, "ca.crt")))
		type apiService struct {
			Metadata struct{ Name string }
			Spec     any
		}
		assert.ElementsMatch(t, ofKind[apiService](t, printed, "APIService"), ofKind[apiService](t, rendered, "APIService"))
		services := ofKind[metav1.PartialObjectMetadata](t, rendered, "APIService")
		require.NotEmpty(t, services)
		assert.Equal(t, "false", services[0].Labels["kube-aggregator.kubernetes.io/automanaged"])
		assert.Equal(t, "keep", services[0].Annotations["helm.sh/resource-policy"])
	}
}
