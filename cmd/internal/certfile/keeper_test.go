package certfile

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// authority signs the certificates of the tests.
type authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	pem         []byte
}

func newAuthority(t *testing.T) *authority {
	a := &authority{}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "authority"}, NotAfter: time.Now().Add(365 * 24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	a.pem, a.key = a.sign(t, template)
	block, _ := pem.Decode(a.pem)
	var err error
	a.certificate, err = x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	return a
}

func (a *authority) sign(t *testing.T, template *x509.Certificate) ([]byte, *ecdsa.PrivateKey) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	parent, signer := a.certificate, a.key
	if parent == nil {
		parent, signer = template, key
	}
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), key
}

// issue returns a certificate in PEM and its key.
func (a *authority) issue(t *testing.T, name string, lives time.Duration) (cert, key []byte) {
	cert, private := a.sign(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotAfter: time.Now().Add(lives),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	der, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return cert, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// desk is a Keeper whose files the test writes, and what it logs.
type desk struct {
	*Keeper
	dir     string
	ca, own *authority // of the API and of the peers
	log     *journal
}

// journal is a log that can be read while it is written.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

const day = 24 * time.Hour

func openDesk(t *testing.T) *desk {
	d := &desk{dir: t.TempDir(), ca: newAuthority(t), own: newAuthority(t), log: &journal{}}
	d.writePair(t, "server", d.ca, "localhost", 100*day)
	d.writePair(t, "peer", d.own, "n1", 100*day)
	d.write(t, "ca.crt", d.ca.pem)
	d.write(t, "peer-ca.crt", d.own.pem)
	keeper, err := Open(d.settings())
	require.NoError(t, err)
	d.Keeper = keeper
	return d
}

func (d *desk) settings() Config {
	at := func(flag, name string) File { return File{flag, filepath.Join(d.dir, name)} }
	return Config{
		ID: "n1", Cert: at("tls-cert-file", "server.crt"), Key: at("tls-private-key-file", "server.key"), ClientCA: at("client-ca-file", "ca.crt"),
		PeerCert: at("peer-cert-file", "peer.crt"), PeerKey: at("peer-key-file", "peer.key"), PeerCA: at("peer-ca-file", "peer-ca.crt"),
		MinVersion: tls.VersionTLS13, Logger: hclog.New(&hclog.LoggerOptions{Output: d.log}),
	}
}

func (d *desk) write(t *testing.T, name string, data []byte) {
	require.NoError(t, os.WriteFile(filepath.Join(d.dir, name), data, 0o600))
}

func (d *desk) writePair(t *testing.T, name string, by *authority, subject string, lives time.Duration) {
	cert, key := by.issue(t, subject, lives)
	d.write(t, name+".crt", cert)
	d.write(t, name+".key", key)
}

// told returns the keeper's metrics as /metrics shows them.
func (d *desk) told(t *testing.T) string {
	registry := prometheus.NewRegistry()
	require.NoError(t, registry.Register(d))
	answer := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
	return answer.Body.String()
}

// look is one poll of Run.
func (k *Keeper) look() {
	k.files.Poll()
	k.review()
}

// reload is what Run does after Reload.
func (k *Keeper) reload() {
	k.files.ReadNow()
	k.review()
}

// settle calls look twice, after which a change is in use.
func (d *desk) settle() {
	d.look()
	d.look()
}

// serve starts a server that answers 200 to clients with a certificate of a present authority, and 401 to others.
func (d *desk) serve(t *testing.T) *httptest.Server {
	known := auth.New(nil, false)
	known.Authorities = d.ClientAuthorities
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, _ := known.Authenticate(r); user == nil {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	server.TLS = d.API()
	server.Config.ConnContext = auth.Connection
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

// client returns a client with a certificate that by signed. It keeps its connections and TLS sessions.
func (d *desk) client(t *testing.T, by *authority, trusting ...*authority) *http.Client {
	cert, key := by.issue(t, "alice", day)
	pair, err := tls.X509KeyPair(cert, key)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	for _, a := range trusting {
		roots.AddCert(a.certificate)
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{
		RootCAs: roots, ServerName: "localhost", ClientSessionCache: tls.NewLRUClientSessionCache(4),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
	}}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

func ask(t *testing.T, client *http.Client, server *httptest.Server) (int, error) {
	answer, err := client.Get(server.URL)
	if err != nil {
		return 0, err
	}
	require.NoError(t, answer.Body.Close())
	return answer.StatusCode, nil
}

func TestServingCertificateChangesWithoutARestart(t *testing.T) {
	d := openDesk(t)
	server, next := d.serve(t), newAuthority(t)
	_, err := ask(t, d.client(t, d.ca, next), server)
	require.Error(t, err)
	d.writePair(t, "server", next, "localhost", 10*day)
	d.settle()
	code, err := ask(t, d.client(t, d.ca, next), server)
	require.NoError(t, err)
	assert.Equal(t, http.StatusOK, code)
}

// TestClientAuthorityChangesWithoutARestart performs a rotation. The clients keep their connections all the time.
func TestClientAuthorityChangesWithoutARestart(t *testing.T) {
	d := openDesk(t)
	server, next := d.serve(t), newAuthority(t)
	former, later := d.client(t, d.ca, d.ca), d.client(t, next, d.ca)
	code, err := ask(t, former, server)
	require.NoError(t, err)
	assert.Equal(t, http.StatusOK, code)
	code, err = ask(t, later, server)
	require.NoError(t, err)
	assert.Equal(t, http.StatusUnauthorized, code, "not known yet")

	d.write(t, "ca.crt", append(bytes.Clone(d.ca.pem), next.pem...))
	d.settle()
	for _, client := range []*http.Client{former, later} {
		code, err = ask(t, client, server)
		require.NoError(t, err)
		assert.Equal(t, http.StatusOK, code, "both are known")
	}

	d.write(t, "ca.crt", next.pem)
	d.settle()
	code, err = ask(t, later, server)
	require.NoError(t, err)
	assert.Equal(t, http.StatusOK, code)
	code, err = ask(t, former, server)
	require.NoError(t, err)
	assert.Equal(t, http.StatusUnauthorized, code, "over the connection that was made before")
	former.CloseIdleConnections()
	code, err = ask(t, former, server)
	require.NoError(t, err)
	assert.Equal(t, http.StatusUnauthorized, code, "over a new one")
}

func TestOlderTLSIsForThoseWhoAllowIt(t *testing.T) {
	for text, want := range map[string]bool{"VersionTLS12": true, "VersionTLS13": false} {
		d := openDesk(t)
		var err error
		d.config.MinVersion, err = MinVersion(text)
		require.NoError(t, err)
		client := d.client(t, d.ca, d.ca)
		client.Transport.(*http.Transport).TLSClientConfig.MaxVersion = tls.VersionTLS12
		_, err = ask(t, client, d.serve(t))
		assert.Equal(t, want, err == nil, "%s: %v", text, err)
	}
	_, err := MinVersion("VersionTLS11")
	assert.ErrorContains(t, err, "VersionTLS12")
}

// TestWhatCannotBeUsedChangesNothing tries each kind of invalid change.
func TestWhatCannotBeUsedChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		spoil     func(t *testing.T, d *desk)
		complaint string
	}{
		"half a certificate":        {func(t *testing.T, d *desk) { d.write(t, "server.crt", d.ca.pem[:200]) }, "server.crt (--tls-cert-file): line 1: invalid PEM block"},
		"no certificate":            {func(t *testing.T, d *desk) { d.write(t, "server.crt", nil) }, "server.crt (--tls-cert-file): contains no PEM"},
		"another's key":             {func(t *testing.T, d *desk) { _, key := d.ca.issue(t, "x", day); d.write(t, "server.key", key) }, "does not match the key in"},
		"half a key":                {func(t *testing.T, d *desk) { d.write(t, "server.key", []byte("-----BEGIN PRIVATE KEY-----\nMIGH")) }, "server.key (--tls-private-key-file)"},
		"no file":                   {func(t *testing.T, d *desk) { require.NoError(t, os.Remove(filepath.Join(d.dir, "server.key"))) }, "no such file"},
		"a key in its place":        {func(t *testing.T, d *desk) { _, key := d.ca.issue(t, "x", day); d.write(t, "ca.crt", key) }, "ca.crt (--client-ca-file): line 1: contains a PRIVATE KEY"},
		"half of two authorities":   {func(t *testing.T, d *desk) { d.write(t, "ca.crt", append(bytes.Clone(d.ca.pem), d.own.pem[:99]...)) }, "invalid PEM block"},
		"without end":               {func(t *testing.T, d *desk) { d.write(t, "ca.crt", bytes.Repeat([]byte("x"), 2<<20)) }, "larger than"},
		"an expired certificate":    {func(t *testing.T, d *desk) { d.writePair(t, "server", d.ca, "localhost", -time.Hour) }, "server.crt (--tls-cert-file): certificate expired"},
		"another node's":            {func(t *testing.T, d *desk) { d.writePair(t, "peer", d.own, "n2", day) }, "not for this node, n1"},
		"another authority's":       {func(t *testing.T, d *desk) { d.writePair(t, "peer", d.ca, "n1", day) }, "not signed by a CA in " + "PEERCA"},
		"own authority gone":        {func(t *testing.T, d *desk) { d.write(t, "peer-ca.crt", d.ca.pem) }, "not signed by a CA in " + "PEERCA"},
		"an expired one for a peer": {func(t *testing.T, d *desk) { d.writePair(t, "peer", d.own, "n1", -time.Hour) }, "peer.crt (--peer-cert-file): certificate expired"},
	} {
		t.Run(name, func(t *testing.T) {
			d := openDesk(t)
			server, peer, client := d.server.current.Load(), d.peer.current.Load(), d.authorities()
			c.spoil(t, d)
			d.look()
			assert.Empty(t, d.log.String(), "it may be being written")
			d.look()
			d.look()
			assert.Same(t, server, d.server.current.Load())
			assert.Same(t, peer, d.peer.current.Load())
			assert.Same(t, client, d.authorities())
			complaint := strings.ReplaceAll(c.complaint, "PEERCA", filepath.Join(d.dir, "peer-ca.crt"))
			_, cause, _ := strings.Cut(d.log.String(), " error=")
			assert.Equal(t, 1, strings.Count(cause, complaint), d.log.String())
			assert.NotContains(t, d.log.String(), "MIGH", "keys are not told")
			assert.Contains(t, d.log.String(), "[ERROR]")
			told := d.told(t)
			assert.Equal(t, 2, strings.Count(told, "} 1\n"), "one failure, one that is stale: %s", told)
		})
	}
}

func (d *desk) authorities() *Authorities { return d.Keeper.client.current.Load() }

func TestMendedFilesAreTakenUp(t *testing.T) {
	d := openDesk(t)
	d.write(t, "server.crt", []byte("half"))
	d.settle()
	require.Len(t, d.Unusable(), 1)
	before := d.server.current.Load()
	d.writePair(t, "server", d.ca, "localhost", day)
	d.settle()
	assert.Empty(t, d.Unusable())
	assert.NotSame(t, before, d.server.current.Load())
}

// TestLinksThatAreTurnedAreNoticed changes the files as kubelet does with mounted secrets: by replacing links. The new files may have the
// same modification time, to the second, and the same length as the old ones.
func TestLinksThatAreTurnedAreNoticed(t *testing.T) {
	d := openDesk(t)
	next := newAuthority(t)
	at := time.Now().Add(-time.Hour)
	for name, data := range map[string][]byte{"one": d.ca.pem, "two": next.pem} {
		require.NoError(t, os.Mkdir(filepath.Join(d.dir, name), 0o700))
		d.write(t, name+"/ca.crt", data)
		require.NoError(t, os.Chtimes(filepath.Join(d.dir, name, "ca.crt"), at, at))
	}
	require.NoError(t, os.Remove(filepath.Join(d.dir, "ca.crt")))
	require.NoError(t, os.Symlink("..data/ca.crt", filepath.Join(d.dir, "ca.crt")))
	turn := func(to string) {
		require.NoError(t, os.Symlink(to, filepath.Join(d.dir, "..tmp")))
		require.NoError(t, os.Rename(filepath.Join(d.dir, "..tmp"), filepath.Join(d.dir, "..data")))
		d.settle()
	}
	turn("one")
	assert.True(t, d.authorities().certificates[0].Equal(d.ca.certificate))
	turn("two")
	assert.True(t, d.authorities().certificates[0].Equal(next.certificate))
}

func TestAllThatPeersKnowEachOtherByCanChangeAtOnce(t *testing.T) {
	d := openDesk(t)
	next := newAuthority(t)
	d.writePair(t, "peer", next, "n1", day)
	d.write(t, "peer-ca.crt", next.pem)
	d.settle()
	assert.Empty(t, d.Unusable())
	assert.True(t, d.peer.current.Load().authorities.certificates[0].Equal(next.certificate))
}

func TestWhatIsWrongAtTheStartNamesFlagAndFile(t *testing.T) {
	d := openDesk(t)
	d.writePair(t, "peer", d.own, "n2", day)
	_, err := Open(d.settings())
	require.ErrorContains(t, err, "peer.crt (--peer-cert-file): is issued for [\"n2\"], not for this node, n1")
	d.writePair(t, "peer", d.own, "n1", -time.Hour)
	d.writePair(t, "server", d.ca, "localhost", -time.Hour)
	_, err = Open(d.settings())
	require.NoError(t, err, "a node with expired certificates can be given new ones")
}

func TestCertificatesThatEndSoonAreToldOnceADay(t *testing.T) {
	d := openDesk(t)
	d.look()
	assert.Empty(t, d.log.String())
	d.writePair(t, "server", d.ca, "localhost", 29*day)
	d.settle()
	count := func() int { return strings.Count(d.log.String(), "certificate expires soon") }
	require.Equal(t, 1, count(), d.log.String())
	assert.Contains(t, d.log.String(), "server.crt (--tls-cert-file)")
	d.look()
	assert.Equal(t, 1, count())
	now := time.Now()
	for hours := range 48 {
		d.now = func() time.Time { return now.Add(time.Duration(hours) * time.Hour) }
		d.look()
	}
	assert.Equal(t, 2, count())
	d.now = func() time.Time { return now.Add(30 * day) }
	d.look()
	assert.Contains(t, d.log.String(), "certificate has expired")

	told := d.told(t)
	for _, name := range []string{"server", "peer", "client-ca", "peer-ca"} {
		assert.Contains(t, told, `certificate="`+name+`"`)
	}
	assert.Regexp(t, `certificate="server"} -[01]\.`, told)
}

func TestRunTakesUpChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openDesk(t)
		go d.Run(t.Context())
		before := d.server.current.Load()
		d.writePair(t, "server", d.ca, "localhost", 20*day)
		time.Sleep(3 * time.Second)
		assert.NotSame(t, before, d.server.current.Load())
		assert.Contains(t, d.log.String(), "certificate expires soon")
	})
}

func TestReloadTakesUpChangesWithoutASecondLook(t *testing.T) {
	d := openDesk(t)
	before := d.server.current.Load()
	d.reload()
	assert.Equal(t, 3, strings.Count(d.log.String(), "files are unchanged"), d.log.String())
	d.writePair(t, "server", d.ca, "localhost", 50*day)
	d.write(t, "ca.crt", d.ca.pem[:200])
	d.reload()
	assert.NotSame(t, before, d.server.current.Load())
	assert.Contains(t, d.log.String(), "reloaded changed files: certificate=server")
	assert.Contains(t, d.log.String(), "failed to reload changed files")
	d.reload()
	assert.Equal(t, 2, strings.Count(d.log.String(), "failed to reload changed files"), "each reload tells")
}
