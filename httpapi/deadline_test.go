package httpapi

import (
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

// beforeSuspend returns a time after which the wall clock has advanced so many seconds more than the monotonic clock.
func beforeSuspend(t *testing.T, seconds int64) time.Time {
	now := time.Now()
	before := now
	// Layout in package time: bit 63 of the first word marks a monotonic reading; 33 bits with the seconds of the wall clock follow.
	*(*uint64)(unsafe.Pointer(&before)) -= uint64(seconds) << 30
	require.Zero(t, now.Sub(before))
	require.EqualValues(t, seconds, now.Unix()-before.Unix())
	return before
}

func TestAWriteIsNotAnsweredWithSuccessAfterASuspend(t *testing.T) {
	s := &server{config: Config{Deadline: DefaultDeadline}}
	late := func(verb string, arrived time.Time) bool {
		return s.pastDeadline(&request{requestInfo: requestInfo{verb: verb, isWrite: mutates(verb), key: fsm.Key{Resource: "leases"}}, arrived: arrived})
	}
	assert.False(t, late("update", time.Now()))
	assert.True(t, late("update", time.Now().Add(-DefaultDeadline)))
	assert.True(t, late("update", beforeSuspend(t, 3600)))
	assert.False(t, late("update", beforeSuspend(t, 1)))
	assert.True(t, late("deletecollection", beforeSuspend(t, 3600)))
	assert.False(t, late("deletecollection", beforeSuspend(t, 10)))
	assert.False(t, late("get", beforeSuspend(t, 3600)), "a read was true when it was made")
	assert.False(t, late("update", beforeSuspend(t, -3600)), "a clock that was set back")
}
