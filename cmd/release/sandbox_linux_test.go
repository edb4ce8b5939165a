package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// writeEverything turns on each feature of a node that writes files.
const writeEverything = `
	cat >>/etc/leasehold/serve.yaml <<-END
	audit-log-path: /var/log/leasehold/audit.log
	audit-log-maxsize: 1
	audit-log-maxbackup: 1
	backup-interval: 1s
	backup-retain: 1
	snapshot-bytes: 1048576
	pid-file: /var/lib/leasehold/pid
	END
`

// nodeClient defines api, which runs curl as the administrator, and await, which repeats a condition until it holds.
const nodeClient = `
	for part in certificate key; do sed -n "s/.*client-$part-data: //p" admin.kubeconfig | base64 -d >$part.pem; done
	api() { path=$1; shift; curl -sS --cacert pki/ca.crt --cert certificate.pem --key key.pem "$@" "https://127.0.0.1:7443$path"; }
	await() { timeout 30 sh -c "until $1; do sleep 0.1; done" || { echo "timed out: $1"; ls -lR /var/lib/leasehold* /var/log/leasehold; exit 1; }; }
	leases=/apis/coordination.k8s.io/v1/namespaces/default/leases
`

// The unit's sandbox denies system calls and directories that no other test lacks.
func TestEveryFileIsWrittenInTheSandboxOfTheUnit(t *testing.T) {
	need(t, "curl")
	inOwnRoot(t, lockInputs, func() {
		sh(t, `dpkg --force-depends -i /in/*.deb; leasehold init 127.0.0.1; tar -C /etc -xf *.tar`+writeEverything)
		run := startSystemd(t)
		const awaitReady = "leasehold status --kubeconfig admin.kubeconfig --wait 1m"
		run("systemctl start leasehold; " + awaitReady)
		assert.Equal(t, run("systemctl show --value -p MainPID leasehold"), sh(t, "cat /var/lib/leasehold/pid"))

		t.Log("snapshots, backups and the list of monitored Leases that were deleted")
		sh(t, nodeClient+`
			printf '{"metadata":{"generateName":"a","labels":{"leasehold/monitor":"holder"},"annotations":{"a":"%0200000d"}}}' 0 >lease
			api "$leases?n=[1-12]" -f -H 'Content-Type: application/json' -d @lease >/dev/null
			await 'ls /var/lib/leasehold/snapshots/*/state.bin'
			await 'find /var/lib/leasehold-backups -name "*.backup" -size +2000k | grep -q .'
			api $leases -f -X DELETE >/dev/null
			await 'grep -qs default /var/lib/leasehold/.lost-labels'`)

		t.Log("the audit log, through a rotation, a second one that prunes, and a deletion")
		assert.Equal(t, "1200", sh(t, nodeClient+`
			padding=$(printf %01000d 0)
			api "$leases/probe-[1-1200]?$padding" >/dev/null
			await 'grep -q probe-1200 /var/log/leasehold/*'
			cat /var/log/leasehold/* | grep -c /probe-
			api "$leases/more-[1-1200]?$padding" >/dev/null
			await '! grep -q "probe-1?" /var/log/leasehold/*'
			await 'grep -q more-1200 /var/log/leasehold/audit.log'
			rm /var/log/leasehold/*
			api $leases/deleted >/dev/null
			await 'grep -qs leases/deleted /var/log/leasehold/audit.log'`))
		assert.Contains(t, sh(t, nodeClient+"api /metrics"), "\nleasehold_audit_dropped_total 0\n")

		t.Log("files that replace those of an earlier run")
		run("systemctl reload leasehold; systemctl restart leasehold; " + awaitReady + "; systemctl stop leasehold")
		assert.NotRegexp(t, `\[ERROR\]|not permitted|permission denied|read-only file system`, sh(t, "cat /var/log/units"))
	})
}
