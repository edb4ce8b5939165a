package hostconfig

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// nthSudo runs a command in place of one call of sudo.
func nthSudo(n int, command string) string {
	return fmt.Sprintf(`test "$(grep -c '' "$HOST_ROOT.log")" != %d || { %s; }`, n, command)
}

func TestHostIsUpdatedOnlyIfItConfirms(t *testing.T) {
	skip.Slow(t)
	const session = `test "${0##*/}" = scp || `
	faults := map[string][2]string{ // the content of b.ssh and b.sudo
		"scp copies nothing":                  {`test "${0##*/}" = ssh || exit 0`},
		"ssh runs nothing":                    {session + "exit 0"},
		"the session has no input":            {session + "exec </dev/null"},
		"the answer is cut off":               {session + `{ cd b; head -c 7 | sh -c "$2"; exit 0; }`},
		"the check does nothing":              {"", nthSudo(1, "exit 0")},
		"the installation does nothing":       {"", nthSudo(2, "exit 0")},
		"the installation only says so":       {"", nthSudo(2, "echo 'n2: up to date'; exit 0")},
		"the session ends after the check":    {session + `{ cd b; sh -c "$2"; exit 0; }`, nthSudo(2, "kill -KILL $PPID; exit 0")},
		"the confirmation is missing":         {"", nthSudo(3, "exit 0")},
		"the confirmation has another digest": {"", nthSudo(3, `"$@" --root "$HOST_ROOT" | sed 's/"digest":"/&0/'; exit`)},
		"the confirmation has another date":   {"", nthSudo(3, `"$@" --root "$HOST_ROOT" | sed 's/"created":"2/"created":"1/'; exit`)},
	}
	s := newConnectedSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.deliver("config bundle")
	s.sh("cp -a b installed; rm pki/config/rights/team.yaml") // every file of the bundle is there already
	for name, fault := range faults {
		s.sh(`rm -rf b b.log; cp -a installed b; printf '%s\n' "$0" >b.ssh; printf '%s\n' "$1" >b.sudo`, fault[0], fault[1])
		s.run("config bundle")
		assert.Contains(t, s.delivery(1), "NOT UPDATED: n2: ", name)
	}
	s.sh(`rm -r b b.ssh b.sudo; cp -a installed b`)
	s.delivery(0)
	assert.NoFileExists(t, "b/etc/leasehold/rights/team.yaml")
}

func TestPartOfABundleNeedsAConfirmationToo(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("b.sudo", "case $* in *--dry-run*) ;; *) exit 0;; esac")
	s.run("pki renew")
	assert.Contains(t, s.delivery(1, "--only", "certificates"), "NOT UPDATED: n2.")
	s.run("pki revoke --user alice --force")
	s.edit("a", "serve.yaml", "log-level: debug")
	s.add("pki/config/rights/team.yaml", binding("app"))
	assert.Contains(t, s.delivery(1), "only the revocations are installed on n1, n3;")
}

func TestReportWithAProblemConfirmsNoPartOfABundle(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("b.sudo", nthSudo(3, `"$@" --root "$HOST_ROOT" | sed 's/^{/{"problems":["unreadable"],/'; exit`))
	s.run("pki renew")
	assert.Contains(t, s.delivery(1, "--only", "certificates"), "NOT UPDATED: n2.")
}

func TestAccessThatRemainsUntilARestartFailsTheDeliveryAfterAllHostsAreUpdated(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.add("a.sudo", nthSudo(2, `"$@" --root "$HOST_ROOT"; exit 5`))
	s.add("a.sudo", nthSudo(3, `"$@" --root "$HOST_ROOT" | sed 's/^{/{"pendingAccess":["anonymous-auth"],/'; exit`))
	assert.Contains(t, s.delivery(5), "access by the previous anonymous-auth remains on n1")
	assert.FileExists(t, "c/etc/leasehold/rights/team.yaml")

	s.add("pending-keys", "log-level token-auth-file authentication-config") // as from v0.7.0
	assert.Contains(t, s.delivery(5), "access by the previous authentication-config remains on n1, n2, n3")
}

func TestCommandsOnAHostCannotTakeTheSessionsInput(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.run("pki revoke --user alice")
	s.add("b.sudo", "cat >/dev/null")
	s.delivery(0)
	assert.True(t, s.revokes("b", "alice"))
}

func TestStandardErrorNamesTheHostsThatFailedAndWhy(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("pki renew")
	s.add("b.ssh", poweredOff)
	s.run("pki node --id n3 --name extra --out c/etc/leasehold --force")
	assert.Regexp(t, `(?s)NOT UPDATED: n2: .*Connection timed out.*NOT UPDATED: n3: .*is not a renewal`,
		s.sh("! leasehold config deliver --only certificates 2>&1 >/dev/null"))
}

// Each host waits until the last one has the revocation, so the delivery succeeds only if that one does not wait for them.
func TestHostsThatHangDoNotDelayARevocationAndMayStillFinish(t *testing.T) {
	skip.Slow(t)
	const wait = `until grep -q alice "$HOST_ROOT/../c/etc/leasehold/revoked.txt"; do sleep 0.05; done`
	for name, files := range map[string]map[string]string{
		"copy":         {"a.ssh": wait, "b.ssh": wait},
		"login":        {"b.ssh": `test "${0##*/}" = scp || ` + wait},
		"check":        {"a.sudo": wait},
		"installation": {"a.sudo": nthSudo(2, wait)},
	} {
		s := newConnectedSite(t)
		s.run("kubeconfig --user alice")
		s.run("pki revoke --user alice")
		for file, text := range files {
			s.add(file, text)
		}
		s.delivery(0, "--timeout", "2s")
		assert.True(t, s.revokes("a", "alice"), name)
	}
}
