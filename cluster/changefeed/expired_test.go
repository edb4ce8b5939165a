package changefeed

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

func TestOnlyReadersThatHoldForgottenChangesAreAborted(t *testing.T) {
	node := newMachine(t)
	f := New(node)
	var aborted []string
	read := func(name string) *Reader {
		r := f.Read(Interest{Resource: "leases"}, node.State().Revision(), time.Now().Add(time.Hour), func() { aborted = append(aborted, name) })
		t.Cleanup(r.Close)
		return r
	}
	read("sends its state")
	slow, done := read("sends changes"), read("has sent all")
	revision := node.create(t, "a")
	_, err := slow.Next()
	require.NoError(t, err)
	names(t, done)
	assert.Zero(t, f.AbortExpired())

	node.apply(fsm.Command{Op: fsm.OpCompact, Revision: revision})
	f.AbortExpired()
	assert.ElementsMatch(t, []string{"sends its state", "sends changes"}, aborted)
}
