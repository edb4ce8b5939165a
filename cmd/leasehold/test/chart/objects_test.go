package chart

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

func TestCommandsInAPodFindTheRevocationList(t *testing.T) {
	for variant, all := range variants(t) {
		for _, set := range ofKind[appsv1.StatefulSet](t, all, "StatefulSet") {
			assert.Contains(t, set.Spec.Template.Spec.Containers[0].Env, corev1.EnvVar{Name: "LEASEHOLD_REVOCATION_FILE", Value: "/etc/leasehold/revoked.txt"}, variant)
		}
	}
}

func TestSelectorsMatchTheNodesAndNoJob(t *testing.T) {
	for variant, all := range variants(t) {
		if variant == "restore" { // it has no StatefulSet
			continue
		}
		set := only[appsv1.StatefulSet](t, all, "StatefulSet").Spec
		proxies := podsOf(t, all, "DaemonSet")
		apart := set.Template.Spec.Affinity.PodAntiAffinity
		terms := apart.RequiredDuringSchedulingIgnoredDuringExecution
		for _, preferred := range apart.PreferredDuringSchedulingIgnoredDuringExecution {
			terms = append(terms, preferred.PodAffinityTerm)
		}
		budget := only[policyv1.PodDisruptionBudget](t, all, "PodDisruptionBudget").Spec
		assert.Equal(t, 1, budget.MaxUnavailable.IntValue())
		selectors := []map[string]string{set.Selector.MatchLabels, budget.Selector.MatchLabels, terms[0].LabelSelector.MatchLabels}
		for _, service := range ofKind[corev1.Service](t, all, "Service") {
			if strings.HasSuffix(service.Name, "-proxy") && len(proxies) > 0 {
				assert.True(t, selects(service.Spec.Selector, proxies[0].Labels), variant)
				assert.False(t, selects(service.Spec.Selector, set.Template.Labels), variant)
				assert.Equal(t, corev1.ServiceInternalTrafficPolicyLocal, *service.Spec.InternalTrafficPolicy)
				continue
			}
			selectors = append(selectors, service.Spec.Selector)
		}
		for _, spread := range set.Template.Spec.TopologySpreadConstraints {
			selectors = append(selectors, spread.LabelSelector.MatchLabels)
		}
		for _, selector := range selectors {
			assert.True(t, selects(selector, set.Template.Labels), variant)
			for _, pod := range append(jobPods(t, all), proxies...) {
				assert.False(t, selects(selector, pod.Labels), variant)
			}
		}
	}
}

func TestSelectorsChangeOnlyOnRequestAndThenKeepTwoChartsOfAReleaseApart(t *testing.T) {
	pods := func(values ...string) appsv1.StatefulSetSpec {
		return only[appsv1.StatefulSet](t, render(t, values...), "StatefulSet").Spec
	}
	installed := pods("fullnameOverride: a")
	assert.Equal(t, map[string]string{"app.kubernetes.io/name": "leasehold", "app.kubernetes.io/instance": "east", "app.kubernetes.io/component": "node"},
		installed.Selector.MatchLabels)
	all := []appsv1.StatefulSetSpec{installed, pods("fullnameOverride: b", "selectByName: true"), pods("fullnameOverride: east", "selectByName: true")}
	for i, one := range all {
		for j, other := range all {
			assert.Equal(t, i == j, selects(one.Selector.MatchLabels, other.Template.Labels), "%d selects %d", i, j)
		}
	}
	peers := ofKind[corev1.Service](t, render(t, "selectByName: true"), "Service")[1]
	assert.True(t, selects(peers.Spec.Selector, peers.Labels), "the ServiceMonitor finds it by these labels")
}

func TestPodsOfEveryJobTakeTheirOwnLabelsAndAnnotationsAndOnlyTheNodesOptOuts(t *testing.T) {
	const values = `
podLabels: {app: leases, sidecar.istio.io/inject: "false"}
podAnnotations: {vault.hashicorp.com/agent-inject: "true", linkerd.io/inject: disabled, scrape: "false"}
jobs: {podLabels: {team: blue, app.kubernetes.io/component: node}, podAnnotations: {owner: ann, scrape: ""}}`
	all := render(t, values, restoring)
	assert.Len(t, jobPods(t, all), 6)
	for _, pod := range jobPods(t, all) {
		assert.Subset(t, pod.Labels, map[string]string{"team": "blue", "sidecar.istio.io/inject": "false"})
		assert.NotContains(t, pod.Labels, "app")
		assert.NotEqual(t, "node", pod.Labels["app.kubernetes.io/component"])
		maps.DeleteFunc(pod.Annotations, func(key, _ string) bool { return strings.HasPrefix(key, "helm.sh/") })
		assert.Equal(t, map[string]string{"owner": "ann", "linkerd.io/inject": "disabled", "scrape": ""}, pod.Annotations)
	}
	nodes := only[appsv1.StatefulSet](t, render(t, values), "StatefulSet").Spec.Template
	assert.NotContains(t, nodes.Labels, "team")
	assert.Equal(t, "false", nodes.Annotations["scrape"])
}

func TestArgoCDPrunesNothingThatHelmKeeps(t *testing.T) {
	kept := map[string]bool{}
	for _, all := range variants(t) {
		for _, object := range all {
			if annotations := object.GetAnnotations(); annotations["helm.sh/resource-policy"] == "keep" {
				kept[object.GetKind()] = true
				assert.Equal(t, "Prune=false", annotations["argocd.argoproj.io/sync-options"], object.GetName())
			}
		}
	}
	assert.Equal(t, map[string]bool{"PersistentVolumeClaim": true, "APIService": true, "Service": true}, kept)
}

func TestPodsRestartForFlagsAndNotForUsers(t *testing.T) {
	pod := func(values ...string) corev1.PodTemplateSpec {
		return only[appsv1.StatefulSet](t, render(t, values...), "StatefulSet").Spec.Template
	}
	assert.NotEqual(t, pod(), pod("config: {log-level: debug}"))
	assert.Equal(t, pod(), pod("users: {ann: []}", "bootstrap: false", "revoked: null"))
}

func TestAPodWithoutItsOwnConfigKeepsItsSettings(t *testing.T) {
	file := func(pod string) string {
		all, err := renderIn(t, existing{
			"Pod/" + name + "-1": pod, "ConfigMap": "data: {" + name + "-0.yaml: '{id: a, log-level: warn, token-auth-file: /removed}'}",
		}, "config: {log-level: debug, audit-log-path: /added}")
		require.NoError(t, err)
		nodes := slices.DeleteFunc(ofKind[corev1.ConfigMap](t, all, "ConfigMap"), func(one corev1.ConfigMap) bool { return one.Name != name })
		return nodes[0].Data[name+"-1.yaml"]
	}
	assert.Equal(t, file(""), file("metadata: {annotations: {leasehold/config: '{}'}}"))
	assert.Equal(t, file("")+"log-level: warn\n", file("metadata: {name: a}"))
}

func TestProxiesPreemptNoNodeThatHasALowerPriority(t *testing.T) {
	for priority, class := range map[string]int{"0": 0, "1000000000": 1} {
		all, err := renderIn(t, existing{"Pod/" + name + "-2": "spec: {priority: " + priority + "}"})
		require.NoError(t, err)
		assert.Equal(t, ofKind[schedulingv1.PriorityClass](t, all, "PriorityClass")[class].Name, podsOf(t, all, "DaemonSet")[0].Spec.PriorityClassName)
	}
}

func TestScalingRestartsNoPod(t *testing.T) {
	for _, kind := range []string{"StatefulSet", "DaemonSet"} {
		usual := podsOf(t, render(t), kind)
		assert.Len(t, usual, 1)
		for _, replicas := range []string{"1", "5", "9"} {
			assert.Equal(t, usual, podsOf(t, render(t, "replicas: "+replicas), kind))
		}
	}
}

func TestAChangedJobHasANewName(t *testing.T) {
	changed := ofKind[batchv1.Job](t, render(t, "users: {ann: []}", "replicas: 5"), "Job")
	assert.Len(t, changed, 3)
	for i, job := range ofKind[batchv1.Job](t, render(t), "Job") {
		assert.NotEqual(t, job.Name, changed[i].Name)
	}
}

func TestJobsRequestLittleAndKeepTheNodesLimits(t *testing.T) {
	const nodes = "resources: {requests: {cpu: 3}, limits: {memory: 4Gi}}\nbackups: {enabled: true, volume: {emptyDir: {}}}"
	for values, want := range map[string]string{
		"":           "10m 4Gi",
		"jobs: null": "10m 4Gi",
		"jobs: {resources: {requests: {cpu: 20m}, limits: {memory: 1Gi}}}": "20m 1Gi",
	} {
		pods := jobPods(t, render(t, nodes, values))
		assert.Len(t, pods, 7)
		for _, pod := range pods {
			for _, container := range append(pod.Spec.InitContainers, pod.Spec.Containers...) {
				assert.Equal(t, want, container.Resources.Requests.Cpu().String()+" "+container.Resources.Limits.Memory().String(), values)
			}
		}
	}
}

func TestEveryPodHasThePriorityClass(t *testing.T) {
	classes := func(all objects) (names []string) {
		for _, pod := range slices.Concat(jobPods(t, all), podsOf(t, all, "StatefulSet"), podsOf(t, all, "DaemonSet")) {
			names = append(names, pod.Spec.PriorityClassName)
		}
		return slices.Compact(slices.Sorted(slices.Values(names)))
	}
	for values, want := range map[string]string{"priorityClassName: high": "high", "createPriorityClass: false": ""} {
		assert.Equal(t, []string{want}, classes(render(t, values)))
		assert.Empty(t, ofKind[schedulingv1.PriorityClass](t, render(t, values), "PriorityClass"))
	}
	own := ofKind[schedulingv1.PriorityClass](t, render(t), "PriorityClass")
	require.Len(t, own, 2)
	assert.Equal(t, []string{own[0].Name, own[1].Name}, classes(render(t, "quorumCheck: false")))
	assert.Equal(t, own[0].Name, podsOf(t, render(t), "StatefulSet")[0].Spec.PriorityClassName)
	assert.Equal(t, corev1.PreemptNever, *own[0].PreemptionPolicy, "a node must not preempt an outdated one")
	assert.Equal(t, []string{""}, classes(hooks(render(t), preUpgrade)), "the class may not exist yet")
}

func TestTheDefaultsHaveProxiesAndTheSmallestSizeOfTheChecklist(t *testing.T) {
	assert.Len(t, podsOf(t, render(t), "DaemonSet"), 1)
	requests := podsOf(t, render(t), "StatefulSet")[0].Spec.Containers[0].Resources.Requests
	row := fmt.Sprintf("| 1,000 | %g | %d MiB |", requests.Cpu().AsApproximateFloat64(), requests.Memory().Value()>>20)
	assert.Contains(t, string(readFile(t, repository, "docs/operations/production-checklist.md")), row)
}

func TestHelmWaitsForANewRolloutAfterEachChangeOfTheStatefulSet(t *testing.T) {
	rollout := func(values string) []corev1.PodTemplateSpec { return podsOf(t, render(t, values), "Deployment") }
	for _, values := range []string{"replicas: 5", "config: {log-level: debug}", "resources: {requests: {cpu: 1}}"} {
		assert.NotEqual(t, rollout(""), rollout(values), values)
	}
}

func TestOnlyTheChartsOwnSecretsOfRemovedUsersAreRevoked(t *testing.T) {
	issued := func(user string) string {
		return fmt.Sprintf("{metadata: {name: %s-user-%s, labels: {app.kubernetes.io/managed-by: leasehold-pki}}}", name, user)
	}
	certified := func(user string) string {
		return fmt.Sprintf("{metadata: {name: %s-user-%s, annotations: {cert-manager.io/certificate-name: %[1]s-user-%[2]s}}}", name, user)
	}
	for values, secret := range map[string]func(string) string{"": issued, certManager: certified} {
		all, err := renderIn(t, existing{
			"SecretList": fmt.Sprintf("[%s, %s, %s, {metadata: {name: %s-user-own}}, %s]",
				secret("admin"), secret("gone"), secret("leasehold-proxy"), name, certified("foreign")),
			"Certificate/" + name + "-user-foreign": "metadata: {name: foreign}",
		}, values, "proxy: {enabled: false}")
		require.NoError(t, err)
		args := only[batchv1.CronJob](t, all, "CronJob").Spec.JobTemplate.Spec.Template.Spec.InitContainers[0].Args
		assert.Equal(t, []string{"--left-over=gone"}, slices.DeleteFunc(args, func(arg string) bool { return !strings.HasPrefix(arg, "--left-over") }))
	}
}

func TestARestoreHasNoProxiesThatHelmWouldWaitFor(t *testing.T) {
	assert.Empty(t, podsOf(t, render(t, restoring), "DaemonSet"))
}

func TestHelmNeitherSkipsARestoreNorMixesItWithOldVolumes(t *testing.T) {
	const first, third = "PersistentVolumeClaim/data-" + name + "-0", "PersistentVolumeClaim/data-" + name + "-2"
	prepared, err := ofKind[unstructured.Unstructured](t, render(t, restoring), "PersistentVolumeClaim")[0].MarshalJSON()
	require.NoError(t, err)
	_, err = renderIn(t, existing{first: string(prepared)})
	assert.ErrorContains(t, err, "no longer exists: restore again. If it did succeed")
	_, err = renderIn(t, existing{first: string(prepared), "Job": "status: {failed: 1}"})
	assert.ErrorContains(t, err, "has not succeeded: wait for it")
	for kind, object := range map[string]string{"Job": "status: {succeeded: 1}", "StatefulSet": "spec: {replicas: 1}", third: "spec: {}"} {
		_, err = renderIn(t, existing{first: string(prepared), kind: object})
		assert.NoError(t, err, kind)
	}
	_, err = renderIn(t, existing{third: "spec: {}"}, restoring)
	assert.ErrorContains(t, err, "first delete the PersistentVolumeClaims data-"+name+"-2")
}

func TestTheHookDeletesTheJobOfARestoreUnlessHelmPrunesIt(t *testing.T) {
	const deletes = "--rerun=" + name + "-restore"
	assert.Contains(t, podsOf(t, hooks(render(t), preUpgrade), "Job")[0].Spec.Containers[0].Args, deletes)
	all, err := renderIn(t, existing{"Job": "status: {succeeded: 1}"})
	require.NoError(t, err)
	assert.NotContains(t, podsOf(t, hooks(all, preUpgrade), "Job")[0].Spec.Containers[0].Args, deletes, "an interrupted upgrade needs the Job again")
}

func TestHelmPrintsTheWarningsOfAHookThatSucceeds(t *testing.T) {
	assert.Contains(t, only[batchv1.Job](t, hooks(render(t), preUpgrade), "Job").Annotations["helm.sh/hook-output-log-policy"], "hook-succeeded")
}

func TestOnlyEvictionsStopPodsThatMayRegainTheQuorum(t *testing.T) {
	assert.Equal(t, appsv1.OnDeleteStatefulSetStrategyType, only[appsv1.StatefulSet](t, render(t), "StatefulSet").Spec.UpdateStrategy.Type)
	assert.Nil(t, only[policyv1.PodDisruptionBudget](t, render(t), "PodDisruptionBudget").Spec.UnhealthyPodEvictionPolicy)
}

func TestOnlyFalseDisablesTheQuorumCheck(t *testing.T) {
	assert.Len(t, podsOf(t, hooks(render(t, "quorumCheck: null"), preUpgrade), "Job"), 1, "as with --reuse-values, if the stored values lack it")
	assert.Empty(t, podsOf(t, hooks(render(t, "quorumCheck: false"), preUpgrade), "Job"))
	all, err := renderIn(t, existing{"StatefulSet": "spec: {updateStrategy: {rollingUpdate: {partition: 0}}}"}, "quorumCheck: false")
	require.NoError(t, err)
	assert.Len(t, podsOf(t, hooks(all, preUpgrade), "Job"), 1, "the change of the strategy needs it")
}

func TestTheChartHasTheTestedAlertRules(t *testing.T) {
	tested := parse(t, string(readFile(t, repository, "docs/deploy/monitoring/rules.yaml")))[0].Object
	rule := only[struct{ Spec map[string]any }](t, render(t, "prometheusRule: {enabled: true}"), "PrometheusRule")
	assert.Equal(t, tested, rule.Spec, "copy docs/deploy/monitoring/rules.yaml to docs/deploy/chart")
}

func TestDefaultImageHasTheProgramsVersion(t *testing.T) {
	image := only[appsv1.StatefulSet](t, render(t), "StatefulSet").Spec.Template.Spec.Containers[0].Image
	assert.Contains(t, output(t, leasehold, "version", "-o", "json"), `"`+strings.TrimPrefix(image, "leasehold:")+`"`)
}

func TestBadValuesAreRefused(t *testing.T) {
	for values, want := range map[string]string{
		"replica: 5":                                    "'replica' not allowed",
		"userNamespaces: {ann: [a]}":                    `"ann" is not in users`,
		"users: {leasehold-chart: []}":                  "uses this name itself",
		"backups: {enabled: true}":                      "needs backups.volume",
		"revoked: [abc]":                                "is not a SHA-256 fingerprint",
		"revoked: [node east-leasehold-0]":              "is not a SHA-256 fingerprint",
		`revoked: ["user a\nuser b"]`:                   "is not a SHA-256 fingerprint",
		"revoked: [user leasehold-chart]":               "uses this user itself",
		"revoked: [user 2026-01-01T00:00:00Z]":          "lacks the user's name",
		"revoked: [user a 2999-01-01T00:00:00Z]":        "in the future",
		"revoked: [user a 2026-02-30T00:00:00Z]":        "day out of range",
		"replicas: 2":                                   "/replicas",
		"certificates: {source: vault}":                 "/certificates/source",
		"certificates: {ipAddresses: [host]}":           "/certificates/ipAddresses/0",
		"users: {Ann: []}":                              "Ann",
		"fullnameOverride: a.b":                         "cannot name the objects",
		"config: {listen: ':1'}":                        "config.listen: the chart sets this flag",
		"restore: {enabled: true}":                      "needs restore.volume",
		restoring:                                       "would stop the running nodes: set restore.enabled=false",
		"join: {enabled: true}":                         "set join.frontProxyCA",
		"join: {apiServices: true}":                     "join.enabled=true",
		"join: {caBundle: -----BEGIN PRIVATE KEY-----}": "/join/caBundle",
	} {
		_, err := renderIn(t, existing{"StatefulSet": "spec: {replicas: 3}"}, values)
		assert.ErrorContains(t, err, want, values)
	}
}

func selects(selector, all map[string]string) bool {
	return labels.SelectorFromSet(selector).Matches(labels.Set(all))
}

func TestTheChartAcceptsTheValuesInTheGuide(t *testing.T) {
	var values []string
	for _, block := range manual.Read(t, repository, "docs/operations/helm.md").FindBlocks("yaml") {
		if strings.HasPrefix(block.Text, "# values.yaml\n") {
			values = append(values, strings.Replace(block.Text, "TIME", "2026-01-31T12:00:00Z", 1))
			render(t, values...)
		}
	}
	assert.NotEmpty(t, values)
}
