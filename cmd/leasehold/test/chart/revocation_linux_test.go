package chart

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
)

func fingerprint(t *testing.T, secret files) string {
	return fmt.Sprintf("X509SHA256=%x", sha256.Sum256(pairIn(t, secret).Leaf.Raw))
}

func TestAnUpgradeRevokesCertificatesAndARollbackKeepsThemRevoked(t *testing.T) {
	t.Parallel()
	for source, replicas := range map[string]string{"job": "3", "cert-manager": "1"} {
		t.Run(source, func(t *testing.T) {
			values := noDelay + "\nusers: {ann: [system:masters], bob: [system:masters]}\nuserNamespaces: {ann: [a]}\ncertificates: {source: " + source + "}"
			values += "\nreplicas: " + replicas
			c := running(t, values)
			responds := func(status int, secrets ...files) {
				for _, node := range c.nodes {
					for _, secret := range secrets {
						node.answers(t, leases(t, secret, "/lock"), status, "")
					}
				}
			}
			admin, ann, bob, template := c.user(t, "admin"), c.user(t, "ann"), c.user(t, "bob"), c.set.Spec.Template
			responds(http.StatusOK, ann, bob)

			limit := pairIn(t, ann).Leaf.NotBefore.Add(time.Second)
			time.Sleep(time.Until(limit)) // times have whole seconds
			c.apply(t, values, fmt.Sprintf("revoked: [user ann %s]", time.Now().Format(time.RFC3339)))
			assert.Equal(t, template, c.set.Spec.Template)
			if source == "cert-manager" { // as cmctl renew
				c.api.put(name+"-user-ann", nil)
				c.issueCertificates(t)
				c.run(t, only[batchv1.CronJob](t, c.objects, "CronJob").Spec.JobTemplate.Spec)
			}
			c.apply(t, values)
			c.apply(t, values, "revoked: ["+fingerprint(t, bob)+"]")
			responds(http.StatusUnauthorized, bob, ann) // bob first: the nodes then have the last list
			responds(http.StatusOK, admin, c.api.secretIn("a", name+"-user-ann"))
			if source != "job" {
				return
			}
			responds(http.StatusOK, c.user(t, "bob"))

			for _, secret := range []string{"-1-peer", "-ca", "-user-leasehold-chart"} {
				hook := c.check(t, nil, values, "revoked: ["+fingerprint(t, c.api.secret(t, name+secret))+"]")
				require.Error(t, hook.wait(t))
				assert.Contains(t, hook.log.String(), "in the Secret "+name+secret+". Replace the certificate first")
			}

			c.api.mu.Lock()
			delete(c.api.secrets, namespace+"/"+name+"-revoked")
			c.api.mu.Unlock()
			c.apply(t, values, "revoked: [user ann]")
			responds(http.StatusOK, bob)
			responds(http.StatusUnauthorized, c.user(t, "ann"))
		})
	}
}
