package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (d *door) limits() *limits { return d.server.Config.Handler.(*server).limits }

func TestScrapesHaveABoundOfTheirOwn(t *testing.T) {
	l := openDoor(t).limits()
	scrape := func() *request { return &request{target: target{scrape: true}, admission: admission{limits: l}} }
	var last *request
	for range maxScrapes {
		last = scrape()
		require.NoError(t, last.enter())
	}
	refused := scrape()
	require.ErrorIs(t, refused.enter(), errTooManyRequests)
	refused.leave()
	last.leave()
	require.NoError(t, scrape().enter(), "a scrape that ends leaves its place")
}
