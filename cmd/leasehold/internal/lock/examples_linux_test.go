package lock

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// examples are the scenes that run the blocks of docs/develop/distributed-locks.md.
var examples = map[string]func(*scene){
	"ThePagesService": (*scene).service,
	"ThePagesCronJob": (*scene).cronJob,
	"ThePagesJournal": (*scene).journal,
}

// example returns the first block below a heading, with the scene's directories in place of the system's.
func (s *scene) example(heading string) string {
	block := manual.Read(s.t, "../../../../docs/develop/distributed-locks.md").Section(heading).Blocks()[0]
	paths := regexp.MustCompile(`/usr/local/bin/|/etc/\w+/`).ReplaceAllString(block.Text, s.dir+"/")
	return strings.NewReplacer("/usr/bin/leasehold", filepath.Join(devtest.Dir(), "leasehold"), " lock ", " lock "+s.lease+"-").Replace(paths)
}

// service stops the unit as systemd does with KillMode=mixed: SIGTERM goes to the main process alone.
func (s *scene) service() {
	unit := s.example("A systemd service")
	s.write("scheduler", "#!/bin/sh\nwork $NAME deaf; :\n")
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
	assert.Equal(s.t, 143, a.status())
	s.handOver("A", "B")
}

// cronJob reads the line as crontab(5) says: five times and a user, then a command in which only \% is a percent sign.
func (s *scene) cronJob() {
	line := strings.SplitN(s.example("A cron job on many hosts"), " ", 7)[6]
	require.Equal(s.t, strings.Count(line, `\%`), strings.Count(line, "%"))
	s.write("backup", "#!/bin/sh\necho ran >> runs; setsid work helper &\n")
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
	assert.True(s.t, s.runs(s.awaitWork("helper").pid))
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

// A job runs if its key sorts after the previous one. This tries every hour of a year as the time of the job.
func TestTheDocumentedKeysSkipNoRun(t *testing.T) {
	skip.Slow(t)
	text := example
	unescaped := strings.NewReplacer(`\%`, "%", "%%", "%", "$$", "$") // by cron and by systemd
	for _, page := range []string{"develop/distributed-locks.md", "reference/lock.md"} {
		text += unescaped.Replace(manual.Read(t, "../../../../docs", page).Text)
	}
	commands := map[string]bool{}
	for _, match := range regexp.MustCompile(`--once "\$\((.*?)\)"`).FindAllStringSubmatch(text, -1) {
		commands[match[1]] = true
	}
	require.NotEmpty(t, commands)
	for _, name := range []string{"Europe/London", "America/New_York", "Australia/Adelaide"} {
		zone, err := time.LoadLocation(name)
		if _, missing := os.Stat("/usr/share/zoneinfo/" + name); err != nil || missing != nil {
			t.Skip("tzdata is not installed")
		}
		var times []time.Time
		var input strings.Builder
		for at := time.Date(2027, 1, 1, 0, 0, 1, 0, zone); at.Year() == 2027; at = at.Add(time.Hour) {
			times = append(times, at)
			input.WriteString(at.Format(time.RFC3339) + "\n")
		}
		for command := range commands {
			date := exec.Command("sh", "-c", "TZ="+name+" "+command+" -f -")
			date.Stdin = strings.NewReader(input.String())
			out, err := date.Output()
			require.NoError(t, err)
			keys := strings.Fields(string(out))
			require.Len(t, keys, len(times))
			for i, at := range times {
				switch {
				case strings.Contains(command, "%V"): // one key for each week from Monday
					year, week := at.ISOWeek()
					require.Equal(t, fmt.Sprintf("%d-W%02d", year, week), keys[i], "%s at %v", command, at)
				case !strings.Contains(command, "%H"): // one key for each local day, and the same one in every zone
					require.Equal(t, at.Format(time.DateOnly), keys[i], "%s at %v", command, at)
				case i > 0:
					require.Greater(t, keys[i], keys[i-1], "%s at %v", command, at)
				}
			}
		}
	}
}
