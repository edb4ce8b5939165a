package proxy

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
)

func TestAFloodNeitherFillsTheLogNorHidesOtherClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text commandtest.Text
		l := newConnectionLog(hclog.New(&hclog.LoggerOptions{Output: &text}))
		connect := func(host byte, times int) (lines int) {
			from := &net.TCPAddr{IP: net.IPv4(192, 0, 2, host)}
			for range times {
				l.add(forwarded{from.IP.String(), "a:1", from, from})
			}
			synctest.Wait()
			return strings.Count(text.String(), "forwarding a connection")
		}
		connect(0, 2*maxLogged) // nothing writes the lines yet
		go l.run(t.Context())
		synctest.Wait()
		assert.Equal(t, maxLoggedPerSource+1, connect(1, 1))
		for host := range byte(5) {
			connect(host, maxLoggedPerSource)
		}
		time.Sleep(logPeriod + time.Second)
		assert.Contains(t, text.String(), "some connections were not logged because of the rate limit on connection logs: count=9001")
		assert.Equal(t, maxLogged+1, connect(0, 1))
	})
}
