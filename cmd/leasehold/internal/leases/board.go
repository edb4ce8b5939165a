package leases

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// update is what the client learned at one time, by the server's clock.
type update struct {
	kind   kind
	at     time.Time
	leases []*lease
	err    error // the reason of a cut
}

type kind int

const (
	listed kind = iota // leases replaces all
	opened             // a watch began
	written
	deleted
	alive // the server answers, and nothing has changed
	cut
)

const (
	// catchUp is the time that a watch gets to deliver missed changes before the board's time moves on.
	catchUp = time.Second
	// stall is a gap between updates that probes rule out, unless this process was suspended or its output was blocked.
	stall = probeAfter + probeTimeout
)

// filter selects Leases. The server applies namespace, name and selector.
type filter struct {
	namespace, name, selector, holder string
	expired, allNamespaces            bool
}

func (f filter) matches(r row) bool {
	return strings.Contains(r.holder, f.holder) && (!f.expired || r.rank.isExpired())
}

// board holds the Leases as last known.
type board struct {
	filter  filter
	leases  map[string]*lease
	asOf    time.Time // when leases was last known to be current
	trouble error     // why the board is not live

	updated, caughtUp time.Time
}

// apply takes an update in, and returns the keys of the Leases that may have changed.
func (b *board) apply(u update) (keys []string) {
	if u.kind == opened || u.at.Sub(b.updated).Abs() > stall {
		b.caughtUp = u.at.Add(catchUp)
	}
	b.updated = u.at
	fresh := !u.at.Before(b.caughtUp)
	switch u.kind {
	case cut:
		b.trouble = u.err
		return nil
	case listed:
		b.asOf = u.at
		return b.replace(u.leases)
	}
	if fresh {
		b.asOf, b.trouble = u.at, nil
	}
	for _, l := range u.leases {
		keys = append(keys, l.key)
		if u.kind == deleted {
			delete(b.leases, l.key)
			continue
		}
		l.succeed(b.leases[l.key], u.at, fresh)
		b.leases[l.key] = l
	}
	return keys
}

// replace sets all Leases, and returns the keys of those that are gone and then of all others.
func (b *board) replace(all []*lease) (keys []string) {
	previous := b.leases
	b.leases = make(map[string]*lease, len(all))
	for _, l := range all {
		l.succeed(previous[l.key], b.asOf, false)
		b.leases[l.key] = l
		delete(previous, l.key)
		keys = append(keys, l.key)
	}
	return append(slices.Sorted(maps.Keys(previous)), keys...)
}

// rows returns the Leases that match the filter, in the order of the table.
func (b *board) rows() []row {
	rows := make([]row, 0, len(b.leases))
	for _, l := range b.leases {
		if r := l.judge(b.asOf); b.filter.matches(r) {
			rows = append(rows, r)
		}
	}
	slices.SortFunc(rows, func(x, y row) int {
		switch {
		case x.outage() && !y.outage():
			return -1
		case y.outage() && !x.outage():
			return 1
		case x.rank != y.rank:
			return cmp.Compare(x.rank, y.rank)
		case x.rank.isExpired() && x.left != y.left:
			return cmp.Compare(y.left, x.left)
		}
		return strings.Compare(x.key, y.key)
	})
	return rows
}

// name returns the cell LEASE.
func (b *board) name(r row) string {
	if b.filter.namespace != "" {
		return printable.Line(r.name)
	}
	return printable.Line(r.key)
}
