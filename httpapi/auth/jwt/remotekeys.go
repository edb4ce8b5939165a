package jwt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/singleflight"
	"k8s.io/apiserver/pkg/apis/apiserver"
)

// keyWaiters bounds how many requests wait for one issuer's new keys, so that forged tokens for an issuer that hangs do not keep
// unrelated requests from being served.
const keyWaiters = 64

var errBusy = errors.New("too many requests are waiting for the keys of the issuer")

// remoteKeys verifies signatures by the keys that an issuer publishes. It fetches them in the background until it has some, and again whenever a
// token is signed by none of them. It ignores how long the issuer's HTTP headers allow the keys to be cached: go-oidc's own key set obeys them, and
// rejects tokens by a new key until the old answer expires. The client paces the requests.
type remoteKeys struct {
	issuer    string
	discovery string // URL of the discovery document
	client    *http.Client
	lifetime  context.Context // of the issuer; requests for keys end with it, not with the token that caused them
	logger    hclog.Logger

	known   atomic.Pointer[keySet] // nil until a request for the keys has succeeded
	fault   atomic.Pointer[error]  // of the last request, nil if that succeeded
	waiting atomic.Int64
	flight  singleflight.Group
	url     string // of the keys; "" until the discovery document was read. Only fetch uses it, inside flight
}

func newRemoteKeys(lifetime context.Context, issuer apiserver.Issuer, client *http.Client, logger hclog.Logger) *remoteKeys {
	r := &remoteKeys{issuer: issuer.URL, discovery: issuer.DiscoveryURL, client: client, lifetime: lifetime, logger: logger.With("issuer", issuer.URL)}
	if r.discovery == "" {
		r.discovery = strings.TrimSuffix(issuer.URL, "/") + "/.well-known/openid-configuration"
	}
	return r
}

// run fetches the keys until there are some.
func (r *remoteKeys) run() {
	for {
		_ = r.renew(r.lifetime) // health returns the error
		if r.known.Load() != nil {
			return
		}
		select {
		case <-r.lifetime.Done():
			return
		case <-time.After(fetchEvery):
		}
	}
}

// health returns why there are no keys yet, or nil.
func (r *remoteKeys) health() error {
	if r.known.Load() != nil {
		return nil
	}
	cause := errors.New("its keys have not been read yet")
	if fault := r.fault.Load(); fault != nil {
		cause = *fault
	}
	return fmt.Errorf("issuer %q is not healthy: %w", r.issuer, cause)
}

// VerifySignature implements oidc.KeySet.
func (r *remoteKeys) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	if known := r.known.Load(); known != nil {
		if payload, err := known.VerifySignature(ctx, token); err == nil {
			return payload, nil
		}
	}
	defer r.waiting.Add(-1)
	if r.waiting.Add(1) > keyWaiters {
		return nil, errBusy
	}
	err := r.renew(ctx)
	known := r.known.Load()
	if known == nil {
		return nil, fmt.Errorf("keys not initialized: %w", err)
	}
	// Also after a failure: another request may have brought the key in the meantime.
	payload, unsigned := known.VerifySignature(ctx, token)
	if unsigned != nil && err != nil {
		return nil, fmt.Errorf("%w, and new ones could not be fetched: %w", unsigned, err)
	}
	return payload, unsigned
}

// renew requests the keys and waits for the answer. Concurrent callers share one request.
func (r *remoteKeys) renew(ctx context.Context) error {
	answer := r.flight.DoChan("", func() (any, error) {
		known, err := r.fetch()
		before := r.fault.Load()
		if errors.Is(err, errPaced) && before != nil {
			return nil, fmt.Errorf("%w; the last request failed: %w", err, *before)
		}
		if errors.Is(err, errPaced) || r.lifetime.Err() != nil {
			return nil, err
		}
		if err != nil {
			if before == nil {
				r.logger.Warn("failed to fetch the keys of a JWT issuer", "error", err)
			}
			r.fault.Store(&err)
			return nil, err
		}
		if before != nil {
			r.logger.Info("fetched the keys of a JWT issuer after earlier failures")
		}
		r.known.Store(known)
		r.fault.Store(nil)
		return nil, nil
	})
	select {
	case <-ctx.Done():
		return ctx.Err()
	case result := <-answer:
		return result.Err
	}
}

func (r *remoteKeys) fetch() (*keySet, error) {
	if r.url == "" {
		var document struct {
			Issuer string `json:"issuer"`
			Keys   string `json:"jwks_uri"`
		}
		if err := r.get(r.discovery, &document); err != nil {
			return nil, err
		}
		if document.Issuer != r.issuer {
			return nil, fmt.Errorf("%s: issuer is %q, expected %q", r.discovery, document.Issuer, r.issuer)
		}
		if document.Keys == "" {
			return nil, fmt.Errorf("%s: jwks_uri is missing", r.discovery)
		}
		r.url = document.Keys
	}
	url := r.url
	var published publishedKeys
	if err := r.get(url, &published); err != nil {
		if !errors.Is(err, errPaced) {
			r.url = "" // the keys may have moved
		}
		return nil, err
	}
	known := published.usable()
	if len(known.keys) == 0 {
		return nil, fmt.Errorf("%s: no usable key", url)
	}
	return known, nil
}

func (r *remoteKeys) get(url string, into any) error {
	request, err := http.NewRequestWithContext(r.lifetime, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := r.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("%s: %w", url, err)
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %.200q", url, response.Status, body)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%s: %w", url, err)
	}
	return nil
}
