package lock

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// job is a row of the comparison with flock.
type job struct {
	needs  string   // programs
	script string   // the file job, for sh
	line   string   // for bash, with $L for flock or lock; by default "$L job"
	flags  string   // of lock, after "-q --grace-period 1h"
	keys   []string // the line is typed on a terminal; then in turn a text to wait for, and keys to press
	want   result

	difference string // the first cell of a row in docs/reference/lock.md, or a key of inProse
	lock       result // in place of want, if there is a difference
	warning    string // a pattern for what lock prints itself; by default nothing
}

type result struct {
	output    string // with single spaces; on a terminal, what is written to descriptor 7
	status    int
	survivors string
}

func TestJobsRunAsUnderFlock(t *testing.T) {
	skip.Slow(t)
	scenes := maps.Clone(unkillables)
	for name, j := range jobs {
		scenes[name+"/flock"] = func(s *scene) { s.runJob(j, "flock lockfile", j.want, "") }
		scenes[name+"/lock"] = func(s *scene) {
			want := j.want
			if j.difference != "" {
				want = j.lock
			}
			s.runJob(j, "leasehold lock "+s.lease+" -q --grace-period 1h "+j.flags+" --", want, j.warning)
		}
	}
	s, slots := startServer(t), make(chan struct{}, 16) // whatever -parallel says: they mostly wait
	var all sync.WaitGroup
	for _, name := range slices.Sorted(maps.Keys(scenes)) {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) { scenes[name](s.scene(t)) })
		})
	}
	all.Wait()
}

// inProse has the differences that have no row in the reference's table, and the words that describe them instead.
var inProse = map[string]string{
	"The command is `setsid` without `-w`":       "`setsid` without `-w`",
	"A detached helper keeps its descriptors":    "`--keep-detached` releases the Lease",
	"The caller exits on Ctrl-C without waiting": "If the command has the terminal, the caller gets the signal afterwards",
}

func TestTheReferenceListsEachDifferenceFromFlock(t *testing.T) {
	skip.Slow(t)
	events := manual.Read(t, "../../../../docs/reference/lock.md").Section("Events and exit codes").Text
	tested := map[string]bool{"Event": true, "Renewals fail": true, "The Lease was deleted, or has another holder": true} // flock has no such events
	for name, j := range jobs {
		if j.difference != "" {
			tested[j.difference] = true
			assert.Contains(t, events, cmp.Or(inProse[j.difference], "\n| "+j.difference+" |"), name)
		}
		assert.Equal(t, j.difference != "", j.warning != "" || j.difference != "" && j.lock != j.want, name)
	}
	for _, row := range regexp.MustCompile(`(?m)^\| (.+?) \|`).FindAllStringSubmatch(events, -1) {
		assert.True(t, tested[row[1]], "no job tests the row %q", row[1])
	}
}

func (s *scene) runJob(j job, locker string, want result, warning string) {
	s.write("job", "#!/bin/sh\n"+j.script)
	for name, text := range jobFiles {
		s.write(name, text)
	}
	line, setup := cmp.Or(j.line, "$L job"), "export L='"+locker+"'; exec 7>>output; "
	var p *process
	if j.keys == nil {
		p = s.start(s.sandbox(j.needs, "-c", setup+"exec >&7 2>&7; "+line+"; exit"))
	} else {
		var press func(keys, output string)
		p, press = s.onTerminal(s.sandbox(j.needs, "-c", setup+"PS1='outer> ' exec ./caller --norc -i"))
		p.awaitOutput("outer> ")
		for step := range slices.Chunk(slices.Concat([]string{"PROMPT_COMMAND='echo $? >status'; " + line + "\n"}, j.keys, []string{""}), 2) {
			press(step[0], step[1])
		}
	}
	own := regexp.MustCompile(`leasehold: .*\n`)
	assert.EventuallyWithT(s.t, func(t *assert.CollectT) { // flock may exit before its job
		status, err := strconv.Atoi(strings.TrimSpace(s.read("status")))
		assert.NoError(t, err, "it has not exited")
		survivors := p.survivors()
		assert.Equal(t, want, result{strings.Join(strings.Fields(own.ReplaceAllString(s.read("output"), "")), " "), status, survivors})
		assert.Regexp(t, cmp.Or(warning, "^$"), strings.Join(own.FindAllString(s.read("output")+p.Output(), -1), ""))
	}, patience, 2*tick)
}
