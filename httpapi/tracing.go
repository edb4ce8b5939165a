package httpapi

import (
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// startSpan starts a span at the request's arrival time, or returns nil if the request is not traced. It must be called only after authorization, so that an
// unauthorized client cannot force sampling with a traceparent header.
func (s *server) startSpan(q *request) trace.Span {
	if s.config.Tracer == nil || q.kind == nil || !q.supported || q.verb == "watch" {
		return nil
	}
	parent := propagation.TraceContext{}.Extract(q.context(), propagation.HeaderCarrier(q.http.Header))
	_, span := s.config.Tracer.Start(parent, q.verb+" "+q.key.Resource, trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(q.arrived))
	if !span.IsRecording() {
		return nil
	}
	return span
}

// endSpan adds the request's attributes and status code to its span, if it has one, and ends the span.
func (q *request) endSpan(out *recordingWriter) {
	if q.span == nil {
		return
	}
	q.span.SetAttributes(
		attribute.String("http.request.method", q.http.Method),
		attribute.String("url.path", q.http.URL.EscapedPath()),
		attribute.Int("http.response.status_code", out.code),
		attribute.String("audit-id", strings.ToValidUTF8(q.auditID(), "?")), // invalid UTF-8 would fail the export of the whole batch of spans
	)
	if out.code >= http.StatusInternalServerError {
		q.span.SetStatus(codes.Error, http.StatusText(out.code))
	}
	q.span.End()
}
