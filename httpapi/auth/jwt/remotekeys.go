package jwt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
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

const (
	// refreshEvery is the interval between refreshes, unless Cache-Control has a max-age. That counts from fetchEvery to maxRefresh: EKS allows a week.
	refreshEvery = time.Minute
	maxRefresh   = 5 * time.Minute
	// retryRefresh is the longest interval after a failure.
	retryRefresh = 15 * time.Second
)

// remoteKeys verifies signatures by the keys that an issuer publishes. It starts with the cached keys, refreshes them in the background, and
// also whenever a token is signed by none of them. After a failure it keeps the keys that it has.
type remoteKeys struct {
	issuer    string
	origin    origin
	cache     *keyCache
	client    *http.Client    // paced, for the requests that tokens cause
	scheduled *http.Client    // for run, whose requests must not make a token with a new key wait for its turn
	lifetime  context.Context // of the issuer; requests for keys end with it, not with the token that caused them
	logger    hclog.Logger

	known    atomic.Pointer[keySet] // see keys
	fault    atomic.Pointer[error]  // of the last request, nil if that succeeded
	interval atomic.Int64           // nanoseconds between refreshes
	waiting  atomic.Int64
	flight   singleflight.Group
	url      string // of the keys; "" until the discovery document was read. Only fetch uses it, inside flight
}

func newRemoteKeys(lifetime context.Context, issuer apiserver.Issuer, transport http.RoundTripper, cache *keyCache, logger hclog.Logger) *remoteKeys {
	r := &remoteKeys{
		issuer: issuer.URL, origin: originOf(issuer), cache: cache, lifetime: lifetime, logger: logger.With("issuer", issuer.URL),
		client: newClient(transport), scheduled: &http.Client{Timeout: fetchTimeout, Transport: transport},
	}
	r.interval.Store(int64(refreshEvery))
	return r
}

// keys returns the last keys, or nil. A slow disk can fill the cache late.
func (r *remoteKeys) keys() *keySet {
	if r.known.Load() == nil {
		r.known.CompareAndSwap(nil, r.cache.get(r.issuer, r.origin))
	}
	return r.known.Load()
}

// run refreshes the keys until the issuer is closed.
func (r *remoteKeys) run() {
	for {
		err := r.renew(r.lifetime, r.scheduled)
		pause := time.Duration(r.interval.Load())
		if r.keys() == nil {
			pause = fetchEvery
		} else if err != nil {
			pause = min(pause, retryRefresh)
		}
		select {
		case <-r.lifetime.Done():
			return
		case <-time.After(pause):
		}
	}
}

// refreshInterval returns how long to use the keys of a response.
func refreshInterval(header http.Header) time.Duration {
	for directive := range strings.SplitSeq(strings.ToLower(strings.Join(header.Values("Cache-Control"), ",")), ",") {
		age, found := strings.CutPrefix(strings.TrimSpace(directive), "max-age=")
		if seconds, err := strconv.ParseUint(age, 10, 32); found && err == nil && seconds > 0 {
			return min(max(time.Duration(seconds)*time.Second, fetchEvery), maxRefresh)
		}
	}
	return refreshEvery
}

// health returns why there are no keys yet, or nil.
func (r *remoteKeys) health() error {
	if r.keys() != nil {
		return nil
	}
	cause := errors.New("the issuer's signing keys have not been fetched yet")
	if fault := r.fault.Load(); fault != nil {
		cause = *fault
	}
	return fmt.Errorf("issuer %q is not healthy: %w", r.issuer, cause)
}

// VerifySignature implements oidc.KeySet.
func (r *remoteKeys) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	if known := r.keys(); known != nil {
		if payload, err := known.VerifySignature(ctx, token); err == nil {
			return payload, nil
		}
	}
	defer r.waiting.Add(-1)
	if r.waiting.Add(1) > keyWaiters {
		return nil, errBusy
	}
	err := r.renew(ctx, r.client)
	known := r.keys()
	if known == nil {
		return nil, fmt.Errorf("keys not initialized: %w", err)
	}
	// Also after a failure: another request may have brought the key in the meantime.
	payload, unsigned := known.VerifySignature(ctx, token)
	if unsigned != nil && err != nil {
		return nil, fmt.Errorf("%w, and fetching new keys failed: %w", unsigned, err)
	}
	return payload, unsigned
}

// renew requests the keys and waits for the answer. Concurrent callers share one request.
func (r *remoteKeys) renew(ctx context.Context, client *http.Client) error {
	answer := r.flight.DoChan("", func() (any, error) {
		known, err := r.fetch(client)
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
		r.cache.put(r.issuer, cachedKeys{r.origin, known.published()})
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

func (r *remoteKeys) fetch(client *http.Client) (*keySet, error) {
	if r.url == "" {
		var document struct {
			Issuer string `json:"issuer"`
			Keys   string `json:"jwks_uri"`
		}
		if _, err := r.get(client, r.origin.Discovery, &document); err != nil {
			return nil, err
		}
		if document.Issuer != r.issuer {
			return nil, fmt.Errorf("%s: issuer is %q, expected %q", r.origin.Discovery, document.Issuer, r.issuer)
		}
		if document.Keys == "" {
			return nil, fmt.Errorf("%s: jwks_uri is missing", r.origin.Discovery)
		}
		r.url = document.Keys
	}
	url := r.url
	var published publishedKeys
	header, err := r.get(client, url, &published)
	if err != nil {
		if !errors.Is(err, errPaced) {
			r.url = "" // the keys may have moved
		}
		return nil, err
	}
	known := published.usable()
	if len(known.keys) == 0 {
		r.url = "" // as above
		return nil, fmt.Errorf("%s: no usable key for verifying JWT signatures", url)
	}
	if client == r.scheduled { // the other one replaces Cache-Control
		r.interval.Store(int64(refreshInterval(header)))
	}
	return known, nil
}

// OpenID Connect Discovery 1.0, section 3, requires HTTPS. Without it, anyone on the path could supply keys.
var errNotHTTPS = errors.New("the keys of an issuer must be fetched over HTTPS")

func (r *remoteKeys) get(client *http.Client, url string, into any) (http.Header, error) {
	request, err := http.NewRequestWithContext(r.lifetime, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if request.URL.Scheme != "https" {
		return nil, fmt.Errorf("%q: %w", url, errNotHTTPS)
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	for hop := response; hop != nil; hop = hop.Request.Response {
		if hop.Request.URL.Scheme != "https" {
			return nil, fmt.Errorf("%q redirects to %q: %w", url, hop.Request.URL, errNotHTTPS)
		}
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxDocument))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", url, err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %.200q", url, response.Status, body)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return nil, fmt.Errorf("%s: %w", url, err)
	}
	return response.Header, nil
}
