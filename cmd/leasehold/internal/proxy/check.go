package proxy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/httpapi"
)

// shutdownCheck is the line of /readyz by which a node, like a kube-apiserver, says that it is stopping.
const shutdownCheck = "[-]shutdown failed"

// watch checks a node's health until ctx ends.
func (s *backends) watch(ctx context.Context, b *backend) {
	defer b.client.CloseIdleConnections()
	silent := false                               // the last reported check has timed out
	host, _, _ := net.SplitHostPort(b.address)    // validate has checked it
	b.dialer.Renew(ctx, host, s.config.Timeout/2) // the node may have moved while the proxy was idle
	b.dialer.Resolve(ctx, host)
	for ctx.Err() == nil {
		found, why := s.ask(ctx, b, s.config.Timeout)
		// A single timeout may be the fault of one connection, or of a busy machine. The second try is shorter: a client of HTTP/2 stays
		// until it is cut, and client-go then waits 1 s before it repeats a read.
		if why == silence && !silent {
			found, why = s.ask(ctx, b, s.config.Timeout/2)
		}
		silent = why == silence
		if found == ready && b.forward != b.address && !b.is(ready) {
			found, why = b.tryForward(ctx)
		}
		if ctx.Err() == nil {
			s.report(b, found, why)
		}
		pause(ctx, s.config.Interval)
	}
}

// ask requests /readyz once.
func (s *backends) ask(ctx context.Context, b *backend, timeout time.Duration) (condition, string) {
	now := time.Now()
	b.asked.Store(&now)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+b.address+"/readyz", nil)
	if err != nil {
		return dead, err.Error()
	}
	response, err := b.client.Do(request)
	if err != nil {
		return explain(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 512)) // the status decides
	if response.StatusCode == http.StatusOK {
		s.advise(b, response.Header.Get(httpapi.AvoidHeader))
		return ready, ""
	}
	why := fmt.Sprintf("%s: %s", response.Status, bytes.TrimSpace(body))
	if bytes.Contains(body, []byte(shutdownCheck)) {
		return stopping, why
	}
	if response.Header.Get(httpapi.ElectionHeader) != "" {
		return electing, why
	}
	return unready, why
}

// dialTLS opens a connection for health checks. It needs a timeout of its own, because a dial outlives its request.
func (b *backend) dialTLS(ctx context.Context, config *tls.Config, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	plain, err := b.dialer.DialContext(ctx, "tcp", b.address)
	if err != nil {
		return nil, err
	}
	if config = cmp.Or(config.Clone(), new(tls.Config)); config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(b.address)
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, err
	}
	return conn, nil
}

// tryForward connects once to the port that gets the connections, which a ready node may not have opened.
func (b *backend) tryForward(ctx context.Context) (condition, string) {
	conn, err := b.dialer.DialContext(ctx, "tcp", b.forward)
	if err != nil {
		return b.explainDial(err)
	}
	conn.Close()
	return ready, ""
}

// explainDial is explain for a failed connection to b.forward.
func (b *backend) explainDial(err error) (condition, string) {
	found, why := explain(err)
	if b.forward != b.address {
		why = fmt.Sprintf("at %s (--forward-port): %s", b.forward, why)
	}
	return found, why
}
