package jwt

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/httpapi/pemfile"
)

const (
	// fetchTimeout bounds one request to an issuer.
	fetchTimeout = 10 * time.Second
	// fetchEvery is the least time between two requests for one discovery document or key set: tokens that name unknown keys must not flood the issuer.
	fetchEvery = 5 * time.Second
	// maxDocument bounds what an issuer may answer, in bytes.
	maxDocument = 1 << 20
)

var errPaced = errors.New("requests to the JWT issuer are rate limited")

// newTransport returns a transport to an issuer. The issuer's certificate must be signed by the given authorities, or by the
// system's if there are none.
func newTransport(authorities string) (*http.Transport, error) {
	var roots *x509.CertPool
	if authorities != "" {
		all, err := pemfile.Certificates([]byte(authorities))
		if err != nil {
			return nil, fmt.Errorf("certificateAuthority: %w", err)
		}
		roots = x509.NewCertPool()
		for _, one := range all {
			roots.AddCert(one.Certificate)
		}
	}
	return &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: fetchTimeout, IdleConnTimeout: time.Minute,
		// A timeout does not close an HTTP/2 connection, and refreshes keep a dead one from becoming idle.
		HTTP2:           &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: fetchTimeout},
		MaxConnsPerHost: 16, MaxIdleConnsPerHost: 16, TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}, nil
}

func newClient(transport http.RoundTripper) *http.Client {
	return &http.Client{Timeout: fetchTimeout, Transport: &paced{next: transport, every: fetchEvery, asked: make(map[string]time.Time)}}
}

// paced limits how often each discovery document and key set is requested, and how long any answer is. Distributed claims are not paced: each user
// has some, and only tokens with a good signature cause such a request.
type paced struct {
	next  http.RoundTripper
	every time.Duration

	mu    sync.Mutex // guards asked
	asked map[string]time.Time
}

// forToken marks the context in which a token is judged. Kubernetes' authenticator requests distributed claims with that context.
// It requests the discovery documents and keys of the claims' signers with the issuer's own context.
type forToken struct{}

func (p *paced) RoundTrip(r *http.Request) (*http.Response, error) {
	claims := r.Context().Value(forToken{}) != nil
	if !claims {
		if err := p.take(r.URL.String()); err != nil {
			return nil, err
		}
	}
	response, err := p.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	response.Body = &bounded{Reader: io.LimitReader(response.Body, maxDocument), Closer: response.Body}
	if !claims {
		// go-oidc, which verifies distributed claims, requests no new keys while these headers allow the old ones to be cached.
		response.Header.Del("Expires")
		response.Header.Set("Cache-Control", "no-store")
	}
	return response, nil
}

// take records a request for url, or returns errPaced if the last one was too recent. An issuer has few URLs, so asked stays small.
func (p *paced) take(url string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if since := now.Sub(p.asked[url]); since < p.every {
		return fmt.Errorf("%w: the last request was %s ago, and the minimum interval is %s", errPaced, since.Round(time.Millisecond), p.every)
	}
	if len(p.asked) >= 1000 { // distributed claims may name further issuers
		clear(p.asked)
	}
	p.asked[url] = now
	return nil
}

// CloseIdleConnections passes the call of http.Client.CloseIdleConnections on to the next transport.
func (p *paced) CloseIdleConnections() {
	if c, ok := p.next.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

type bounded struct {
	io.Reader
	io.Closer
}
