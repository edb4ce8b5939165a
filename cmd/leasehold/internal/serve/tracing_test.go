package serve

import (
	"context"
	"encoding/hex"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	otlp "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// spanCollector receives OTLP.
type spanCollector struct {
	otlp.UnimplementedTraceServiceServer
	mu    sync.Mutex
	names map[string][]string // of spans, by the first digit of their trace's ID
}

func (c *spanCollector) Export(_ context.Context, request *otlp.ExportTraceServiceRequest) (*otlp.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, span := range request.ResourceSpans[0].ScopeSpans[0].Spans {
		digit := hex.EncodeToString(span.TraceId)[:1]
		c.names[digit] = append(c.names[digit], span.Name)
	}
	return &otlp.ExportTraceServiceResponse{}, nil
}

func traceparent(digit string) string {
	return "00-" + strings.Repeat(digit, 32) + "-0123456789abcdef-01"
}

func TestAuthorizedRequestsContinueTheirClientsTraces(t *testing.T) {
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	collector, server := &spanCollector{names: map[string][]string{}}, grpc.NewServer()
	otlp.RegisterTraceServiceServer(server, collector)
	go server.Serve(listener)
	t.Cleanup(server.Stop)

	j := newJoined(t)
	j.Tracing = TracingConfig{Endpoint: listener.Addr().String()}
	j.start()
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	create := func(parent, group string) int {
		request, err := http.NewRequest("POST", "https://"+j.address("listen")+"/apis/coordination.k8s.io/v1/namespaces/a/leases",
			strings.NewReader(`{"metadata":{"generateName":"b"}}`))
		require.NoError(t, err)
		request.Header = http.Header{"Traceparent": {parent}, "Content-Type": {"application/json"}, "Audit-Id": {"not UTF-8: \xff"}}
		response, err := (&http.Transport{TLSClientConfig: j.client("ca", "user", group), DisableKeepAlives: true}).RoundTrip(request)
		require.NoError(t, err)
		defer response.Body.Close()
		return response.StatusCode
	}
	require.Equal(t, 201, create("", auth.Masters))
	require.Equal(t, 403, create(traceparent("1"), "guests"))
	require.Equal(t, 201, create(traceparent("2"), auth.Masters))

	conn, err := grpc.NewClient(j.address("etcd-listen"), grpc.WithTransportCredentials(credentials.NewTLS(j.client("etcd-ca", "apiserver"))))
	require.NoError(t, err)
	defer conn.Close()
	traced := metadata.AppendToOutgoingContext(t.Context(), "traceparent", traceparent("3"))
	_, err = pb.NewKVClient(conn).Range(traced, &pb.RangeRequest{Key: []byte("/registry/leases/a/b")})
	require.NoError(t, err)

	require.EventuallyWithT(t, func(t *assert.CollectT) {
		collector.mu.Lock()
		defer collector.mu.Unlock()
		assert.Equal(t, map[string][]string{"2": {"forward", "commit", "apply", "create leases"}, "3": {"etcdserverpb.KV/Range"}}, collector.names)
	}, time.Minute, 10*time.Millisecond)
}

func TestTracingFlagsAreChecked(t *testing.T) {
	config := alone(t)
	for _, config.Tracing.Endpoint = range []string{"localhost:4317", "[::1]:4317", "https://localhost:4317/"} {
		assert.NoError(t, config.Validate())
	}
	for _, config.Tracing.Endpoint = range []string{"localhost", "udp://localhost:4317", "http://localhost:4318/v1/traces"} {
		assert.ErrorContains(t, config.Validate(), "--tracing-endpoint")
	}
	config.Tracing.RatePerMillion = million + 1
	assert.ErrorContains(t, config.Validate(), "--tracing-sampling-rate-per-million")
}
