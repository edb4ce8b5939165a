package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// prepareSystemd leaves systemd nothing to start but what a test enables. Mail goes to /var/mail/all.
const prepareSystemd = `
	rm -rf /usr/lib/systemd/system/*.wants /usr/lib/systemd/system-generators /usr/lib/systemd/system/*.service.d
	cp -r /in/etc /; mkdir -p /sys /etc/cron.d /etc/default /etc/systemd/system /var/spool/cron/crontabs /var/mail /home /usr/local/bin
	ln -s /run /var/run; tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
	printf '[Manager]\nDefaultStandardOutput=inherit\n' >/etc/systemd/system.conf
	mkdir /etc/systemd/system/service.d; printf '[Service]\nStandardOutput=append:/var/log/units\n' >/etc/systemd/system/service.d/log.conf
	rm -f /usr/sbin/sendmail; printf '#!/bin/sh\ncat >>/var/mail/all\n' >/usr/sbin/sendmail; chmod +x /usr/sbin/sendmail
	install -m 666 /dev/null /var/mail/all; install -m 666 /dev/null /var/log/events
	mkdir /cgroup; mount -t cgroup2 cgroup2 /cgroup
`

// bootSystemd runs it as PID 1 of further namespaces, in the control group $1. It cannot write the machine's settings.
const bootSystemd = `
	echo $$ >"$1/cgroup.procs"
	exec unshare --pid --mount --cgroup --uts --kill-child --mount-proc sh -ec '
		umount /cgroup
		mount --bind -o ro /proc/sys /proc/sys
		mount -t sysfs -o ro sysfs /sys; mount -t cgroup2 cgroup2 /sys/fs/cgroup; mount -t tmpfs -o mode=755 tmpfs /run
		container=test exec /lib/systemd/systemd --unit=multi-user.target'
`

// startSystemd returns a function that runs a script beside a real systemd.
func startSystemd(t *testing.T) (run func(script string, args ...string) string) {
	sh(t, prepareSystemd)
	group := sh(t, `mktemp -d "/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/leasehold-test-XXXXXX"`)
	boot := exec.Command("sh", "-ec", bootSystemd, "sh", group)
	boot.Stdout, boot.Stderr = t.Output(), t.Output()
	boot.WaitDelay = time.Second
	require.NoError(t, boot.Start())
	t.Cleanup(func() {
		_ = boot.Process.Kill() // fails if it has exited
		_ = boot.Wait()         // its error is the signal
		assert.Eventually(t, func() bool { return exec.Command("find", group, "-type", "d", "-delete").Run() == nil }, patience, 100*time.Millisecond)
		t.Log(sh(t, "tail -n 60 /var/log/units /var/log/events /var/mail/all"))
	})
	enter := fmt.Sprintf(`nsenter -t $(cat /proc/%d/task/*/children) --pid --mount --cgroup --root --wd=/root`, boot.Process.Pid)
	sh(t, "timeout 60 sh -c 'until "+enter+" systemctl is-active multi-user.target; do sleep 0.1; done'")
	return func(script string, args ...string) string {
		return sh(t, `script=$1; shift; `+enter+` sh -ec "$script" sh "$@"`, append([]string{script}, args...)...)
	}
}

func lockInputs(t *testing.T) string {
	need(t, "cron", "dpkg", "systemctl", "python3")
	dir := t.TempDir()
	sh(t, `chmod 755 "$2"; mkdir "$2/etc"; cp -r /etc/pam.d /etc/security /etc/login.defs "$2/etc"; cp "$3"/leasehold_1.2.3_*.deb "$1/docs/develop/distributed-locks.md" "$2"`,
		repository, dir, twoVersions(t))
	return dir
}

// shorten signs the certificate in a kubeconfig again, as if it had been issued a year before it expires.
func shorten(t *testing.T, file string, expires time.Time) {
	ca, err := tls.LoadX509KeyPair("pki/ca.crt", "pki/ca.key")
	require.NoError(t, err)
	encoded := sh(t, `sed -n 's/.*client-certificate-data: //p' "$1"`, file)
	block, _ := pem.Decode([]byte(sh(t, `echo "$1" | base64 -d`, encoded)))
	cert, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	cert.NotBefore, cert.NotAfter = expires.AddDate(-1, 0, 0), expires
	block.Bytes, err = x509.CreateCertificate(rand.Reader, cert, ca.Leaf, cert.PublicKey, ca.PrivateKey)
	require.NoError(t, err)
	sh(t, `sed -i "s|$2|$3|" "$1"`, file, encoded, base64.StdEncoding.EncodeToString(pem.EncodeToMemory(block)))
}

// awaitText waits until a file has n lines that contain text.
func awaitText(t *testing.T, file, text string, n int) {
	t.Helper()
	require.Eventually(t, func() bool {
		data, _ := os.ReadFile(file) // empty until it exists
		return strings.Count(string(data), text) >= n
	}, patience, 50*time.Millisecond, "%d times %q in %s", n, text, file)
}

// scheduler is a server with a worker that would exit on SIGHUP.
const scheduler = `#!/usr/bin/python3
import signal, subprocess
def say(text): print(text, file=open("/var/log/events", "a"), flush=True)
worker = subprocess.Popen(["sleep", "600"])
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGHUP, signal.SIGTERM])
say("started")
while signal.sigwait([signal.SIGHUP, signal.SIGTERM]) == signal.SIGHUP: say("reloaded")
say("stopped with its worker" if worker.poll() is None else "stopped alone")
worker.kill(); worker.wait()
`

// The second host is a copy of the unit, or of the cron file, under another name.
func TestLockExamplesRunUnderRealSystemdAndCron(t *testing.T) {
	inOwnRoot(t, lockInputs, func() {
		sh(t, `dpkg --force-depends -i /in/*.deb; leasehold init 127.0.0.1; tar -C /etc -xf *.tar`)
		run := startSystemd(t)
		run(`systemctl enable --now leasehold; leasehold status --kubeconfig admin.kubeconfig --wait 1m`)
		checkService(t, run)
		checkCronJob(t, run)
		checkTimer(t, run)
	})
}

func checkService(t *testing.T, run func(string, ...string) string) {
	blocks := manual.Read(t, "/in/distributed-locks.md").Part("A systemd service").Blocks()
	require.Len(t, blocks, 3)
	run(`printf %s "$1" | tee /etc/systemd/system/scheduler.service >/etc/systemd/system/standby.service
		printf %s "$2" >/usr/local/bin/scheduler; chmod +x /usr/local/bin/scheduler`, blocks[0].Text, scheduler)
	run(blocks[1].Text)
	expires := time.Now().Add(20 * time.Second)
	shorten(t, "scheduler-host1.kubeconfig", expires)
	run(blocks[2].Text)
	awaitText(t, "/var/log/events", "started", 1)
	run("systemctl start standby")
	awaitText(t, "/var/log/units", "waiting, the holder is", 1)
	awaitText(t, "/var/log/units", `lease default/scheduler: warning: the client certificate of user "scheduler-host1" expires`, 2)
	const processes = "systemctl show -p MainPID -p NRestarts scheduler standby"
	before := run(processes)

	run(manual.Read(t, "/in/distributed-locks.md").Part("Renew credentials").Blocks()[0].Text + strings.Split(blocks[2].Text, "\n")[1])
	awaitText(t, "/var/log/units", "reloaded the kubeconfig", 2)
	run("systemctl reload scheduler standby")
	awaitText(t, "/var/log/events", "reloaded", 1)
	time.Sleep(time.Until(expires.Add(13 * time.Second))) // with the old certificate, the last deadline would have passed
	assert.Equal(t, before, run(processes))

	run("systemctl stop scheduler")
	awaitText(t, "/var/log/events", "started", 2)
	assert.Equal(t, "started\nreloaded\nstopped with its worker\nstarted", sh(t, "cat /var/log/events"))
	assert.Equal(t, "Result=success", run("systemctl show -p Result scheduler"))
}

func checkCronJob(t *testing.T, run func(string, ...string) string) {
	blocks := manual.Read(t, "/in/distributed-locks.md").Part("A cron job on many hosts").Blocks()
	require.Len(t, blocks, 3)
	run(`printf %s "$1" | tee /etc/cron.d/backup >/etc/cron.d/other
		printf '#!/bin/bash\necho backup | tee >(sleep 2; cat >>/var/log/events) >/dev/null\n' >/usr/local/bin/backup; chmod +x /usr/local/bin/backup`, blocks[0].Text)
	// night runs cron in a time zone in which it is a moment before 03:00, until both jobs have run.
	night := func() {
		ahead := int((3*time.Hour - 4*time.Second - time.Duration(time.Now().Unix()%86400)*time.Second + 24*time.Hour) % (24 * time.Hour) / time.Second)
		run(`: >/var/mail/all; : >/var/log/nights; chmod 666 /var/log/nights; echo '0 3 * * * backup echo night >>/var/log/nights' >/etc/cron.d/zz
			echo "TZ=TST-$1" >/etc/default/cron; systemctl start cron`, fmt.Sprintf("%d:%02d:%02d", ahead/3600, ahead/60%60, ahead%60))
		awaitText(t, "/var/log/nights", "night", 1)
		run(`timeout 60 sh -c 'while pgrep -P $(systemctl show --value -p MainPID cron); do sleep 0.1; done'; systemctl stop cron`)
	}
	run(blocks[1].Text)
	shorten(t, "backup-host1.kubeconfig", time.Now().AddDate(0, 0, 2))
	run(blocks[2].Text)
	night()
	assert.Equal(t, 2, strings.Count(sh(t, "cat /var/mail/all"), `certificate of user "backup-host1" expires`))
	assert.Equal(t, "1", sh(t, "grep -c backup /var/log/events"))
	assert.Regexp(t, `^healthy: the last run, .* succeeded\n`, run("leasehold leases backup --kubeconfig backup-host1.kubeconfig"))

	run("leasehold kubeconfig --user backup-host1 --force\n" + blocks[2].Text)
	night()
	assert.Empty(t, sh(t, "cat /var/mail/all"))
}

// checkTimer uses the client and the user of checkCronJob. Its dates are in the future, so that they sort after that job's key.
func checkTimer(t *testing.T, run func(string, ...string) string) {
	blocks := manual.Read(t, "/in/distributed-locks.md").Part("A systemd timer").Blocks()
	require.Len(t, blocks, 3)
	run(`cd /etc/systemd/system; printf %s "$1" >backup.service; printf %s "$2" >backup.timer
		mkdir backup.timer.d; printf '[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n' >backup.timer.d/now.conf`, blocks[0].Text, blocks[1].Text)
	run(`cd /usr/local/bin; printf '#!/bin/sh\nexec /bin/date -f /etc/today "$@"\n' >date; chmod +x date
		printf '#!/bin/sh\ndate +%%F >>/var/log/events\n' >backup; : >/var/log/events; echo 2099-01-01 >/etc/today`)

	run(blocks[2].Text)
	awaitText(t, "/var/log/events", "2099-01-01", 1)
	assert.Contains(t, run("systemctl show -p TimersCalendar backup.timer"), "*-*-* 03:00:00")
	run("systemctl stop backup.timer; systemctl start backup") // waits for the timer's run, if that has not finished

	run("systemctl start backup") // as another host would on the same day
	run("echo 2099-01-02 >/etc/today; systemctl start backup")
	assert.Equal(t, "2099-01-01\n2099-01-02", sh(t, "cat /var/log/events"))
}
