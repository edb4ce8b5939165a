package jwt

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"k8s.io/apiserver/pkg/apis/apiserver"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/httpapi/pemfile"
)

const (
	// diskWait bounds the wait for the file at the start and at the end. Nothing else waits for it.
	diskWait = 500 * time.Millisecond
	// saveRetry is the pause after a failed write. A new node's directory does not exist at first.
	saveRetry = time.Second

	keyFileVersion = 1
	maxKeyFile     = 64 * maxDocument // a configuration has at most 64 issuers
)

// keyFile is the format of Holder.KeyFile.
type keyFile struct {
	Version int                   `json:"version"`
	Issuers map[string]cachedKeys `json:"issuers"` // by URL
}

type cachedKeys struct {
	origin
	publishedKeys
}

// origin is how an issuer's keys are fetched.
type origin struct {
	Discovery string   `json:"discoveryURL"`
	CAs       []string `json:"certificateAuthorities"` // SHA-256 fingerprints, or "system"
}

func originOf(issuer apiserver.Issuer) origin {
	o := origin{Discovery: issuer.DiscoveryURL}
	if o.Discovery == "" {
		o.Discovery = strings.TrimSuffix(issuer.URL, "/") + "/.well-known/openid-configuration"
	}
	if issuer.CertificateAuthority == "" {
		o.CAs = []string{"system"}
		return o
	}
	all, _ := pemfile.Certificates([]byte(issuer.CertificateAuthority)) // newTransport has checked them
	for _, ca := range all {
		o.CAs = append(o.CAs, fmt.Sprintf("%x", sha256.Sum256(ca.Raw)))
	}
	return o
}

// trusts reports whether keys from an earlier origin are still valid. A CA that was removed may have vouched for an impostor.
func (o origin) trusts(earlier origin) bool {
	return o.Discovery == earlier.Discovery && len(earlier.CAs) > 0 &&
		!slices.ContainsFunc(earlier.CAs, func(ca string) bool { return !slices.Contains(o.CAs, ca) })
}

// keyCache keeps the last keys of each issuer across changes of the configuration, and with persist across restarts.
type keyCache struct {
	changed chan struct{} // has an element while the file is outdated
	stop    func()        // ends persist

	mu      sync.Mutex // guards what follows; never held across I/O
	issuers map[string]cachedKeys
	wanted  map[string]bool // the configured URLs; nil before the first configuration
}

func newKeyCache() *keyCache {
	return &keyCache{changed: make(chan struct{}, 1), stop: func() {}, issuers: make(map[string]cachedKeys)}
}

// get returns the keys of an issuer, or nil.
func (c *keyCache) get(url string, from origin) *keySet {
	c.mu.Lock()
	defer c.mu.Unlock()
	cached := c.issuers[url]
	if !from.trusts(cached.origin) {
		return nil
	}
	if set := cached.usable(); len(set.keys) > 0 {
		return set
	}
	return nil
}

func (c *keyCache) put(url string, keys cachedKeys) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !reflect.DeepEqual(c.issuers[url], keys) {
		c.issuers[url] = keys
		c.markChanged()
	}
}

// retain forgets the issuers whose keys a configuration does not fetch.
func (c *keyCache) retain(config *Config) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wanted = make(map[string]bool)
	for _, entry := range config.JWT {
		c.wanted[entry.Issuer.URL] = config.keys[entry.Issuer.URL] == nil
	}
	c.prune()
}

// prune applies wanted. The caller holds c.mu.
func (c *keyCache) prune() {
	for url := range c.issuers {
		if c.wanted != nil && !c.wanted[url] {
			delete(c.issuers, url)
			c.markChanged()
		}
	}
}

func (c *keyCache) markChanged() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// persist loads a file, and keeps it up to date until stop is called. If the disk hangs, its goroutine outlives stop.
func (c *keyCache) persist(path string, logger hclog.Logger) {
	ctx, cancel := context.WithCancel(context.Background())
	loaded, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		if err := c.load(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			logger.Warn("ignoring the cached keys of JWT issuers: failed to read the cache file", "file", path, "error", err)
		}
		close(loaded)
		c.saveChanges(ctx, path, logger)
	}()
	await := func(done <-chan struct{}) {
		select {
		case <-done:
		case <-time.After(diskWait):
			logger.Warn("continuing without the cached keys of JWT issuers: reading the cache file is too slow", "file", path)
		}
	}
	await(loaded)
	c.stop = func() {
		cancel()
		await(stopped)
	}
}

func (c *keyCache) load(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	saved := keyFile{}
	if err := json.NewDecoder(io.LimitReader(file, maxKeyFile)).Decode(&saved); err != nil {
		return err
	}
	if saved.Version != keyFileVersion {
		return fmt.Errorf("unsupported key cache version %d", saved.Version)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for url, keys := range saved.Issuers {
		if _, fetched := c.issuers[url]; !fetched {
			c.issuers[url] = keys
		}
	}
	c.prune()
	return nil
}

// saveChanges writes the file after each change, including one that is pending when ctx ends.
func (c *keyCache) saveChanges(ctx context.Context, path string, logger hclog.Logger) {
	var retry <-chan time.Time
	for last, logged := false, false; !last; {
		select {
		case <-c.changed:
		case <-retry:
		case <-ctx.Done():
			if last = true; retry == nil && len(c.changed) == 0 {
				return
			}
		}
		err := c.save(path)
		if err == nil {
			retry, logged = nil, false
			continue
		}
		retry = time.After(saveRetry)
		if !logged && !errors.Is(err, fs.ErrNotExist) {
			logged = true
			logger.Warn("failed to save the keys of JWT issuers; retrying", "file", path, "error", err)
		}
	}
}

func (c *keyCache) save(path string) error {
	c.mu.Lock()
	current := keyFile{keyFileVersion, maps.Clone(c.issuers)}
	c.mu.Unlock()
	data, err := json.Marshal(current)
	if err == nil {
		err = durable.WriteShared(path, append(data, '\n'))
	}
	if err != nil {
		_ = os.Remove(path) // it may have a withdrawn key; this works on a full disk
	}
	return err
}
