package jepsen

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestProgressNeverCountsPastItsLimit(t *testing.T) {
	p := newProgress(io.Discard, false, 30*time.Second)
	assert.Equal(t, "warming up", p.clock(time.Now()))
	p.begin()
	assert.Equal(t, "  30 of 30 s", p.clock(p.began.Add(30*time.Second)))
	assert.Equal(t, "  32 s, healing the remaining faults", p.clock(p.began.Add(32*time.Second)))
	p.enter("waiting for the clients to finish")
	assert.Equal(t, "  42 s, waiting for the clients to finish", p.clock(p.began.Add(42*time.Second)))
}
