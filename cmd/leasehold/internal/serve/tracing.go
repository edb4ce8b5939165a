package serve

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/cmd/internal/version"
)

const (
	million = 1_000_000
	// lastSpansGrace is how long a node that stops waits for the collector.
	lastSpansGrace = 2 * time.Second
)

// TracingConfig says which requests are traced, and where their spans go.
type TracingConfig struct {
	// Endpoint is a collector of OTLP over gRPC: host:port or http://host:port without TLS, https://host:port with it. Empty: no traces.
	Endpoint string
	// RatePerMillion is how many requests without a traceparent header are traced.
	RatePerMillion int
}

func (c *TracingConfig) register(flags *pflag.FlagSet) {
	flags.StringVar(&c.Endpoint, "tracing-endpoint", "",
		"OpenTelemetry collector to send traces to over OTLP/gRPC: host:port, or https://host:port for TLS (default disabled)")
	flags.IntVar(&c.RatePerMillion, "tracing-sampling-rate-per-million", 1000,
		"how many of every million requests to trace; applies only to requests without a traceparent header")
}

func (c *TracingConfig) validate(found *faults) {
	if c.RatePerMillion < 0 || c.RatePerMillion > million {
		found.add("tracing-sampling-rate-per-million", "must be between 0 and %d, got %d", million, c.RatePerMillion)
	}
	if c.Endpoint == "" {
		return
	}
	u, err := url.Parse(c.url())
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "" || strings.Trim(u.Path, "/") != "" {
		found.add("tracing-endpoint", "must be host:port or https://host:port of an OTLP/gRPC collector, got %q", c.Endpoint)
	}
}

func (c *TracingConfig) url() string {
	if strings.Contains(c.Endpoint, "://") {
		return c.Endpoint
	}
	return "http://" + c.Endpoint
}

// startTracing returns a node's tracer, nil without an endpoint. Spans are dropped while the collector is slow or down.
func startTracing(ctx context.Context, config TracingConfig, id string, logger hclog.Logger) (tracer trace.Tracer, stop func(), err error) {
	if config.Endpoint == "" {
		return nil, func() {}, nil
	}
	node, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "leasehold"),
		attribute.String("service.instance.id", id),
		attribute.String("service.version", version.Number),
	), resource.WithFromEnv())
	if err != nil {
		logger.Warn("ignoring an invalid part of OTEL_RESOURCE_ATTRIBUTES", "error", err)
	}
	exporter, err := otlptracegrpc.New(ctx, otlptracegrpc.WithEndpointURL(config.url()))
	if err != nil {
		return nil, nil, fmt.Errorf("--tracing-endpoint: %w", err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(node),
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(float64(config.RatePerMillion)/million))))
	return provider.Tracer("leasehold"), func() {
		ctx, cancel := context.WithTimeout(context.Background(), lastSpansGrace)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			logger.Warn("failed to export the remaining trace spans", "endpoint", config.Endpoint, "error", err)
		}
	}, nil
}
