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
			c.apply(t, values)
			c.apply(t, values, "revoked: ["+fingerprint(t, bob)+"]")
			responds(http.StatusUnauthorized, bob, ann) // bob first: the nodes then have the last list
			responds(http.StatusOK, admin, c.api.secretIn("a", name+"-user-ann"))
			responds(http.StatusOK, c.user(t, "bob"))
			if source != "job" {
				return
			}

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

func TestARemovedUserOrGroupLosesAccess(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"job", "cert-manager"} {
		t.Run(source, func(t *testing.T) {
			const users = "users: {ann: [system:masters], bob: [system:masters], eve: [system:masters]}"
			values := noDelay + "\nreplicas: 1\ncertificates: {source: " + source + "}"
			c := running(t, values, users)
			responds := func(status int, secret files) { c.nodes[0].answers(t, leases(t, secret, "/lock"), status, "") }
			ann, bob, eve := c.user(t, "ann"), c.user(t, "bob"), c.user(t, "eve")

			c.api.locked(func() { delete(c.api.secrets, namespace+"/"+name+"-user-ann") }) // someone has tidied up
			c.apply(t, values, "users: {bob: [guests], eve: [system:masters, guests]}")
			responds(http.StatusUnauthorized, ann)
			responds(http.StatusUnauthorized, bob)
			responds(http.StatusForbidden, c.user(t, "bob"))
			responds(http.StatusOK, eve)

			c.apply(t, values)
			responds(http.StatusUnauthorized, eve)
			earlier := only[batchv1.CronJob](t, c.objects, "CronJob").Spec.JobTemplate.Spec
			c.apply(t, values, users)
			c.run(t, earlier) // as the Job of a failed upgrade
			c.nodes[0].mount(t)
			assert.Equal(t, c.api.configMap.Annotations["leasehold/users"], c.api.secrets[namespace+"/"+name+"-revoked"].Annotations["leasehold/users"])
			responds(http.StatusOK, c.user(t, "eve"))
			responds(http.StatusUnauthorized, eve)
		})
	}
}
