package process

import (
	"cmp"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/go-logr/logr"
	"github.com/hashicorp/go-hclog"
	"go.opentelemetry.io/otel"
	"google.golang.org/grpc/grpclog"
	"k8s.io/klog/v2"
)

// LogLibraries sends the log lines of libraries to logger, such as why an issuer cannot be reached. It covers klog, which the
// libraries of Kubernetes use, gRPC, OpenTelemetry, and Go's log and slog. It changes the whole process: the last logger given gets all
// lines. It must not be called while gRPC is in use.
func LogLibraries(logger hclog.Logger) {
	klog.SetLogger(logr.New(librarySink{logger}))
	otel.SetLogger(logr.New(librarySink{logger.Named("otel")}))
	grpclog.SetLoggerV2(grpcLogger(logger.Named("grpc")))
	log.SetFlags(0)
	log.SetOutput(logger.StandardWriter(&hclog.StandardLoggerOptions{InferLevels: true}))
}

// grpcLogger is gRPC's default logger, with its two variables, but writes to logger. gRPC also writes each line to the writers of
// all lower severities, so only one of them is set.
func grpcLogger(logger hclog.Logger) grpclog.LoggerV2 {
	writers := [...]io.Writer{io.Discard, io.Discard, io.Discard}
	severity := cmp.Or(strings.ToLower(os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL")), "error")
	if i := slices.Index([]string{"info", "warning", "error"}, severity); i >= 0 {
		writers[i] = grpcWriter{logger}
	}
	verbosity, _ := strconv.Atoi(os.Getenv("GRPC_GO_LOG_VERBOSITY_LEVEL")) // 0 if it is unset or invalid
	return grpclog.NewLoggerV2WithVerbosity(writers[0], writers[1], writers[2], verbosity)
}

// grpcWriter logs lines of the form "DATE TIME SEVERITY: message".
type grpcWriter struct{ logger hclog.Logger }

func (w grpcWriter) Write(line []byte) (int, error) {
	header, message, _ := strings.Cut(string(line), ": ")
	level := hclog.Error
	switch {
	case strings.HasSuffix(header, "INFO"):
		level = hclog.Info
	case strings.HasSuffix(header, "WARNING"):
		level = hclog.Warn
	}
	w.logger.Log(level, strings.TrimSpace(message))
	return len(line), nil
}

// librarySink is a logr sink that writes to hclog. It drops lines above verbosity 0, and then the logger's level applies.
type librarySink struct{ logger hclog.Logger }

func (librarySink) Init(logr.RuntimeInfo) {}

func (librarySink) Enabled(verbosity int) bool { return verbosity == 0 }

func (s librarySink) Info(_ int, message string, pairs ...any) {
	s.logger.Info(strings.TrimSpace(message), pairs...)
}

func (s librarySink) Error(err error, message string, pairs ...any) {
	if err != nil {
		pairs = append([]any{"error", err}, pairs...)
	}
	level := hclog.Error
	if strings.HasPrefix(message, "Failed to make webhook authorizer request") {
		level = hclog.Debug // one for each request while a cluster is down; serve logs the cause once a minute
	}
	s.logger.Log(level, strings.TrimSpace(message), pairs...)
}

func (s librarySink) WithValues(pairs ...any) logr.LogSink {
	return librarySink{s.logger.With(pairs...)}
}

func (s librarySink) WithName(name string) logr.LogSink { return librarySink{s.logger.Named(name)} }
