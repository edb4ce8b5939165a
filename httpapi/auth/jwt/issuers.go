package jwt

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/utils/lru"

	"github.com/leasehold/leasehold/httpapi/auth"
)

const (
	// waitTime bounds how long a request waits for issuers' new keys.
	waitTime = 5 * time.Second
	// knownTime is how long an accepted token is not checked again, as in kube-apiserver. knownTokens bounds the number of such
	// tokens.
	knownTime   = 10 * time.Second
	knownTokens = 4096
)

// Issuers authenticates users by the tokens of the issuers in a configuration. Close ends the requests for their keys.
type Issuers struct {
	issuers []*issuer
	cache   *keyCache
	known   *lru.Cache // sha256 of a token to known
}

type known struct {
	user  *auth.User
	until time.Time
}

func build(c *Config, before *Issuers, cache *keyCache, logger hclog.Logger) (*Issuers, error) {
	s := &Issuers{cache: cache, known: lru.New(knownTokens)}
	for _, wanted := range c.JWT {
		keys := c.keys[wanted.Issuer.URL]
		if same := before.find(wanted, keys); same != nil {
			s.issuers = append(s.issuers, same)
			continue
		}
		one, err := open(wanted, keys, cache, logger)
		if err != nil {
			s.Close(before)
			return nil, fmt.Errorf("issuer %s: %w", wanted.Issuer.URL, err)
		}
		s.issuers = append(s.issuers, one)
	}
	cache.retain(c)
	return s, nil
}

// find returns the issuer with this configuration and these keys, or nil.
func (s *Issuers) find(wanted apiserver.JWTAuthenticator, keys *keySet) *issuer {
	if s == nil {
		return nil
	}
	for _, one := range s.issuers {
		if reflect.DeepEqual(one.config, wanted) && reflect.DeepEqual(one.keys, keys) {
			return one
		}
	}
	return nil
}

// Close ends the issuers that after, which may be nil, did not take over.
func (s *Issuers) Close(after *Issuers) {
	if s == nil {
		return
	}
	for _, one := range s.issuers {
		if after == nil || !slices.Contains(after.issuers, one) {
			one.close()
		}
	}
}

// Authenticate implements auth.Issuers. It waits for an issuer only if the token is signed by an unknown key or has distributed claims.
func (s *Issuers) Authenticate(token string) (*auth.User, error) {
	digest := sha256.Sum256([]byte(token))
	if seen, ok := s.known.Get(digest); ok && time.Now().Before(seen.(known).until) {
		return seen.(known).user, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTime)
	defer cancel()
	var faults []error
	for _, one := range s.issuers {
		response, ok, err := one.ask(ctx, token)
		if err != nil {
			faults = append(faults, err)
		}
		if ok {
			user, err := userOf(one.config.ClaimMappings, response.User)
			if err != nil {
				return nil, err
			}
			s.known.Add(digest, known{user, time.Now().Add(knownTime)})
			return user, nil
		}
	}
	return nil, errors.Join(faults...)
}

// Health returns for each issuer, by its URL, why its keys are not known yet; nil if they are.
func (s *Issuers) Health() map[string]error {
	all := make(map[string]error)
	for _, one := range s.issuers {
		all[one.config.Issuer.URL] = one.health()
	}
	return all
}

// Holder replaces the issuers while requests use them.
type Holder struct {
	Logger hclog.Logger // gets a line when the keys of an issuer cannot be read, and when they can again; may be nil
	// KeyFile keeps the fetched keys across restarts. It is written once its directory exists, and errors are only logged. Optional.
	KeyFile string

	mu    sync.Mutex // guards what follows
	now   *Issuers
	cache *keyCache
}

// Set puts a configuration in force and returns its Issuers. After an error the old configuration stays in force.
func (h *Holder) Set(c *Config) (*Issuers, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	logger := h.Logger
	if logger == nil {
		logger = hclog.NewNullLogger()
	}
	if h.cache == nil {
		h.cache = newKeyCache()
		if h.KeyFile != "" {
			h.cache.persist(h.KeyFile, logger)
		}
	}
	next, err := build(c, h.now, h.cache, logger)
	if err != nil {
		return nil, err
	}
	before := h.now
	h.now = next
	before.Close(next)
	return next, nil
}

// Health returns the Health of the Issuers in force.
func (h *Holder) Health() map[string]error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.now == nil {
		return nil
	}
	return h.now.Health()
}

// FetchErrors returns, by URL, the error of each issuer whose keys could not be fetched at the last attempt. Earlier keys stay in use.
func (h *Holder) FetchErrors() map[string]error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.now == nil {
		return nil
	}
	all := make(map[string]error)
	for _, one := range h.now.issuers {
		if one.remote == nil {
			continue
		}
		if fault := one.remote.fault.Load(); fault != nil {
			all[one.config.Issuer.URL] = *fault
		}
	}
	return all
}

// Close ends the Issuers in force.
func (h *Holder) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.now.Close(nil)
	if h.cache != nil {
		h.cache.stop()
	}
	h.now, h.cache = nil, nil
}
