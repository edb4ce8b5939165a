package e2e

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
)

const (
	floodedLeases = "/apis/coordination.k8s.io/v1/namespaces/flood/leases"
	largeLeases   = 300 // fewer than the quota takes
)

// TestNoFloodEndsANodeWithLittleMemory runs each node in a control group of 512 MiB, on default flags. LEASEHOLD_E2E_MEMORY adds
// more kinds of flood, and is the duration of each. -v shows the peaks. It is not parallel: the floods would starve other clusters.
func TestNoFloodEndsANodeWithLittleMemory(t *testing.T) {
	full := os.Getenv("LEASEHOLD_E2E_MEMORY") != ""
	lasts, err := time.ParseDuration(cmp.Or(os.Getenv("LEASEHOLD_E2E_MEMORY"), "2s"))
	require.NoError(t, err)
	for _, protocol := range []string{"h2", "http/1.1"} {
		if !full && protocol != "h2" {
			continue
		}
		t.Run(strings.ReplaceAll(protocol, "/", ""), func(t *testing.T) {
			t.Run("large", func(t *testing.T) { newFlooded(t, protocol, lasts).withLargeLeases(full) })
			if full {
				t.Run("connections", func(t *testing.T) { newFlooded(t, protocol, lasts).withConnections() })
				t.Run("snapshot", func(t *testing.T) { newFlooded(t, protocol, lasts, "--trailing-bytes=1").withSnapshot() })
				t.Run("tiny", func(t *testing.T) { newFlooded(t, protocol, lasts).withTinyLeases() })
			}
		})
	}
}

func (f *flooded) withLargeLeases(full bool) {
	if full {
		f.fillWithLarge("<") // JSON writes it as six bytes
	} else {
		f.fillWithLarge("x")
	}
	f.flood("list", 100, f.list)
	f.flood("write 200 kB beside watches that read nothing", 24, func(ctx context.Context, i int64) int {
		if i%20 == 0 {
			return f.leak(ctx, i/20, "")
		}
		return f.write(ctx, i)
	})
	f.restartWithin(1)
	if full {
		f.flood("write 200 kB", 500, f.write)
	}
}

// withSnapshot makes a node install a snapshot beside its full state.
func (f *flooded) withSnapshot() {
	f.fillWithLarge("x")
	_, follower := f.leader()
	f.pause(follower)
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*patience)
	defer cancel()
	var written atomic.Int64
	f.run(ctx, "write 120 MB while a node is frozen", 12, func(ctx context.Context, i int64) int {
		if int(i%3)+1 == follower {
			i++
		}
		code := f.write(ctx, i)
		if code == http.StatusOK && written.Add(1) == 600 {
			cancel()
		}
		return code
	})
	f.resume(follower)
	f.flood("list and write while it catches up", 100, func(ctx context.Context, i int64) int {
		return []func(context.Context, int64) int{f.write, f.list}[i%2](ctx, i/2)
	})
	require.Eventually(f.t, func() bool {
		return strings.Contains(f.file(fmt.Sprint("node-", follower), "log"), "Installed remote snapshot")
	}, patience, 100*time.Millisecond)
	f.flood("list after the snapshot", 100, f.list)
}

func (f *flooded) withConnections() {
	f.fillWithLarge("x")
	f.flood("leak watches", 100, func(ctx context.Context, i int64) int { return f.leak(ctx, i, "&fieldSelector=metadata.name%3Dnone") })
	f.flood("watches that read nothing", 100, func(ctx context.Context, i int64) int { return f.leak(ctx, i, "") })
	f.flood("idle connections", 50, func(ctx context.Context, i int64) int { return f.connect(ctx, i, "") })
	header := "GET / HTTP/1.1\r\nHost: a\r\nA: " + strings.Repeat("a", 900_000)
	f.flood("unfinished headers", 50, func(ctx context.Context, i int64) int { return f.connect(ctx, i, header) })
	nested := `{metadata: {name: a}, other: [` + strings.Repeat(`{a: {b: {c: {d: 1}}}}, `, 10_000) + `1]}`
	f.flood("bodies with many values", 100, func(ctx context.Context, i int64) int {
		return f.send(ctx, i, "POST", floodedLeases, nested, "Content-Type", "application/yaml")
	})
}

func (f *flooded) withTinyLeases() {
	f.fill("create tiny", func(i int64) string { return fmt.Sprintf(`{"metadata":{"name":"t%d"}}`, i) })
	takeover := `{"spec":{"holderIdentity":"` + strings.Repeat("x", 800) + `"}}`
	f.flood("grow by takeovers", 200, func(ctx context.Context, i int64) int {
		return f.send(ctx, i, "PATCH", fmt.Sprint(floodedLeases, "/t", i), takeover, "Content-Type", "application/merge-patch+json")
	})
	f.flood("list", 100, f.list)
	f.flood("watches that read nothing", 100, func(ctx context.Context, i int64) int { return f.leak(ctx, i, "") })
	f.restartWithin(1)
}

func annotations(fill string) string {
	return `"annotations":{"a":"` + strings.Repeat(fill, 200_000) + `"}`
}

func (f *flooded) fillWithLarge(fill string) {
	f.fill("create 200 kB", func(i int64) string { return fmt.Sprintf(`{"metadata":{"name":"l%d",%s}}`, i, annotations(fill)) })
}

// flooded is a cluster whose nodes have little memory, and a user who floods all of them. Request i goes to node i%3.
type flooded struct {
	*cluster
	own    cgroup
	groups []cgroup
	pids   [3]int
	lasts  time.Duration // of one flood

	token     string
	tls       *tls.Config
	transport *http.Transport
	next      atomic.Int64 // number of the next request of a flood
}

func newFlooded(t *testing.T, protocol string, lasts time.Duration, flags ...string) *flooded {
	f := &flooded{lasts: lasts}
	f.own, f.groups = limitedGroups(t, 3, 512<<20)
	f.cluster = startCluster(t, flags...)
	for k := 1; k <= 3; k++ {
		f.restartWithin(k)
	}
	f.hold(1)
	config := f.config(t, "node-1")
	var err error
	f.tls, err = rest.TLSConfigFor(config)
	require.NoError(t, err)
	f.tls.NextProtos, f.token = []string{protocol}, config.BearerToken
	f.transport = &http.Transport{TLSClientConfig: f.tls.Clone(), ForceAttemptHTTP2: protocol == "h2", MaxIdleConnsPerHost: 200,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}}
	t.Cleanup(f.transport.CloseIdleConnections)
	return f
}

// restartWithin kills node k and starts it in its control group, which it inherits from dev.
func (f *flooded) restartWithin(k int) {
	f.kill(k)
	f.groups[k-1].add(f.t, f.dev.Command.Process.Pid)
	defer f.own.add(f.t, f.dev.Command.Process.Pid)
	f.restart(k)
	f.pids[k-1] = f.pid(k)
}

// fill creates Leases until the quota refuses one.
func (f *flooded) fill(name string, body func(i int64) string) {
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*patience)
	defer cancel()
	answers := f.run(ctx, name, 64, func(_ context.Context, i int64) (code int) {
		for code = 0; code != http.StatusCreated && code != http.StatusConflict && code != http.StatusForbidden && ctx.Err() == nil; {
			code = f.send(ctx, i, "POST", floodedLeases, body(i), "Content-Type", "application/json")
		}
		if code == http.StatusForbidden {
			cancel()
		}
		return code
	})
	require.NotZero(f.t, answers[http.StatusForbidden], "the quota refused nothing")
}

func (f *flooded) flood(name string, workers int, request func(ctx context.Context, i int64) int) {
	ctx, cancel := context.WithTimeout(f.t.Context(), f.lasts)
	defer cancel()
	f.run(ctx, name, workers, request)
}

// run repeats a request until ctx ends, and requires that all nodes still run. It counts the status codes; 0 is no answer.
func (f *flooded) run(ctx context.Context, name string, workers int, request func(ctx context.Context, i int64) int) map[int]int {
	var mu sync.Mutex // guards answers
	answers := make(map[int]int)
	var group sync.WaitGroup
	f.next.Store(0)
	for range workers {
		group.Go(func() {
			for ctx.Err() == nil {
				code := request(ctx, f.next.Add(1))
				mu.Lock()
				answers[code]++
				mu.Unlock()
			}
		})
	}
	group.Wait()
	var peaks [3]int
	for i, pid := range f.pids {
		var runs bool
		peaks[i], runs = takePeak(f.t, pid)
		require.True(f.t, runs, "%s: node %d has ended; answers %v", name, i+1, answers)
	}
	f.t.Logf("%s: peaks %v MiB, answers %v", name, peaks, answers)
	return answers
}

func (f *flooded) address(i int64) string { return fmt.Sprint("127.0.0.1:", f.port+int(i%3)) }

func (f *flooded) begin(ctx context.Context, i int64, method, path, body string, header ...string) *http.Response {
	request, _ := http.NewRequestWithContext(ctx, method, "https://"+f.address(i)+path, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+f.token)
	if len(header) > 0 {
		request.Header.Set(header[0], header[1])
	}
	response, err := f.transport.RoundTrip(request)
	if err != nil {
		return &http.Response{Body: http.NoBody}
	}
	return response
}

func (f *flooded) send(ctx context.Context, i int64, method, path, body string, header ...string) int {
	response := f.begin(ctx, i, method, path, body, header...)
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

func (f *flooded) write(ctx context.Context, i int64) int {
	body := `{"metadata":{` + annotations(string(rune('a'+i%23))) + `}}`
	return f.send(ctx, i, "PATCH", fmt.Sprint(floodedLeases, "/l", i%largeLeases), body, "Content-Type", "application/merge-patch+json")
}

func (f *flooded) list(ctx context.Context, i int64) int {
	forms := []string{"application/vnd.kubernetes.protobuf", "application/json", "application/yaml", "application/json;as=Table;g=meta.k8s.io;v=v1"}
	query := []string{"", "?pretty=true", "?limit=10", "?limit=50", "?limit=3000"}[i%5]
	return f.send(ctx, i, "GET", floodedLeases+query, "", "Accept", forms[i%4])
}

// leak opens a watch and reads nothing of it. The watch ends with ctx.
func (f *flooded) leak(ctx context.Context, i int64, query string) int {
	response := f.begin(ctx, i, "GET", floodedLeases+"?watch=1"+query, "")
	context.AfterFunc(ctx, func() { response.Body.Close() })
	return response.StatusCode
}

// connect opens a connection for HTTP/1.1, or for the flood's protocol if it sends nothing. The connection ends with ctx.
func (f *flooded) connect(ctx context.Context, i int64, sent string) int {
	config := f.tls.Clone()
	if sent != "" {
		config.NextProtos = nil
	} else if config.NextProtos[0] == "h2" {
		sent = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00" // the preface, and empty settings
	}
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", f.address(i))
	if err != nil {
		return 0
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	if _, err := io.WriteString(conn, sent); err != nil {
		return 0
	}
	return http.StatusSwitchingProtocols
}
