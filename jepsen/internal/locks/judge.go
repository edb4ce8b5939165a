package locks

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// The causes of a hand-over besides the faults of a contender.
const (
	clean = "clean"
	lost  = "lost" // the wrapper gave up its Lease, as it must if the nodes do not answer
)

// mostFindings bounds the findings that a result lists for each guarantee.
const mostFindings = 20

// Judgement is what the files of a run show.
type Judgement struct {
	Result    check.Result
	HandOvers map[string]int // by cause: "clean", "lost" or the name of a fault
	Total     int            // of hand-overs
	Overlaps  int

	found map[string]int // findings by guarantee
}

// Judge judges the files of all locks. With fewer than least hand-overs, or without one of each cause, the run shows nothing.
func Judge(dir fs.FS, least int) (Judgement, error) {
	j := Judgement{Result: check.Result{Checker: "lock", Judges: []string{"K1", "K2", "K3", "D5"}, Verdict: check.Pass},
		HandOvers: make(map[string]int), found: make(map[string]int)}
	began := time.Now()
	files, _ := fs.Glob(dir, "*"+fileSuffix) // the pattern is valid
	for _, file := range files {
		data, err := fs.ReadFile(dir, file)
		if err == nil {
			err = (&reader{Judgement: &j, file: file, turns: make(map[string]*turn)}).judge(string(data))
		}
		if err != nil {
			return j, err
		}
	}
	invalid := func(format string, values ...any) {
		j.add(check.Finding{Guarantee: "validity", Verdict: check.Invalid, Sentence: fmt.Sprintf(format, values...)})
	}
	if j.Total < least {
		invalid("too few lock handovers: the run had %d, but at least %d are required", j.Total, least)
	}
	if j.HandOvers[clean] == 0 {
		invalid("normal lock handover was not tested: the run had no fault-free handover")
	}
	for _, f := range faults {
		if j.HandOvers[f.name] == 0 {
			invalid("the fault %s was not tested: no lock passed to a new holder after it", f.name)
		}
	}
	var causes []string
	for _, cause := range slices.Sorted(maps.Keys(j.HandOvers)) {
		causes = append(causes, cause+" "+english.Number(j.HandOvers[cause]))
	}
	j.Result.Seconds = time.Since(began).Seconds()
	j.Result.Note = english.Count(j.Total, "hand-over") + ": " + strings.Join(causes, ", ")
	return j, nil
}

func (j *Judgement) add(f check.Finding) {
	r := &j.Result
	r.Verdict = check.Worse(r.Verdict, f.Verdict)
	if j.found[f.Guarantee]++; j.found[f.Guarantee] <= mostFindings {
		r.Findings = append(r.Findings, f)
	} else {
		r.More++
	}
}

// turn is what a file says about one contender.
type turn struct {
	name       string
	line       int // the first of its command; 0 if that never ran
	token      uint64
	fault      string // its own
	before     string // an early fault since the command before began
	done       bool
	status     int
	finished   bool // the end of the run has reached it
	afterEnd   bool // and its command began only then
	hung       bool
	overlapped bool
}

// reader judges one file.
type reader struct {
	*Judgement
	file  string
	line  int
	time  int64 // of the harness's last line
	turns map[string]*turn
	order []*turn // by the first line of the command
	early string  // an early fault since the last command began
}

func (r *reader) judge(text string) error {
	for line := range strings.Lines(text) {
		r.line++
		if !r.take(strings.Fields(line)) {
			return fmt.Errorf("%s line %d: failed to parse %q", r.file, r.line, line)
		}
	}
	r.Result.Checked += r.line
	for i := 1; i < len(r.order) && !r.order[i].afterEnd; i++ {
		r.HandOvers[cause(r.order[i-1], r.order[i])]++
		r.Total++
	}
	return nil
}

// take judges the next line, and reports whether it has a known form.
func (r *reader) take(words []string) bool {
	if len(words) < 2 {
		return false
	}
	if r.turns[words[0]] == nil {
		r.turns[words[0]] = &turn{name: words[0]}
	}
	t, what, rest := r.turns[words[0]], words[1], words[2:]
	switch what {
	case "work":
		r.work(t, strings.Join(rest, " "))
		return true
	case "done":
		t.done = true
		r.runs(t)
		return true
	}
	var detail string
	if n, _ := fmt.Sscan(strings.Join(rest, " "), &r.time, &detail); n == 0 {
		return false
	}
	switch {
	case what == "fault" && detail == finish.name:
		t.finished = true
	case what == "fault":
		if t.fault = detail; strings.HasSuffix(detail, early) && t.line == 0 {
			r.early = detail
		}
	case what == "exit":
		t.status, _ = strconv.Atoi(detail) // 0 is never right
		r.exit(t)
	case what == "hung":
		t.hung = true
		r.broke("D5", "`leasehold lock` hung: the process of client %s did not exit within %v", t, patience)
	case what == "stuck":
		r.broke("D5", "no command acquired the lock within %v after the last fault", patience)
	default:
		return what == "seen" || what == "healed"
	}
	return true
}

// work judges K2 at a command's first line.
func (r *reader) work(t *turn, token string) {
	if t.line == 0 {
		var err error
		t.line, t.afterEnd, t.before, r.early = r.line, t.finished, r.early, ""
		if t.token, err = strconv.ParseUint(token, 10, 64); err != nil {
			r.broke("K2", "invalid fencing token: the command of client %s got %q, which is not a number", t, token)
		} else if last := r.last(); last != nil && t.token <= last.token {
			r.broke("K2", "the fencing token did not increase: client %s got token %d, but the previous holder %s had %d", t, t.token, last, last.token)
		}
		r.order = append(r.order, t)
	}
	r.runs(t)
}

// runs judges K1 at each line of a command.
func (r *reader) runs(t *turn) {
	if last := r.last(); t.line > 0 && t != last && !t.overlapped {
		t.overlapped = true
		r.Overlaps++
		r.broke("K1", "two commands ran under one lock: the command of client %s was still running after the command of client %s had started (line %d)", t, last, last.line)
	}
}

// exit judges K3. Any contender may lose its Lease, because the nodes have faults too.
func (r *reader) exit(t *turn) {
	explained := t.status == statusLost || t.status == statusDone && t.done || t.status == finish.status && t.finished ||
		t.status != 0 && t.status == faultNamed(t.fault).status
	if !explained && !t.hung {
		r.broke("K3", "unexpected exit code from `leasehold lock`: the process of client %s exited with %d", t, t.status)
	}
}

func (r *reader) last() *turn {
	if len(r.order) == 0 {
		return nil
	}
	return r.order[len(r.order)-1]
}

func (r *reader) broke(guarantee, format string, values ...any) {
	r.add(check.Finding{Guarantee: guarantee, Verdict: check.Broken, Time: r.time, Keys: []string{"default/" + strings.TrimSuffix(r.file, fileSuffix)},
		Sentence: fmt.Sprintf(format, values...) + fmt.Sprintf("; see %s line %d", r.file, r.line)})
}

// cause returns why a lock went from one command to the next. A fault that the holder survived is not the cause.
func cause(from, to *turn) string {
	ended := from.done && from.status == statusDone
	switch {
	case !ended && from.fault != "":
		return from.fault
	case to.before != "":
		return to.before
	case ended:
		return clean
	}
	return lost
}

// String names the contender with its fault.
func (t *turn) String() string {
	if t.fault == "" {
		return t.name
	}
	return t.name + " (" + t.fault + ")"
}
