package audit

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
)

func TestAFailedWriteIsAFailureUntilOneSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &disk{}
		log := NewLog(file, hclog.NewNullLogger())
		defer run(log)()
		assert.NoError(t, log.Failure())
		log.Record(event("dropped"))
		time.Sleep(time.Hour)
		assert.ErrorIs(t, log.Failure(), syscall.ENOSPC)

		file.mu.Lock()
		file.room = 1 << 20
		file.mu.Unlock()
		log.Record(event("written"))
		synctest.Wait()
		assert.NoError(t, log.Failure())
	})
}

func TestAnOverflowIsAFailureForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := NewLog(&disk{room: 1 << 20}, hclog.NewNullLogger())
		log.limit = 1000
		for range 100 {
			log.Record(event("early"))
		}
		defer run(log)()
		time.Sleep(overflowLasts - time.Second)
		assert.ErrorIs(t, log.Failure(), errOverflow)
		time.Sleep(time.Second)
		assert.NoError(t, log.Failure())
	})
}
