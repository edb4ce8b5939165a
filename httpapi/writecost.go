package httpapi

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// maxDecodeCostBodySize is the size of the smallest body that can need the maximum memory to decode (about 150 MB, see package bound).
const maxDecodeCostBodySize = 512 << 10

// reserveForWrite waits until the limits allow processing size bytes of a request body or a stored object. For a small write, only a user with many concurrent
// requests has to wait.
func (q *request) reserveForWrite(size int64) error {
	switch {
	case size > share.Small || q.extra != nil && q.extra.largeWrite.Held():
		return q.reserveForLargeWrite(size)
	case !q.isHeavyUser() || q.smallWriteCPUSeat.Held():
		return nil
	case q.kind == nil:
		return q.acquireSeat()
	}
	return q.acquire(q.limits.smallWriteCPUSeats, &q.smallWriteCPUSeat, 1)
}

func (q *request) reserveForLargeWrite(size int64) error {
	tickets := q.extraTickets()
	// A write calls this function for its body, then for the stored object. Their sizes are usually similar, so reserve again only if the size has doubled.
	if size > 2*tickets.largeWriteBytes {
		q.releaseSeat()
		tickets.multiCommandWrite.Release()
		tickets.largeWrite.Release()
		if size > 2*tickets.bodyMemory.Weight() { // the response contains the object, so the memory reservation must grow too
			tickets.bodyMemory.Release()
			if err := q.acquire(q.limits.bodyMemory, &tickets.bodyMemory, size); err != nil {
				return err
			}
		}
		if err := q.acquire(q.limits.largeWrites, &tickets.largeWrite, size); err != nil {
			return err
		}
		tickets.largeWriteBytes = size
	}
	return q.acquireSeat()
}

// reserveForAttempt waits for capacity for one attempt to change the object current (nil if it does not exist). isRetry is true after a write conflict.
func (q *request) reserveForAttempt(current *fsm.Object, isRetry bool) error {
	size := 0
	if current != nil {
		size = len(current.Data)
	}
	if err := q.reserveForWrite(int64(size)); err != nil || !isRetry || q.verb != "patch" {
		return err
	}
	return q.reserveMultiCommandWrite()
}

// reserveMultiCommandWrite takes one of the few slots for requests that propose several Raft commands. Without that limit, many concurrent patches of
// one object would all be recomputed each time one of them succeeds.
func (q *request) reserveMultiCommandWrite() error {
	ticket := &q.extraTickets().multiCommandWrite
	if ticket.Held() {
		return nil
	}
	q.releaseSeat()
	return q.acquire(q.limits.multiCommandWrites, ticket, 1)
}

// bodyWeight returns how many bytes a body counts against the limits. Normally that is its length.
//
// A small body can expand greatly when decoded if it has YAML aliases or JSON patch "copy" operations, so such a body counts as maxDecodeCostBodySize. A
// JSON patch with a \u escape counts the same, because the escape could hide the word "copy".
func bodyWeight(body []byte, contentType string) int64 {
	has := func(text string) bool { return bytes.Contains(body, []byte(text)) }
	switch contentType = strings.ToLower(contentType); {
	case strings.Contains(contentType, "yaml") && has("*") && !json.Valid(body),
		strings.Contains(contentType, "json-patch") && (has("copy") || has(`\u`)):
		return max(int64(len(body)), maxDecodeCostBodySize)
	}
	return int64(len(body))
}
