package setup

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// secretServer stands in for the Secrets of a kube-apiserver.
type secretServer struct {
	kubeconfig string
	mu         sync.Mutex // guards the rest; the test holds it except while the command runs
	secrets    map[string]*corev1.Secret
	written    []string
	refused    string // a write of this Secret gets a conflict
}

func newSecretServer(t *testing.T) *secretServer {
	s := &secretServer{kubeconfig: filepath.Join(t.TempDir(), "kubeconfig"), secrets: map[string]*corev1.Secret{}}
	s.mu.Lock()
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	text := "current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: %q}}]"
	require.NoError(t, os.WriteFile(s.kubeconfig, fmt.Appendf(nil, text, server.URL), 0o600))
	return s
}

func (s *secretServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	current, next := s.secrets[path.Base(r.URL.Path)], new(corev1.Secret)
	switch {
	case r.Method != "POST" && current == nil:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == "GET":
		_ = json.NewEncoder(w).Encode(current)
	case json.NewDecoder(r.Body).Decode(next) != nil, next.Name == s.refused, r.Method == "POST" && s.secrets[next.Name] != nil:
		w.WriteHeader(http.StatusConflict)
	default:
		next.ResourceVersion = "1"
		s.secrets[next.Name], s.written = next, append(s.written, next.Name)
	}
}

func (s *secretServer) run(t *testing.T, flags ...string) error {
	s.written = nil
	s.mu.Unlock()
	defer s.mu.Lock()
	_, err := program.Run(t, append([]string{"pki", "secrets", "--kubeconfig", s.kubeconfig, "--namespace=locks", "--prefix=l", "--id=n1", "--name=l.locks.svc"}, flags...)...)
	return err
}

// writes returns the Secrets that a successful run writes.
func (s *secretServer) writes(t *testing.T, flags ...string) []string {
	require.NoError(t, s.run(t, flags...))
	return s.written
}

func (s *secretServer) certificate(t *testing.T, name string) *x509.Certificate {
	pair, err := tls.X509KeyPair(s.secrets[name].Data["tls.crt"], s.secrets[name].Data["tls.key"])
	require.NoError(t, err)
	return pair.Leaf
}

func (s *secretServer) putAuthority(t *testing.T, name string, days int) {
	cert, key, err := ca.NewAuthority("own", days, time.Now())
	require.NoError(t, err)
	s.secrets[name].Labels, s.secrets[name].Data = nil, map[string][]byte{"tls.crt": cert, "tls.key": key}
}

func TestSecretsAreWrittenOnlyWhereSomethingChanged(t *testing.T) {
	s := newSecretServer(t)
	assert.Equal(t, []string{"l-ca", "l-server", "l-user-ann", "l-peer-ca", "n1-peer"}, s.writes(t, "--user=ann=operators,sre"))
	assert.ElementsMatch(t, []string{"operators", "sre"}, s.certificate(t, "l-user-ann").Subject.Organization)
	assert.Empty(t, s.writes(t, "--user=ann=operators,sre"))
	assert.Equal(t, []string{"l-user-ann"}, s.writes(t, "--user=ann"))
	s.secrets["n1-peer"].Data["tls.key"] = nil
	assert.Equal(t, []string{"n1-peer"}, s.writes(t))
	assert.Equal(t, []string{"l-server", "n2-peer"}, s.writes(t, "--id=n2", "--name=192.0.2.1"))
	assert.NoError(t, s.certificate(t, "l-server").VerifyHostname("192.0.2.1"))
	assert.NoError(t, s.certificate(t, "n2-peer").CheckSignatureFrom(s.certificate(t, "l-peer-ca")))
}

func TestSecretsAreRenewedInTheirLastThird(t *testing.T) {
	s := newSecretServer(t)
	s.writes(t)
	pair, err := tls.X509KeyPair(s.secrets["l-peer-ca"].Data["tls.crt"], s.secrets["l-peer-ca"].Data["tls.key"])
	require.NoError(t, err)
	by, err := ca.AuthorityOf(ca.KeyPair{}, &pair, nil)
	require.NoError(t, err)
	for age, want := range map[time.Duration][]string{59 * ca.Day: nil, 61 * ca.Day: {"n1-peer"}, 91 * ca.Day: {"n1-peer"}, -ca.Day: {"n1-peer"}} {
		data := s.secrets["n1-peer"].Data
		data["tls.crt"], data["tls.key"], err = by.Issue(ca.PeerTemplate("n1"), 90, time.Now().Add(-age))
		require.NoError(t, err)
		assert.Equal(t, want, s.writes(t), age)
	}
}

func TestSecretsFollowAnAuthorityOfTheUser(t *testing.T) {
	s := newSecretServer(t)
	s.writes(t)
	other := s.secrets["l-ca"].Data["tls.crt"]
	s.putAuthority(t, "l-ca", 10)
	assert.Equal(t, []string{"l-server"}, s.writes(t))
	assert.False(t, s.certificate(t, "l-server").NotAfter.After(s.certificate(t, "l-ca").NotAfter))

	both := slices.Concat(s.secrets["l-ca"].Data["tls.crt"], other)
	s.secrets["l-ca"].Data["tls.crt"] = both
	s.writes(t)
	assert.Equal(t, both, s.secrets["l-server"].Data["ca.crt"])
}

func TestSecretsNeverReplaceAnAuthorityOrWhatOthersMade(t *testing.T) {
	for want, spoil := range map[string]func(*secretServer){
		"its CA secret l-peer-ca does not": func(s *secretServer) { delete(s.secrets, "l-peer-ca") },
		"secret l-peer-ca: tls: failed":    func(s *secretServer) { s.secrets["l-peer-ca"].Data = nil },
		"not a CA certificate":             func(s *secretServer) { s.secrets["l-peer-ca"].Data = s.secrets["n1-peer"].Data },
		"contain the same CA":              func(s *secretServer) { s.secrets["l-peer-ca"].Data = s.secrets["l-ca"].Data },
		"is valid only until":              func(s *secretServer) { s.putAuthority(t, "l-peer-ca", 0) },
		"does not manage it":               func(s *secretServer) { s.secrets["n1-peer"].Labels = nil },
	} {
		s := newSecretServer(t)
		s.writes(t)
		spoil(s)
		assert.ErrorContains(t, s.run(t, "--user=new"), want)
		assert.Empty(t, s.written, want)
	}
}

func TestSecretsHoldNothingOfAnAuthorityThatWasNotStored(t *testing.T) {
	s := newSecretServer(t)
	s.refused = "l-peer-ca"
	assert.ErrorContains(t, s.run(t), "write secret l-peer-ca")
	s.refused = ""
	assert.Equal(t, []string{"l-peer-ca", "n1-peer"}, s.writes(t))
}

func TestSecretsRejectBadFlags(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	s := newSecretServer(t)
	for flag, want := range map[string]string{
		"--namespace=":               "--namespace is required",
		"--namespace=a/b":            `invalid namespace "a/b"`,
		"--prefix=L":                 `--prefix: "L" is invalid`,
		"--id=n1":                    "more than once",
		"--id=N_2":                   "invalid Secret name",
		"--user==sre":                "invalid Secret name",
		"--name=a_b":                 "DNS name or an IP address",
		"--days=0":                   "--days: 0 is out of range",
		"--kubeconfig=":              "--kubeconfig: required",
		"--kubeconfig=" + os.DevNull: "set current-context",
	} {
		assert.ErrorContains(t, s.run(t, flag), want, flag)
		assert.Empty(t, s.written, flag)
	}
}

func TestSecretsGoToTheClusterOfTheContextFlag(t *testing.T) {
	s := newSecretServer(t)
	text := bytes.Replace(fileData(t, s.kubeconfig), []byte("current-context: c"), []byte("current-context: gone"), 1)
	require.NoError(t, os.WriteFile(s.kubeconfig, text, 0o600))
	assert.ErrorContains(t, s.run(t, "--context=other"), `context "other" does not exist`)
	assert.ErrorContains(t, s.run(t, "--context=c", "--kubeconfig="), "--context requires --kubeconfig")
	assert.NotEmpty(t, s.writes(t, "--context=c", "-n", "locks"))
}

func TestSecretsReplaceARevokedCertificateOnce(t *testing.T) {
	s := newSecretServer(t)
	flags := []string{"--user=ann", "--user=bob", "--revocation-secret=revoked"}
	assert.ErrorContains(t, s.run(t, flags...), `secret "revoked" does not exist`)
	s.writes(t, flags[:2]...)
	s.secrets["revoked"] = s.secrets["l-ca"].DeepCopy()
	for line, want := range map[string][]string{
		"user ann " + time.Now().Add(-time.Minute).Format(time.RFC3339Nano): {"l-user-ann"},
		revocation.Fingerprint(s.certificate(t, "l-user-bob")):              {"l-user-bob"},
		revocation.Fingerprint(s.certificate(t, "n1-peer")):                 {"n1-peer"},
		"user ann\nuser n1\nuser bob 2999-01-01T00:00:00Z":                  nil,
	} {
		s.secrets["revoked"].Data[revocation.SecretKey] = []byte(line)
		assert.Equal(t, want, s.writes(t, flags...), line)
		assert.Empty(t, s.writes(t, flags...), line)
	}
}
