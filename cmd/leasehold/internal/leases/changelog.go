package leases

import (
	"bufio"
	"fmt"
	"io"
	"reflect"
	"slices"
	"time"
)

// changeLog is the view for a pipe and for JSON: first all Leases, then a line for each change.
type changeLog struct {
	out     *bufio.Writer // Flush returns the errors of writes
	notices io.Writer     // for the state of the connection
	json    bool

	shown map[string]row // the Leases that match the filter
	live  bool
}

func newChangeLog(b *board, out, messages io.Writer, json bool) *changeLog {
	log := &changeLog{out: bufio.NewWriter(out), notices: messages, json: json, shown: map[string]row{}, live: true}
	for _, r := range b.rows() {
		log.shown[r.key] = r
		if json {
			log.out.WriteString(jsonLine(r, false))
		}
	}
	if !json {
		log.notices = log.out
		log.out.WriteString(table(b, terminal{}) + "\n")
	}
	return log
}

func (log *changeLog) changed(b *board, keys []string) error {
	if live := b.trouble == nil; live != log.live {
		log.live = live
		notice := "watch reconnected"
		if !live {
			notice = notLive(b)
		}
		fmt.Fprintf(log.notices, "%s   %s\n", b.updated.Format(time.RFC3339), notice)
	}
	for _, key := range keys {
		log.compare(b, key)
	}
	return log.out.Flush()
}

// refresh prints the Leases whose state has changed with time alone.
func (log *changeLog) refresh(b *board) error {
	var keys []string
	for key, l := range b.leases {
		next := l.judge(b.asOf)
		if current, shown := log.shown[key]; shown && current.rank != next.rank || !shown && b.filter.matches(next) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return log.changed(b, keys)
}

// compare prints a Lease if it has appeared, changed or gone.
func (log *changeLog) compare(b *board, key string) {
	current, shown := log.shown[key]
	next, matches := current, false
	if l := b.leases[key]; l != nil {
		next = l.judge(b.asOf)
		matches = b.filter.matches(next)
	}
	switch {
	case matches:
		log.shown[key] = next
		if !shown || log.differ(current, next) {
			log.print(b, next, false)
		}
	case shown:
		delete(log.shown, key)
		log.print(b, next, true)
	}
}

func (log *changeLog) differ(current, next row) bool {
	if log.json {
		return !reflect.DeepEqual(current.record(), next.record())
	}
	return current.holder != next.holder || current.state != next.state || current.rank.state() != next.rank.state() ||
		(current.rank == blocked) != (next.rank == blocked)
}

func (log *changeLog) print(b *board, r row, gone bool) {
	if log.json {
		log.out.WriteString(jsonLine(r, gone))
		return
	}
	c := cellsOf(b, r)
	if b.leases[r.key] == nil {
		c.renewal = "deleted"
	}
	fmt.Fprintf(log.out, "%s   %s   %s   %s   %s\n", b.updated.Format(time.RFC3339), c.name, c.holder, c.held, c.renewal)
}
