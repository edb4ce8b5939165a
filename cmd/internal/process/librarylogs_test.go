package process

import (
	"bytes"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc/grpclog"
	"k8s.io/klog/v2"
)

func TestLinesOfLibrariesAreAmongOurs(t *testing.T) {
	t.Setenv("GRPC_GO_LOG_SEVERITY_LEVEL", "warning")
	var out bytes.Buffer
	LogLibraries(NewLogger(&out, "info", "json").Named("library"))
	t.Cleanup(func() {
		klog.ClearLogger()
		log.SetOutput(os.Stderr)
	})

	klog.Errorf("cannot ask %s\n", "https://issuer.example")
	klog.ErrorS(errors.New("refused"), "cannot ask", "issuer", "a")
	klog.V(4).Info("asking")
	klog.Background().WithValues("issuer", "b").Info("asked")
	log.Print("[WARN] by Go's log\n")
	slog.Info("by slog", "issuer", "c")
	grpclog.Info("dropped")
	grpclog.Warning("by gRPC: a warning")
	grpclog.Error("by gRPC")
	t.Setenv("OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT", "many") // logged above verbosity 0
	sdktrace.NewSpanLimits()
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "no-value")
	otlptracegrpc.NewUnstarted()

	var lines []map[string]any
	for decoder := json.NewDecoder(&out); decoder.More(); {
		var line map[string]any
		require.NoError(t, decoder.Decode(&line))
		delete(line, "@timestamp")
		lines = append(lines, line)
	}
	assert.Equal(t, []map[string]any{
		{"@level": "error", "@module": "library", "@message": "cannot ask https://issuer.example"},
		{"@level": "error", "@module": "library", "@message": "cannot ask", "error": "refused", "issuer": "a"},
		{"@level": "info", "@module": "library", "@message": "asked", "issuer": "b"},
		{"@level": "warn", "@module": "library", "@message": "by Go's log"},
		{"@level": "info", "@module": "library", "@message": "INFO by slog issuer=c"},
		{"@level": "warn", "@module": "library.grpc", "@message": "by gRPC: a warning"},
		{"@level": "error", "@module": "library.grpc", "@message": "by gRPC"},
		{"@level": "error", "@module": "library.otel", "@message": "parse headers", "error": "missing '=", "input": "no-value"},
	}, lines)
}
