package httpapi

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// TestSlowHeadersLeaveRoomForOthers opens many requests whose headers never end, over HTTP/1 and in HTTP/2 without END_HEADERS.
func TestSlowHeadersLeaveRoomForOthers(t *testing.T) {
	skip.UnderRace(t)
	d := openDoor(t)
	for range 100 {
		_, err := io.WriteString(d.dial(t, "http/1.1"), "GET "+leasesPath+" HTTP/1.1\r\n"+honest+"X-Slow: ")
		require.NoError(t, err)
	}
	for range 20 {
		f := d.speak(t)
		require.NoError(t, f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, EndStream: true})) // END_HEADERS is yet to come
	}
	d.isWell(t)
}

// TestHeadersInPiecesWithoutEndAreCutOff sends header fields in CONTINUATION frames without end.
func TestHeadersInPiecesWithoutEndAreCutOff(t *testing.T) {
	skip.UnderRace(t)
	d := openDoor(t)
	f := d.speak(t)
	require.NoError(t, f.encoder.WriteField(hpack.HeaderField{Name: "x-filler", Value: strings.Repeat("x", 8<<10)}))
	piece := bytes.Clone(f.fields.Bytes())
	require.NoError(t, f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, EndStream: true, BlockFragment: piece}))
	sent := 0
	for sent < 64<<20 {
		if f.WriteContinuation(1, false, piece) != nil {
			break
		}
		sent += len(piece)
	}
	assert.Less(t, sent, 64<<20)
	d.isWell(t)
}

// TestCompressedBodiesAreNotUnpacked sends small bodies that would decompress to 64 MiB.
func TestCompressedBodiesAreNotUnpacked(t *testing.T) {
	skip.Slow(t)
	d := openDoor(t)
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := io.WriteString(w, `{"metadata":{"name":"a"},"spec":{}}`)
	require.NoError(t, err)
	_, err = w.Write(make([]byte, 64<<20))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	for _, method := range []string{http.MethodPost, http.MethodDelete} {
		for _, encoding := range []string{"gzip", "deflate", "identity, gzip"} {
			got := d.do(t, method, leasesPath, packed.String(), "Content-Encoding", encoding, "Content-Type", "application/json")
			assert.Contains(t, []int{http.StatusBadRequest, http.StatusUnsupportedMediaType}, got.StatusCode, "%s %s", method, encoding)
		}
	}
	d.isWell(t)
}

// TestNoRequestHidesInAnother sends requests that two servers in a row could split differently. The bytes after a body are a request of
// their own, with its own credentials or none.
func TestNoRequestHidesInAnother(t *testing.T) {
	skip.UnderRace(t)
	const body = `{"metadata":{"name":"smuggled"},"spec":{}}`
	hidden := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: door\r\nContent-Length: %d\r\n\r\n%s", leasesPath, len(body), body)
	for name, headers := range map[string]string{
		"both lengths":       "Transfer-Encoding: chunked\r\nContent-Length: 4\r\n",
		"the other way":      "Content-Length: 4\r\nTransfer-Encoding: chunked\r\n",
		"a blank before":     "Transfer-Encoding : chunked\r\nContent-Length: 5\r\n",
		"a tab":              "Transfer-Encoding:\tchunked\r\nContent-Length: 5\r\n",
		"twice":              "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\nContent-Length: 5\r\n",
		"another coding":     "Transfer-Encoding: xchunked\r\nContent-Length: 5\r\n",
		"a line on its own":  "Transfer-Encoding:\r\n chunked\r\nContent-Length: 5\r\n",
		"a line's end alone": "X: y\nTransfer-Encoding: chunked\r\nContent-Length: 5\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			d := openDoor(t)
			codes, last := d.say(t, "GET "+leasesPath+" HTTP/1.1\r\n"+honest+headers+"\r\n0\r\n\r\n"+hidden)
			assert.NotContains(t, codes, http.StatusCreated, last)
			assert.LessOrEqual(t, len(codes), 2)
			d.isWell(t)
		})
	}
}

// TestPathsThatClimbReachNothing asks, without rights, for paths beside the few that are open to all.
func TestPathsThatClimbReachNothing(t *testing.T) {
	skip.UnderRace(t)
	d := openDoor(t)
	for _, path := range []string{
		"/livez/.." + leasesPath, "/livez/..%2f.." + leasesPath, "/livez%2f.." + leasesPath, "/version/../metrics", "//metrics", "/./metrics", "/livez/../metrics", "/%2e%2e/metrics",
		"/livez%00/../metrics", "/livez;/../metrics", "/livez%3f/../metrics", "/version%2f..%2fmetrics", `/livez\..\metrics`, "/METRICS", "/metrics/", "/metrics%20",
		leasesPath + "/%2e%2e/%2e%2e", leasesPath + "//a", leasesPath + "/a%00", "/apis//coordination.k8s.io/v1/leases",
	} {
		for _, header := range []string{"", "Authorization: Bearer " + userToken + "\r\n"} {
			codes, last := d.say(t, "GET "+path+" HTTP/1.1\r\nHost: door\r\n"+header+"Connection: close\r\n\r\n")
			require.Len(t, codes, 1, path)
			assert.GreaterOrEqual(t, codes[0], 400, "%s: %s", path, last)
			assert.NotContains(t, last, "go_goroutines", path)
		}
	}
	d.isWell(t)
}
