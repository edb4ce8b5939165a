package serve

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/proxy"
	"github.com/leasehold/leasehold/httpapi/audit"
)

func TestThePageLeadsFromAnAuditEventToTheClientBehindTheProxy(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/operations/balancers.md")
	require.NoError(t, err)
	lookup := regexp.MustCompile(`(?s)"(leasehold/[a-z-]+)": "(.+?)".*?journalctl -u leasehold-proxy \| ([^\n]+)`).FindStringSubmatch(string(page))
	require.NotNil(t, lookup)
	annotation, example, command := lookup[1], lookup[2], lookup[3]

	j := newJoined(t)
	j.Audit.Path = j.path("audit.log")
	j.start()
	var journal commandtest.Text
	trusted := j.client("", "")
	balancer, err := proxy.New(proxy.Config{Backends: []string{j.address("listen")}, TLS: trusted.Clone, Patience: time.Minute,
		Logger: hclog.New(&hclog.LoggerOptions{Output: &journal})})
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer process.Background(t.Context(), func(ctx context.Context) { assert.NoError(t, balancer.Run(ctx, listener)) })()
	var client net.Conn
	for range 2 {
		client, err = tls.Dial("tcp", listener.Addr().String(), trusted)
		require.NoError(t, err)
		defer client.Close()
	}
	_, err = io.WriteString(client, "GET /apis HTTP/1.1\r\nHost: a\r\n\r\n")
	require.NoError(t, err)

	require.EventuallyWithT(t, func(t *assert.CollectT) {
		line, _ := os.ReadFile(j.Audit.Path)
		var event audit.Event
		require.NoError(t, json.Unmarshal(line, &event))
		grep := exec.Command("sh", "-c", strings.ReplaceAll(command, example, event.Annotations[annotation]))
		grep.Stdin = strings.NewReader(journal.String())
		found, err := grep.Output()
		require.NoError(t, err)
		assert.Equal(t, 1, strings.Count(string(found), "\n"))
		assert.Contains(t, string(found), "client="+client.LocalAddr().String()+" ")
	}, time.Minute, 20*time.Millisecond)
}
