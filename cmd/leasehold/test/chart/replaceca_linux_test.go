package chart

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// certManagerVariable names the directory of make cert-manager-programs.
const certManagerVariable = "LEASEHOLD_CHART_CERT_MANAGER"

var certificateResource = schema.GroupVersionResource{Group: "cert-manager.io", Version: "v1", Resource: "certificates"}

const runPKIJob = `job=renew-$RANDOM$RANDOM && kubectl create job $job --from=cronjob/leasehold-pki && kubectl wait --for=condition=Complete --timeout=2m job/$job`

func TestWithCertManagerTheCAsCanBeReplacedDuringRenewalsAndAgain(t *testing.T) {
	c := installWithCertManager(t)
	former := c.secrets(t)
	c.requestRenewal(t, slices.Collect(maps.Keys(former))...)
	c.replaceCAs(t, former)
	c.replaceCAs(t, c.secrets(t))
}

func TestWithCertManagerAnInterruptedReplacementCanBeRepeated(t *testing.T) {
	c := installWithCertManager(t)
	commands, _ := replacement(t)
	for i, command := range commands {
		if strings.HasPrefix(command, "release=") || strings.HasPrefix(command, "secrets=") {
			continue
		}
		t.Log("interrupted at", command)
		former := c.secrets(t)
		if strings.HasPrefix(command, "helm upgrade") {
			c.shell(t, strings.Join(commands[:i], " && "))
			helm := c.start(t, command)
			c.await(t, "the first Certificate", func() bool { return len(c.list(t, certificateResource)) > 0 })
			helm.signal(syscall.SIGINT)
			c.await(t, "the end of Helm", func() bool { return closed(helm.ended) })
			require.Error(t, helm.exit)
		} else {
			c.shell(t, strings.Join(commands[:i+1], " && "))
		}
		c.replaceCAs(t, former)
	}
}

func TestWithCertManagerTheReplacementRepairsEditedCAs(t *testing.T) {
	c := installWithCertManager(t)
	for last := 1; last <= 3; last++ {
		t.Logf("after step %d of the rotation for the source job", last)
		former := c.secrets(t)
		own := issue(t, certificateSpec{CommonName: "own-ca", IsCA: true}, nil)
		for step := range last {
			for _, secret := range []string{"leasehold-ca", "leasehold-peer-ca"} {
				patch, err := json.Marshal(map[string]files{"data": []files{
					{"tls.crt": slices.Concat(former[secret]["tls.crt"], own["tls.crt"])},
					{"tls.crt": slices.Concat(own["tls.crt"], former[secret]["tls.crt"]), "tls.key": own["tls.key"]},
					{"tls.crt": own["tls.crt"], "tls.key": own["tls.key"]},
				}[step]})
				require.NoError(t, err)
				c.shell(t, fmt.Sprintf("kubectl patch secret %s -p '%s'", secret, patch))
			}
			c.shell(t, runPKIJob)
			if step == 0 { // cert-manager then waits for an hour before it tries these again
				c.requestRenewal(t, "leasehold-user-app", "leasehold-1-peer")
				c.shell(t, `kubectl wait --for=jsonpath='{.status.lastFailureTime}' --timeout=2m certificate/leasehold-{user-app,1-peer}`)
				require.Contains(t, c.shell(t, "kubectl get certificate leasehold-user-app -o json"), "certificate chain is malformed or broken")
			}
			assert.Equal(t, former["leasehold-server"]["ca.crt"], c.api.secret(t, "leasehold-server")["ca.crt"], "the CAs that the nodes trust")
		}
		c.replaceCAs(t, former)
	}
}

func TestWithCertManagerAnExtraKeyInASecretSurvivesRenewalAndCausesNone(t *testing.T) {
	c := installWithCertManager(t)
	const secret = "leasehold-user-app"
	revision := func() string { return c.shell(t, "kubectl get certificate "+secret+" -o jsonpath={.status.revision}") }
	first := c.api.secret(t, secret)["tls.crt"]
	secrets := c.client.Resource(secretResource).Namespace(namespace)
	object, err := secrets.Get(t.Context(), secret, metav1.GetOptions{})
	require.NoError(t, err)
	object.Object["stringData"] = map[string]any{"kubeconfig": "extra"}
	_, err = secrets.Update(t.Context(), object, metav1.UpdateOptions{})
	require.NoError(t, err)

	// cert-manager sees the changes of Secrets in order, so it has seen the key when it has replaced this one.
	c.shell(t, "kubectl delete secret leasehold-user-admin && kubectl wait --for=create --timeout=2m secret/leasehold-user-admin")
	assert.Equal(t, first, c.api.secret(t, secret)["tls.crt"])
	assert.Equal(t, "1", revision())

	c.renew(t, secret)
	assert.Equal(t, "extra", string(c.api.secret(t, secret)["kubeconfig"]))
	assert.Equal(t, "2", revision())
}

func TestWithCertManagerARemovedUserIsRevokedAndCanReturn(t *testing.T) {
	c := installWithCertManager(t)
	const upgrade = "helm upgrade leasehold docs/deploy/chart --values ~/values.yaml "
	former := c.api.secret(t, "leasehold-user-app")
	c.shell(t, upgrade+"--set users=null,userNamespaces=null")
	c.pods["leasehold-0"].answers(t, c.request(t, former, "/lock"), http.StatusUnauthorized, "")

	c.shell(t, upgrade)
	returned := c.api.secretIn("team-a", "leasehold-user-app")
	c.pods["leasehold-0"].answers(t, c.request(t, returned, "/lock"), http.StatusOK, "first")

	c.shell(t, upgrade+"--set users.app={guests}")
	c.pods["leasehold-0"].answers(t, c.request(t, returned, "/lock"), http.StatusUnauthorized, "")
	c.pods["leasehold-0"].answers(t, c.request(t, c.api.secretIn("team-a", "leasehold-user-app"), "/lock"), http.StatusForbidden, "")
}

// installation is the release leasehold, with a proxy, a user whose Secret is delivered, a revoked user and the Lease "lock".
type installation struct{ *controlPlane }

func installWithCertManager(t *testing.T) *installation {
	if os.Getenv(certManagerVariable) == "" {
		t.Skip("make cert-manager-test runs this test")
	}
	c := &installation{controlPlane: newControlPlane(t, controllerManager+"statefulset")}
	c.shell(t, `kubectl create -f "$`+certManagerVariable+`/crds.yaml" && until kubectl get cert-manager; do sleep 0.5; done`)
	c.daemon(t, `"$`+certManagerVariable+`/certmanager" "$KUBECONFIG"`)
	c.shell(t, `echo '{certificates: {source: cert-manager}, config: {shutdown-delay: 0s},
  users: {app: [system:masters], gone: [system:masters]}, userNamespaces: {app: [team-a]}, revoked: [user gone]}' > ~/values.yaml &&
		kubectl create namespace team-a && helm install leasehold docs/deploy/chart --values ~/values.yaml`)
	create := c.request(t, c.api.secret(t, "leasehold-user-admin"), "")
	create.method, create.body = "POST", `{"metadata": {"name": "lock"}, "spec": {"holderIdentity": "first"}}`
	c.pods["leasehold-0"].answers(t, create, http.StatusConflict, "AlreadyExists")
	return c
}

// replacement returns the documented commands, and the arguments of the last, which runs leasehold in the first Pod.
func replacement(t *testing.T) (commands, inPod []string) {
	block := manual.Read(t, repository, "docs/operations/helm.md").Section("Replace the CAs with cert-manager").Code("sh", "")
	block = strings.Replace(block, "values.yaml", "~/values.yaml", 1) // the working directory is the checkout
	outside, inside, found := strings.Cut(block, " &&\n  kubectl exec leasehold-0 -- /leasehold ")
	require.True(t, found)
	return strings.Split(outside, " &&\n  "), strings.Fields(inside)
}

// replaceCAs follows the documentation, and checks that the former Secrets are useless and that nothing else is lost.
func (c *installation) replaceCAs(t *testing.T, former map[string]files) {
	commands, inPod := replacement(t)
	c.shell(t, strings.Join(commands, " && "))
	status, err := c.pods["leasehold-0"].execOnce(t, inPod...)
	require.NoError(t, err)
	assert.Contains(t, string(status), "healthy: all 3 nodes are ready")

	current := c.secrets(t)
	require.Len(t, current, len(former))
	for secret, data := range current {
		ca := current["leasehold-ca"]
		if strings.Contains(secret, "-peer") {
			ca = current["leasehold-peer-ca"]
		}
		assert.NotEqual(t, former[secret]["tls.key"], data["tls.key"], secret)
		assert.Equal(t, string(ca["tls.crt"]), string(data["ca.crt"]), secret)
		assert.NoError(t, pairIn(t, data).Leaf.CheckSignatureFrom(pairIn(t, ca).Leaf), secret)
	}
	stolen := maps.Clone(former["leasehold-user-admin"])
	stolen["ca.crt"] = current["leasehold-ca"]["tls.crt"]
	for _, p := range c.running() {
		p.answers(t, c.request(t, c.api.secretIn("team-a", "leasehold-user-app"), "/lock"), http.StatusOK, "first")
		p.answers(t, c.request(t, stolen, "/lock"), http.StatusUnauthorized, "")
		p.answers(t, c.request(t, current["leasehold-user-gone"], "/lock"), http.StatusUnauthorized, "")
		if !strings.Contains(p.name, "proxy") {
			assert.ErrorContains(t, c.connectAsPeer(t, p, former["leasehold-4-peer"]), "unknown certificate authority", p.name)
		}
	}

	c.renew(t, slices.DeleteFunc(slices.Collect(maps.Keys(current)), func(secret string) bool { return strings.HasSuffix(secret, "-ca") })...)
	c.shell(t, runPKIJob)
	delivered := c.api.secretIn("team-a", "leasehold-user-app")
	assert.Equal(t, c.api.secret(t, "leasehold-user-app")["tls.crt"], delivered["tls.crt"])
	c.pods["leasehold-0"].answers(t, c.request(t, delivered, "/lock"), http.StatusOK, "first")
}

// secrets returns the data of each Certificate's Secret.
func (c *installation) secrets(t *testing.T) map[string]files {
	all := map[string]files{}
	for _, certificate := range c.list(t, certificateResource) {
		all[certificate.GetName()] = c.api.secret(t, certificate.GetName())
	}
	return all
}

// running returns the nodes and the proxies.
func (c *installation) running() []*pod {
	return slices.DeleteFunc(slices.Collect(maps.Values(c.pods)), func(p *pod) bool {
		return closed(p.ended) || strings.Contains(p.name, "-rollout-")
	})
}

func (c *installation) request(t *testing.T, secret files, path string) request {
	r := leases(t, secret, path)
	r.tls.ServerName = "leasehold." + namespace + ".svc"
	r.tls.GetClientCertificate = always(pairIn(t, secret))
	return r
}

// connectAsPeer returns the error that ends a connection to a node's peer port. It sends no request.
func (c *installation) connectAsPeer(t *testing.T, node *pod, secret files) error {
	raw, err := c.hub.dial(t.Context(), "tcp", node.address+":7543")
	require.NoError(t, err)
	defer raw.Close()
	require.NoError(t, raw.SetDeadline(time.Now().Add(patience)))
	_, err = tls.Client(raw, &tls.Config{InsecureSkipVerify: true, GetClientCertificate: always(pairIn(t, secret))}).Read(make([]byte, 1))
	return err
}

// always presents a certificate even if the server does not list its CA.
func always(pair tls.Certificate) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
}

// renew waits until cert-manager has renewed these Certificates.
func (c *installation) renew(t *testing.T, names ...string) {
	former := c.secrets(t)
	c.requestRenewal(t, names...)
	type certificate struct {
		Status struct{ Conditions []metav1.Condition }
	}
	c.await(t, "renewals", func() bool {
		return !slices.ContainsFunc(ofKind[certificate](t, c.list(t, certificateResource), "Certificate"), func(one certificate) bool {
			return meta.IsStatusConditionTrue(one.Status.Conditions, "Issuing")
		})
	})
	for _, name := range names {
		require.False(t, bytes.Equal(former[name]["tls.crt"], c.api.secret(t, name)["tls.crt"]), "%s was not renewed", name)
	}
}

// requestRenewal sets the condition that cmctl renew sets.
func (c *installation) requestRenewal(t *testing.T, names ...string) {
	patch := fmt.Appendf(nil, `[{"op": "add", "path": "/status/conditions/-",
		"value": {"type": "Issuing", "status": "True", "reason": "ManuallyTriggered", "lastTransitionTime": %q}}]`, time.Now().Format(time.RFC3339))
	for _, name := range names {
		_, err := c.client.Resource(certificateResource).Namespace(namespace).Patch(t.Context(), name, types.JSONPatchType, patch, metav1.PatchOptions{}, "status")
		require.NoError(t, err)
	}
}
