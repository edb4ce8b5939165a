package proxy

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestABalancerIsStuckOnlyIfItsHealthChecksStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The checks fail without a connection. Go's resolver has a global channel, which must not be created in a bubble.
		unknown := func(context.Context, string) ([]net.IPAddr, error) { return nil, &net.DNSError{Err: "no such host"} }
		s := newBackends(Config{Backends: []string{"no host:1"}, lookup: unknown}.withDefaults())
		ctx, stop := context.WithCancel(t.Context())
		go s.watch(ctx, s.all()[0])
		time.Sleep(time.Minute)
		status, err := s.progress()
		assert.NoError(t, err)
		assert.Equal(t, "0 of 1 nodes ready", status)

		stop()
		time.Sleep(time.Minute)
		_, err = s.progress()
		assert.ErrorContains(t, err, "has run for 1m")
	})
}
