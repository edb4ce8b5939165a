package share

import "cmp"

// account is what one user holds and wants of a Pool. It exists only while there is either.
type account struct {
	user          string
	held          int64 // sum of the weights in holds
	holds, wishes tickets
	impatient     int // wishes with a deadline

	// used is weight times seconds of the tickets that had to wait. It starts at the Pool's clock, so that a pause earns no credit.
	used  float64
	turn  uint64 // decides among equals: lower came earlier
	index int    // in the Pool's queue, while there are wishes
}

// queue is a heap of the accounts that wait. The first is served next.
type queue []*account

func (q queue) Len() int { return len(q) }

func (q queue) Less(i, j int) bool {
	a, b := q[i], q[j]
	return cmp.Or(cmp.Compare(a.held, b.held), cmp.Compare(a.used, b.used), cmp.Compare(a.turn, b.turn)) < 0
}

func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *queue) Push(x any) {
	a := x.(*account)
	a.index = len(*q)
	*q = append(*q, a)
}

func (q *queue) Pop() any {
	last := len(*q) - 1
	a := (*q)[last]
	(*q)[last], *q = nil, (*q)[:last]
	return a
}
