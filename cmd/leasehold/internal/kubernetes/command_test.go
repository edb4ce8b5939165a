package kubernetes

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

var program = commandtest.Of(Command)

// authority returns a file that holds a certificate, and its contents in base64.
func authority(t *testing.T) (file, bundle string) {
	cert, _, err := ca.NewAuthority("ca", 1, time.Now())
	require.NoError(t, err)
	file = filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(file, cert, 0o600))
	return file, base64.StdEncoding.EncodeToString(cert)
}

func commandLine(caFile, flags string) []string {
	return append([]string{"kubernetes", "manifests", "--ca-file", caFile}, strings.Fields(flags)...)
}

func documents(t *testing.T, caFile, flags string) []string {
	return strings.Split(program.MustRun(t, commandLine(caFile, flags)...), "---\n")
}

func TestAPIServiceRemovesTheLabel(t *testing.T) {
	ca, bundle := authority(t)
	all := documents(t, ca, "--address leases.example:7443 --service s --namespace ns")
	require.Len(t, all, 4)
	assert.YAMLEq(t, `
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.coordination.k8s.io, labels: {kube-aggregator.kubernetes.io/automanaged: null}}
spec:
  group: coordination.k8s.io
  groupPriorityMinimum: 16500
  version: v1
  versionPriority: 15
  service: {name: s, namespace: ns, port: 7443}
  caBundle: `+bundle, all[1])
}

func TestNamesAndLoopbackBecomeAnExternalName(t *testing.T) {
	ca, _ := authority(t)
	for address, name := range map[string]string{"https://Leases.example:1/": "leases.example", "127.0.0.1:1": "127.0.0.1", "[::1]:1": "localhost"} {
		assert.YAMLEq(t, `{apiVersion: v1, kind: Service, metadata: {name: leasehold, namespace: kube-system},
 spec: {type: ExternalName, externalName: `+name+`}}`, documents(t, ca, "--address "+address)[0])
	}
}

func TestIPAddressesBecomeAnEndpointSlice(t *testing.T) {
	ca, _ := authority(t)
	for family, addresses := range map[string]string{"IPv4": "203.0.113.1:7,203.0.113.2:7", "IPv6": "[2001:db8::1]:7,[2001:db8::2]:7"} {
		var slice discoveryv1.EndpointSlice
		require.NoError(t, yaml.UnmarshalStrict([]byte(documents(t, ca, "--address "+addresses)[1]), &slice))
		assert.Equal(t, "leasehold", slice.Labels[discoveryv1.LabelServiceName])
		assert.EqualValues(t, family, slice.AddressType)
		assert.EqualValues(t, 7, *slice.Ports[0].Port)
		assert.Len(t, slice.Endpoints, 2)
	}
}

func TestAuthorizationUserIsBoundBeforeTheSwitch(t *testing.T) {
	ca, _ := authority(t)
	all := documents(t, ca, "--address a:1 --authorization-user nodes --lease-candidates=false")
	require.Len(t, all, 4)
	var binding rbacv1.ClusterRoleBinding
	require.NoError(t, yaml.UnmarshalStrict([]byte(all[1]), &binding))
	assert.Equal(t, "system:auth-delegator", binding.RoleRef.Name)
	assert.Equal(t, "nodes", binding.Subjects[0].Name)
	assert.YAMLEq(t, `
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: leasehold-reviews}
spec:
  matchingPrecedence: 90
  priorityLevelConfiguration: {name: exempt}
  rules:
  - subjects: [{kind: User, user: {name: nodes}}]
    resourceRules: [{verbs: [create], apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], clusterScope: true, namespaces: null}]`, all[2])
}

func TestUndoReturnsEachVersionToKubeAPIServer(t *testing.T) {
	all := documents(t, "", "--undo")
	require.Len(t, all, 3)
	assert.Contains(t, all[0], "clusterrolebinding/leasehold:auth-delegator flowschema/leasehold-reviews\n")
	for i, label := range []string{"onstart", `"true"`, `"true"`} {
		assert.Contains(t, all[i], "automanaged: "+label)
		assert.Contains(t, all[i], "service: null")
		assert.Contains(t, all[i], "caBundle: null")
	}
}

func TestBadInputPrintsNoManifest(t *testing.T) {
	ca, _ := authority(t)
	for flags, want := range map[string]string{
		"":                                      "--address: is required",
		"--address a":                           "not host:port",
		"--address a:0":                         "between 1 and 65535",
		"--address a_b:1":                       "neither a DNS name",
		"--address 0.0.0.0:1":                   "cannot point to",
		"--address a:1,b:1":                     "specify one load balancer",
		"--address 203.0.113.1:1,203.0.113.2:2": "same port",
		"--address a:1 --service a.b":           "--service",
		"--address a:1 --namespace A":           "--namespace",
		"--address a:1 -n A":                    "--namespace",
		"--undo -n a\u009b":                     `--namespace: "a\u009b"`,
		"--undo --service a\x1b":                `--service: "a\x1b"`,
		"--undo --authorization-user a\u202e":   `--authorization-user: "a\u202e"`,
		"--address a:1 --ca-file=":              "--ca-file: is required",
		"--address a:1 --ca-file doc.go":        "--ca-file: doc.go",
	} {
		out, err := program.Run(t, commandLine(ca, flags)...)
		assert.ErrorContains(t, err, want, flags)
		assert.Empty(t, out, flags)
	}
}
