package e2e

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRunbookRecoversFromALostPKIDirectoryWhileALeaseIsHeld(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.runPrinted("leasehold init host1:7443 host2:7443 host3:7443")
	const copyToClient = "cp scheduler.kubeconfig client/next; mv client/next client/kubeconfig"
	o.run("mkdir client; " + copyToClient + `
		{ leasehold lock scheduler --kubeconfig client/kubeconfig -- sh -c 'echo held; exec sleep 600' || true; echo ended; } >client/log 2>&1 &`)
	out, _ := o.await("cat client/log", regexp.MustCompile("held"))
	require.Contains(t, out, "held")
	lease, lost := o.lease(1), o.through(1, "admin.kubeconfig")
	o.run("rm -r pki ./*.kubeconfig")

	o.edit = strings.NewReplacer("host1 host2 host3", "host1:7443 host2:7443 host3:7443")
	for commands := range o.steps("certificates.md", "Recover from a lost pki directory") {
		if strings.Contains(commands, "--user scheduler") {
			o.run(copyToClient)
		}
	}
	finished := time.Now()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.True(c, o.awaitLease(1).Spec.RenewTime.After(finished))
	}, patience, 100*time.Millisecond, "the holder renews its Lease")
	assert.Equal(t, lease.Spec.AcquireTime, o.lease(1).Spec.AcquireTime)
	assert.NotContains(t, o.run("cat client/log"), "ended")
	lost.CAData = o.through(1, "admin.kubeconfig").CAData
	o.assertRejects(lost)
}
