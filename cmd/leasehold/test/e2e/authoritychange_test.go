package e2e

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// commandInText matches a command within a sentence.
var commandInText = regexp.MustCompile("`(leasehold [^`]* --[^`]+|cp [^`]+)`")

// TestAuthoritiesAreChangedAsTheManualSays changes both authorities of a cluster that serves, with the commands in
// docs/operations/certificates.md. At the end the cluster trusts the new ones alone.
func TestAuthoritiesAreChangedAsTheManualSays(t *testing.T) {
	t.Parallel()
	r := follow(t)
	r.exports = "export KUBECONFIG=admin.kubeconfig\n"
	const heading = "## Change an authority"
	for _, command := range documented(t, manual+"certificates.md", heading) {
		r.run(command)
	}
	var steps []string
	for _, found := range commandInText.FindAllStringSubmatch(section(t, manual+"certificates.md", heading), -1) {
		steps = append(steps, found[1])
	}
	require.Len(t, steps, 3, "kubeconfigs, nodes, the end of the old authorities")
	onEachNode := func(command string) {
		for k := 1; k <= 3; k++ {
			r.run(strings.NewReplacer("n1", "n"+strconv.Itoa(k), "host1", "host"+strconv.Itoa(k)).Replace(command))
		}
	}
	serves := func(out string) bool { return strings.HasPrefix(out, "healthy: all 3 nodes are ready") }

	onEachNode("cp next/ca.crt next/peer-ca.crt leasehold-n1/")
	r.run("cp admin.kubeconfig former.kubeconfig")
	r.run(strings.NewReplacer("alice", "admin", "sre", "system:masters").Replace(steps[0]))
	r.await("leasehold status", serves)

	onEachNode(steps[1])
	onEachNode("cp next/n1/* leasehold-n1/")
	r.await("leasehold status --kubeconfig former.kubeconfig || true", func(out string) bool { return strings.HasPrefix(out, "NOT TRUSTED") })
	r.await("leasehold status", serves)

	r.run(steps[2])
	onEachNode("cp next/ca.crt next/peer-ca.crt leasehold-n1/")
	// The former client certificate is of an authority that no longer counts, also where the client trusts the nodes.
	r.run(`sed "s|certificate-authority-data:.*|certificate-authority-data: $(base64 next/ca.crt | tr -d '\n')|" former.kubeconfig > knowing.kubeconfig`)
	r.await("leasehold status --kubeconfig knowing.kubeconfig || true", func(out string) bool { return strings.HasPrefix(out, "REJECTED") })
	r.await("leasehold status", serves)
	r.await("leasehold cluster transfer-leader", func(string) bool { return true })
}
