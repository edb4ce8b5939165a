package lock

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/devtest"
)

// examples are the scenes that run the blocks of docs/develop/distributed-locks.md.
var examples = map[string]func(*scene){
	"ThePagesService": (*scene).service,
	"ThePagesCronJob": (*scene).cronJob,
	"ThePagesJournal": (*scene).journal,
}

// example returns the first block below a heading, with the scene's directories in place of the system's.
func (s *scene) example(heading string) string {
	page, err := os.ReadFile("../../../../docs/develop/distributed-locks.md")
	require.NoError(s.t, err)
	block := regexp.MustCompile("(?ms)^#+ " + heading + "$.*?^```\\w*\n(.*?)^```$").FindSubmatch(page)
	require.NotNil(s.t, block, heading)
	paths := regexp.MustCompile(`/usr/local/bin/|/etc/\w+/`).ReplaceAllString(string(block[1]), s.dir+"/")
	return strings.NewReplacer("/usr/bin/leasehold", filepath.Join(devtest.Dir(), "leasehold"), " lock ", " lock "+s.lease+"-").Replace(paths)
}

// service stops the unit as systemd does with KillMode=mixed: SIGTERM goes to the main process alone.
func (s *scene) service() {
	unit := s.example("A systemd service")
	s.write("scheduler", "#!/bin/sh\nexec work $NAME\n")
	s.write("scheduler.service", unit)
	if _, err := exec.LookPath("systemd-analyze"); err == nil {
		s.expect(`mkdir units; install -m 644 scheduler.service units; systemd-analyze verify units/* 2>&1 | grep scheduler.service`, 1, `^$`)
	}
	require.Contains(s.t, unit, "\nKillMode=mixed\n")
	_, rest, _ := strings.Cut(unit, "\nExecStart=")
	line, _, _ := strings.Cut(rest, "\n")
	a := s.start(s.shell("NAME=A exec " + line))
	s.awaitWork("A")
	s.start(s.shell("NAME=B exec " + line)).awaitOutput("waiting")
	s.signal(syscall.SIGTERM, a.pid())
	s.handOver("A", "B")
}

// cronJob reads the line as crontab(5) says: five times and a user, then a command in which only \% is a percent sign.
func (s *scene) cronJob() {
	line := strings.SplitN(s.example("A cron job on many hosts"), " ", 7)[6]
	require.Equal(s.t, strings.Count(line, `\%`), strings.Count(line, "%"))
	s.write("backup", "#!/bin/sh\necho ran >> runs\n")
	s.write("date", "#!/bin/sh\nexec /bin/date -d 2030-01-02T03:00Z \"$@\"\n") // the test may run at midnight
	host := func() *process {
		return s.start(s.shell(`PATH=$PWD:$PATH KUBECONFIG= sh -c "$1"`, strings.ReplaceAll(line, `\%`, "%")))
	}
	hosts := []*process{host(), host()}
	hosts[0].status()
	for _, p := range append(hosts, host()) {
		assert.Zero(s.t, p.status())
		assert.Empty(s.t, p.Output(), "cron would send mail")
	}
	assert.Equal(s.t, "ran\n", s.read("runs"))
}

func (s *scene) journal() {
	s.write("append", s.example("A resource that checks the token"))
	s.expect(`$L -- sh -c './append "$LEASE_TOKEN" first && echo $LEASE_TOKEN > former'`, 0, `^$`)
	s.expect(`$L -- sh -c './append "$LEASE_TOKEN" second && ./append "$LEASE_TOKEN" third'`, 0, `^$`)
	former, err := strconv.Atoi(strings.TrimSpace(s.read("former")))
	require.NoError(s.t, err)
	s.expect(`./append `+strconv.Itoa(former)+` late`, 1, `too old`)
	assert.Regexp(s.t, `^\d+ first\n\d+ second\n\d+ third\n$`, s.read("journal"))
}
