package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (d *door) limits() *limits { return d.server.Config.Handler.(*server).limits }

func TestScrapesHaveABoundOfTheirOwn(t *testing.T) {
	l := openDoor(t).limits()
	scrape := func() *request {
		return &request{requestInfo: requestInfo{isScrape: true}, admission: admission{limits: l}}
	}
	var last *request
	for range maxScrapes {
		last = scrape()
		require.NoError(t, last.acquireRequestSlot())
	}
	refused := scrape()
	require.ErrorIs(t, refused.acquireRequestSlot(), errTooManyRequests)
	refused.releaseAll()
	last.releaseAll()
	require.NoError(t, scrape().acquireRequestSlot(), "a scrape that ends leaves its place")
}
