package jwt_test

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/go-jose/go-jose.v2"

	"github.com/leasehold/leasehold/httpapi/auth/jwt"
)

func holderAt(t *testing.T, file string) *holder {
	h := openHolder(t)
	h.KeyFile = file
	return h
}

// acceptedBy reports whether a new token with that key is valid.
func (h *house) acceptedBy(t *testing.T, s *jwt.Issuers, key jose.JSONWebKey) bool {
	user, _ := s.Authenticate(sign(t, key, claims(h.URL, map[string]any{"jti": rand.Text()})))
	return user != nil
}

func TestSavedKeysOutlastARestartWhileTheirOriginIsTrusted(t *testing.T) {
	h := openHouseForBubble(t)
	key, file := h.newKey(t, "one", jose.ES256), filepath.Join(t.TempDir(), "data", "keys")
	cas := h.authority() + anotherAuthority(t)
	text := configuration(h.URL, cas)
	synctest.Test(t, func(t *testing.T) {
		require.True(t, h.acceptedBy(t, holderAt(t, file).set(text), key))
		synctest.Wait()
		require.NoError(t, os.Mkdir(filepath.Dir(file), 0o700))
		time.Sleep(2 * time.Second)
		require.FileExists(t, file)
	})
	h.down.Store(true)
	for _, c := range []struct {
		name, text string
		accepted   bool
	}{
		{"a CA was removed", configuration(h.URL, h.authority()), false},
		{"the system's CAs", configuration(h.URL, ""), false},
		{"another discovery URL", strings.Replace(text, "    audiences", "    discoveryURL: "+h.URL+"/nowhere\n    audiences", 1), false},
		{"unchanged", text, true},
		{"a CA was added", configuration(h.URL, anotherAuthority(t)+cas), true},
		{"the issuer was removed", configuration(h.URL+"/other", cas), false},
		{"and added again", text, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			assert.Equal(t, c.accepted, h.acceptedBy(t, holderAt(t, file).set(c.text), key), c.name)
		})
	}
}

func TestAWithdrawnKeyStopsWorkingAlsoAfterARestart(t *testing.T) {
	for header, every := range map[string]time.Duration{
		"no-cache": time.Minute, "max-age=0": time.Minute, "public, Max-Age=30": 30 * time.Second, "max-age=1": 5 * time.Second, "max-age=604800": 5 * time.Minute,
	} {
		h := openHouseForBubble(t)
		h.cacheControl.Store(header)
		withdrawn, kept := h.newKey(t, "one", jose.ES256), h.newKey(t, "two", jose.ES256)
		text, file := configuration(h.URL, h.authority()), filepath.Join(t.TempDir(), "keys")
		synctest.Test(t, func(t *testing.T) {
			first := holderAt(t, file)
			s := first.set(text)
			time.Sleep(time.Second)
			h.mu.Lock()
			h.keys = h.keys[1:]
			h.mu.Unlock()
			time.Sleep(every - 2*time.Second)
			assert.True(t, h.acceptedBy(t, s, withdrawn), header)
			time.Sleep(2 * time.Second)
			assert.EqualValues(t, 2, h.asked.Load(), header)
			assert.True(t, h.acceptedBy(t, s, h.newKey(t, "new", jose.ES256)), "a refresh does not delay a new key")
			assert.False(t, h.acceptedBy(t, s, withdrawn), header)
			first.Close()

			h.down.Store(true)
			s = holderAt(t, file).set(text)
			assert.False(t, h.acceptedBy(t, s, withdrawn), header)
			assert.True(t, h.acceptedBy(t, s, kept), header)
		})
	}
}

func TestAnUnusableKeyFileStopsNothing(t *testing.T) {
	h := openHouse(t)
	key := h.newKey(t, "one", jose.ES256)
	for name, prepare := range map[string]func(string) error{
		"corrupt":    func(file string) error { return os.WriteFile(file, []byte(`{"version":1,"iss`), 0o600) },
		"unwritable": func(file string) error { return os.MkdirAll(filepath.Join(file, "entry"), 0o700) },
		"hung":       func(file string) error { return syscall.Mkfifo(file, 0o600) },
	} {
		file := filepath.Join(t.TempDir(), "keys")
		require.NoError(t, prepare(file))
		holder := holderAt(t, file)
		assert.True(t, h.acceptedBy(t, holder.set(configuration(h.URL, h.authority())), key), name)
		holder.Close()
	}
}

func TestKeyFileOfVersion1IsRead(t *testing.T) {
	h := openHouse(t) // the system's CAs do not trust it
	data, err := os.ReadFile("testdata/issuer-keys-v1.json")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "keys")
	require.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(string(data), "https://127.0.0.1:1", h.URL)), 0o600))
	s := holderAt(t, file).set(configuration(h.URL, ""))
	require.Eventually(t, func() bool { return s.Health()[h.URL] == nil }, patience, 10*time.Millisecond)
}
