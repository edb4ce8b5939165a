package proxy

import (
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/net/netutil"

	"github.com/leasehold/leasehold/cmd/internal/version"
)

// maxObservers bounds the connections to the health port; more wait.
const maxObservers = 32

// serveHealth serves health and metrics of a balancer over plain HTTP, without authentication, until stop is called. An empty
// address serves nothing.
func serveHealth(address string, balancer *Proxy, logger hclog.Logger) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(version.Collector(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	handler, err := balancer.Handler(registry)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--metrics-listen: %w", err)
	}
	server := &http.Server{
		Handler:        handler,
		ReadTimeout:    5 * time.Second,
		WriteTimeout:   10 * time.Second,
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 8 << 10,
		ErrorLog:       logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
	go func() { _ = server.Serve(netutil.LimitListener(listener, maxObservers)) }() // ends with ErrServerClosed
	logger.Info("serving health and metrics without authentication", "url", "http://"+listener.Addr().String()+"/metrics")
	return func() { server.Close() }, nil
}
