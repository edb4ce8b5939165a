package chart

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	security "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
	"sigs.k8s.io/yaml"
)

// The schemas are the work of these projects (Apache License 2.0). The tests read them from the modules, and compile none of the code.
const (
	kubernetesModule  = "k8s.io/kubernetes@v1.37.2"
	certManagerModule = "github.com/cert-manager/cert-manager@v1.21.3"
	operatorModule    = "github.com/prometheus-operator/prometheus-operator@v0.93.0"
)

// variants returns releases that together have every kind of object and every option.
func variants(t *testing.T) map[string]objects {
	options := string(readFile(t, "testdata/options.yaml"))
	joined, err := renderIn(t, readyToJoin(), joining)
	require.NoError(t, err)
	return map[string]objects{
		"defaults":     render(t),
		"nulls":        render(t, "{config: null, users: null, resources: null, podLabels: null, jobs: null, certificates: {dnsNames: null, ipAddresses: null}}"),
		"reused":       render(t, "{proxy: null, backups: null, prometheusRule: null, userNamespaces: null, quorumCheck: null, createPriorityClass: null}"),
		"single":       render(t, "replicas: 1"),
		"options":      render(t, options),
		"cert-manager": render(t, options, certManager),
		"restore":      render(t, options, restoring, "bootstrap: true"),
		"by name":      render(t, options, "selectByName: true"),
		"joined":       joined,
	}
}

func TestObjectsMatchThePublishedSchemas(t *testing.T) {
	t.Parallel()
	schemaOf := publishedSchemas(t)
	for variant, all := range variants(t) {
		for _, object := range all {
			if object.GetKind() == "StatefulSet" { // kube-apiserver takes its null for a missing field
				unstructured.RemoveNestedField(object.Object, "spec", "updateStrategy", "rollingUpdate")
			}
			published := schemaOf(object.GroupVersionKind())
			assert.NoError(t, published.Validate(object.Object), "%s: %s %s", variant, object.GetKind(), object.GetName())
			if spec, ok := object.Object["spec"].(map[string]any); ok {
				spec["misspelt"] = true
				assert.ErrorContains(t, published.Validate(object.Object), "misspelt")
			}
		}
	}
}

func TestPodsMeetTheRestrictedStandard(t *testing.T) {
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	require.NoError(t, err)
	restricted := security.LevelVersion{Level: security.LevelRestricted, Version: security.LatestVersion()}
	for variant, all := range variants(t) {
		for _, pod := range slices.Concat(jobPods(t, all), podsOf(t, all, "StatefulSet"), podsOf(t, all, "DaemonSet")) {
			result := policy.AggregateCheckResults(evaluator.EvaluatePod(restricted, &pod.ObjectMeta, &pod.Spec))
			assert.True(t, result.Allowed, "%s: %s", variant, result.ForbiddenDetail())
		}
	}
}

// jobPods returns all Pods but those of the nodes and the proxies.
func jobPods(t *testing.T, all objects) (pods []corev1.PodTemplateSpec) {
	pods = slices.Concat(podsOf(t, all, "Job"), podsOf(t, all, "Deployment"), ofKind[corev1.PodTemplateSpec](t, all, "Pod"))
	for _, job := range ofKind[batchv1.CronJob](t, all, "CronJob") {
		pods = append(pods, job.Spec.JobTemplate.Spec.Template)
	}
	return pods
}

func podsOf(t *testing.T, all objects, kind string) (pods []corev1.PodTemplateSpec) {
	for _, owner := range ofKind[appsv1.DaemonSet](t, all, kind) { // each kind has spec.template
		pods = append(pods, owner.Spec.Template)
	}
	return pods
}

func publishedSchemas(t *testing.T) func(schema.GroupVersionKind) *jsonschema.Schema {
	var openAPI struct{ Definitions map[string]any }
	require.NoError(t, json.Unmarshal(moduleFile(t, kubernetesModule, "api/openapi-spec/swagger.json"), &openAPI))
	definitions, names := openAPI.Definitions, map[schema.GroupVersionKind]string{}
	for name, definition := range definitions {
		if kinds, ok := definition.(map[string]any)["x-kubernetes-group-version-kind"].([]any); ok {
			kind := kinds[0].(map[string]any)
			names[schema.GroupVersionKind{Group: kind["group"].(string), Version: kind["version"].(string), Kind: kind["kind"].(string)}] = name
		}
	}
	for file, module := range map[string]string{
		"deploy/crds/cert-manager.io_certificates.yaml":                              certManagerModule,
		"deploy/crds/cert-manager.io_issuers.yaml":                                   certManagerModule,
		"example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml": operatorModule,
		"example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml": operatorModule,
	} {
		var custom customResource
		require.NoError(t, yaml.Unmarshal(moduleFile(t, module, file), &custom))
		kind, version := custom.Spec.Names.Kind, custom.Spec.Versions[0]
		definitions[kind] = version.Schema.OpenAPIV3Schema
		names[schema.GroupVersionKind{Group: custom.Spec.Group, Version: version.Name, Kind: kind}] = kind
	}
	makeStrict(definitions)
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft4)
	require.NoError(t, compiler.AddResource("published", map[string]any{"definitions": definitions}))
	return func(kind schema.GroupVersionKind) *jsonschema.Schema {
		compiled, err := compiler.Compile("published#/definitions/" + names[kind])
		require.NoError(t, err, kind)
		return compiled
	}
}

type customResource struct {
	Spec struct {
		Group    string
		Names    struct{ Kind string }
		Versions []struct {
			Name   string
			Schema struct{ OpenAPIV3Schema any }
		}
	}
}

// makeStrict adds what kube-apiserver knows beside the schemas: unknown fields are errors, and an int-or-string may be a number.
func makeStrict(node any) {
	fields, _ := node.(map[string]any)
	for _, child := range fields {
		makeStrict(child)
	}
	if fields["type"] == "object" && fields["properties"] != nil {
		fields["additionalProperties"] = false
	}
	if fields["format"] == "int-or-string" {
		fields["type"] = []any{"integer", "string"}
	}
}

func moduleFile(t *testing.T, module, file string) []byte {
	var downloaded struct{ Dir string }
	require.NoError(t, json.Unmarshal([]byte(output(t, "go", "-C", t.TempDir(), "mod", "download", "-json", module)), &downloaded))
	return readFile(t, downloaded.Dir, file)
}
