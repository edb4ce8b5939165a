package e2e

import (
	"testing"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

func TestAStaticPodRejectsTheCertificateOfALostHost(t *testing.T) {
	t.Parallel()
	h := newPodHosts(t)
	h.write([]byte("# none\n"), "lists/revoked.txt")
	h.run(1, "--init", "--revocation-file", h.path("lists/revoked.txt"))
	h.issue("host4", devtest.Loopback(h.port+1))
	members := []string{"cluster", "members", "--kubeconfig", h.path("host4", "kubeconfig")}
	h.await(1, `host1 .* leader`, members...)

	h.write([]byte("node host4\n"), "lists/revoked.txt")
	h.await(1, `revoked|Unauthorized|401`, members...)
	h.awaitMembers(1, `host1 .* leader`)
}
