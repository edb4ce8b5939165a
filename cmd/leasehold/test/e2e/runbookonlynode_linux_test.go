package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRunbookRestoresTheOnlyNodeOnANewHost(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.runPrinted("leasehold init host3:7443")
	o.run("leasehold lock scheduler --kubeconfig scheduler.kubeconfig -- true")
	o.run("leasehold snapshot save leases.backup --kubeconfig admin.kubeconfig")
	lease := o.awaitLease(3)

	// The host is not lost after all.
	o.undo(o.run("leasehold init --join host4 --replace n1"))
	o.run("leasehold config deliver")

	o.powerOff(3)
	o.edit = strings.NewReplacer("--replace n3", "--replace n1", "--wait-for n4", "--wait-for n3") // the undone change has used n2
	o.follow("disaster-recovery.md", "Restore on a new host")
	assert.Equal(t, lease, o.awaitLease(4))

	// That host is lost too, and its replacement is started before the restore.
	o.powerOff(4)
	o.run("leasehold init --join host5 --replace n3 >steps.sh; scp host5.tar host5:")
	o.run("ssh -t host5 'sudo leasehold config install host5.tar && sudo systemctl start leasehold'")
	out, err := o.try("leasehold status --kubeconfig admin.kubeconfig --wait 2s")
	require.Error(t, err, "an empty cluster serves:\n%s", out)
	o.run("ssh -t host5 sudo systemctl stop leasehold\n. ./steps.sh")
	assert.Equal(t, lease, o.awaitLease(5))

	o.run("leasehold config deliver")
	o.runPrinted("leasehold init --join host1 host2:7443")
	o.assertServes(lease, 1, 2, 5)
}
