package tick

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestTasksThatStartAtDifferentTimesWakeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now() // a whole second
		time.Sleep(100 * time.Millisecond)
		early := Next(time.Second)
		time.Sleep(700 * time.Millisecond)
		late, frequent := Next(time.Second), Next(250*time.Millisecond)
		for _, ticks := range []<-chan time.Time{early, late, frequent} {
			assert.Equal(t, time.Second, (<-ticks).Sub(start))
		}
		assert.Equal(t, 2*time.Second, (<-Next(time.Second)).Sub(start), "at a tick, the next is a whole period away")
	})
}

func TestWaitReturnsWhenItsContextIsDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		Wait(ctx, time.Hour)
		assert.Equal(t, time.Second, time.Since(start))
	})
}
