package check

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
)

const quoted = `("(?:\\.|[^"\\])*")`

var (
	changeLine  = regexp.MustCompile(`leases: holder changed: lease=` + quoted + ` reason=(\w+) previous_holder=` + quoted + ` holder=` + quoted + ` token=(\d+)(.* late=true)?`)
	droppedLine = regexp.MustCompile(`leases: dropped log lines .*: lines=(\d+) from_token=(\d+) to_token=(\d+)`)
)

// loggedChange is a line of a node's log about a change of holder.
type loggedChange struct {
	node, key, reason, previous, holder string
	token                               uint64
	late                                bool
}

// droppedChanges is a node's report that its rate limit dropped lines, with tokens from first to last.
type droppedChanges struct{ lines, first, last uint64 }

// judgeHolderLog judges that the nodes' logs together name each change of holder that clients saw, or count it as dropped, and name no other
// (E3). A node repeats a line only as late.
func judgeHolderLog(l *log) Result {
	r := l.reporter("holderlog", "E3")
	lines, drops, err := readHolderLogs(l.options.NodeLogs)
	if err != nil {
		r.note(Unknown, "E3", evidence{}, "failed to read the nodes' logs: %v", err)
		return r.done()
	}
	loggedBy := make(map[uint64][]string)
	for _, line := range lines {
		if slices.Contains(loggedBy[line.token], line.node) && !line.late {
			r.broke("E3", evidence{}, "duplicate log line: %s logged the same holder change of Lease %s (fencing token %d) twice, without marking the repeat with late=true", line.node, line.key, line.token)
		}
		loggedBy[line.token] = append(loggedBy[line.token], line.node)
		if l.options.own(line.key) && l.contradicts(line) {
			r.broke("E3", evidence{}.about(line.key), "false log line: %s logged that the holder of Lease %s changed from %q to %q (reason %s, fencing token %d), but clients saw no such change",
				line.node, line.key, line.previous, line.holder, line.reason, line.token)
		}
	}
	missing := 0
	for _, e := range l.entries {
		if !l.followsPrevious(e) || e.holder() == e.prev.holder() {
			continue
		}
		r.result.Checked++
		if loggedBy[e.Revision] != nil {
			continue
		}
		missing++
		if !takeDropped(drops, e.Revision) && !l.nearEndOfCluster(e.seen) {
			r.broke("E3", e.proof(), "no node logged that the holder of Lease %s changed from %q to %q in %s", e.Key, e.prev.holder(), e.holder(), e)
		}
	}
	r.result.Note = fmt.Sprintf("%d of %d changes of holder were logged", r.result.Checked-missing, r.result.Checked)
	return r.done()
}

// contradicts reports whether the history shows that a logged change did not happen.
func (l *log) contradicts(line loggedChange) bool {
	e := l.byRevision[line.token]
	if e == nil {
		return l.covering(line.token-1, line.token) != nil
	}
	reasons := []string{"expired", "replaced", "unknown"} // the history has no renewTime
	switch {
	case line.previous == "" && line.holder == "":
		return true
	case line.previous == "":
		reasons = []string{"acquired"}
	case e.deleted:
		reasons = []string{"deleted"}
	case line.holder == "":
		reasons = []string{"released"}
	case line.holder == line.previous:
		reasons = []string{"resumed"}
	}
	return line.key != e.Key || line.holder != e.holder() || !slices.Contains(reasons, line.reason) ||
		l.followsPrevious(e) && line.previous != e.prev.holder()
}

// nearEndOfCluster reports whether the harness killed all nodes for good before they had to report a change.
func (l *log) nearEndOfCluster(seen int64) bool {
	due := seen + int64(l.options.Recovery)
	return due > l.h.End || slices.ContainsFunc(l.h.Windows, func(w history.Window) bool {
		return w.Kind == "restore" && due > w.Start && seen < w.Stop
	})
}

// followsPrevious reports whether watches show that the object had no unknown version between e.prev and e.
func (l *log) followsPrevious(e *entry) bool {
	if e.prev != nil {
		return l.covering(e.prev.Revision, e.Revision) != nil
	}
	return len(l.covered) > 0 && l.covered[0].from < e.Revision && e.Revision <= l.covered[0].to
}

func (e *entry) holder() string {
	if !e.exists() {
		return ""
	}
	return e.Holder
}

// takeDropped counts a change against each report that can include it, and reports whether there was one.
func takeDropped(drops []droppedChanges, token uint64) (found bool) {
	for i := range drops {
		if d := &drops[i]; d.lines > 0 && d.first <= token && token <= d.last {
			d.lines--
			found = true
		}
	}
	return found
}

func readHolderLogs(nodes fs.FS) (changes []loggedChange, drops []droppedChanges, err error) {
	// The patterns are valid, and a value that does not parse contradicts the history.
	text := func(s string) string { s, _ = strconv.Unquote(s); return s }
	number := func(s string) uint64 { n, _ := strconv.ParseUint(s, 10, 64); return n }
	files, _ := fs.Glob(nodes, "*/stderr.log")
	for _, file := range files {
		data, err := fs.ReadFile(nodes, file)
		if err != nil {
			return nil, nil, err
		}
		for line := range strings.Lines(string(data)) {
			if m := changeLine.FindStringSubmatch(line); m != nil {
				changes = append(changes, loggedChange{path.Dir(file), text(m[1]), m[2], text(m[3]), text(m[4]), number(m[5]), m[6] != ""})
			} else if m := droppedLine.FindStringSubmatch(line); m != nil {
				drops = append(drops, droppedChanges{number(m[1]), number(m[2]), number(m[3])})
			}
		}
	}
	return changes, drops, nil
}
