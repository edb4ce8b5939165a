package setup

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// standIn responds as node n1 does to the commands that ask the nodes.
type standIn struct {
	t       *testing.T
	firstCA string // its subject

	mu      sync.Mutex // guards the fields below
	tls     *tls.Config
	revoked []string
	users   []admin.User // of the first CA
	failing bool         // to list the users
	partial bool         // its list of users is incomplete
	status  admin.NodeStatus
}

// withStandIn runs init and then a test in simulated time, which advances only while no connection is open. All nodes but n1 fail every request.
func withStandIn(t *testing.T, nodes int, test func(*testing.T, *standIn)) {
	t.Chdir(t.TempDir())
	n := &standIn{}
	server := httptest.NewUnstartedServer(n)
	server.Config.SetKeepAlivesEnabled(false)
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (config *tls.Config, _ error) {
		n.locked(func() { config = n.tls })
		return config, nil
	}}
	server.StartTLS()
	defer server.Close()
	hosts := []string{server.Listener.Addr().String()}
	for len(hosts) < nodes {
		other := httptest.NewServer(nil) // without TLS
		defer other.Close()
		if address := other.Listener.Addr().String(); !strings.HasSuffix(address, hosts[0][len(hosts[0])-2:]) { // a node also uses PORT+100 and PORT+200
			hosts = append(hosts, address)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		run(t, "init --no-package "+strings.Join(hosts, " "))
		n.t, n.firstCA = t, ca.CertificatesIn(fileData(t, "pki/ca.crt"))[0].Subject.String()
		n.deliver()
		test(t, n)
	})
}

// deliver gives the stand-in its current certificate and CAs. It takes a second, which orders the records of certificates.
func (n *standIn) deliver() {
	time.Sleep(time.Second)
	config := &tls.Config{
		Certificates: []tls.Certificate{load(n.t, ca.KeyPairAt("pki/n1/server"))},
		ClientAuth:   tls.RequestClientCert, ClientCAs: pool(n.t, "pki/n1/ca.crt"),
	}
	peer := admin.Certificate{Name: "peer", Expires: load(n.t, ca.KeyPairAt("pki/n1/peer")).Leaf.NotAfter}
	n.locked(func() { n.tls, n.status.Certificates = config, []admin.Certificate{peer} })
}

func (n *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r.URL.Path == admin.StatusPath {
		_ = json.NewEncoder(w).Encode(n.status)
		return
	}
	if n.failing {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	list := admin.UserList{Time: time.Now(), Revoked: n.revoked, Incomplete: n.partial}
	if r.FormValue("issuer") == n.firstCA {
		list.Users = n.users
	}
	_ = json.NewEncoder(w).Encode(list) // the command reports a missing response
}

func (n *standIn) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// refuses checks that a command fails and changes no file.
func refuses(t *testing.T, line, message string) {
	t.Helper()
	before := filesHere(t)
	_, err := program.Run(t, strings.Fields(line)...)
	require.ErrorContains(t, err, message, line)
	require.Equal(t, before, filesHere(t), line)
}

func TestOutdatedDirectoryReplacesNoCertificateThatANodeHasRevoked(t *testing.T) {
	withStandIn(t, 2, func(t *testing.T, n *standIn) {
		run(t, "kubeconfig --user alice")
		run(t, "kubeconfig --user moved")
		time.Sleep(time.Second)
		for _, path := range []string{adminFile, "alice.kubeconfig", "moved.kubeconfig"} {
			age(t, "pki", path, 5)
			n.locked(func() { n.revoked = append(n.revoked, revocation.Fingerprint(certificateAt(t, path))) })
		}
		require.NoError(t, os.Remove("moved.kubeconfig"))
		own, alice := certificateAt(t, adminFile), certificateAt(t, "alice.kubeconfig")

		refuses(t, "pki rotate start --force", "pki lacks the revocation of")
		refuses(t, "pki bundle n2", "pki lacks the revocation of")
		refuses(t, "kubeconfig --user alice --force", `the certificate of user "alice" is revoked`)
		for _, command := range []string{"pki renew --clients", "pki renew --if-due", "pki renew", "init --remove n2"} {
			assert.Contains(t, messages(t, command), "whose certificate is revoked on the nodes", command)
			assert.True(t, own.Equal(certificateAt(t, adminFile)), command)
			assert.True(t, alice.Equal(certificateAt(t, "alice.kubeconfig")), command)
			assert.NoFileExists(t, "moved.kubeconfig", command)
		}
	})
}

func TestRotationGoesOnOnlyAfterTheNodesHaveThePreviousPhase(t *testing.T) {
	withStandIn(t, 1, func(t *testing.T, n *standIn) {
		run(t, "pki rotate start")
		refuses(t, "pki rotate switch", "node n1 does not trust the new CA yet")
		n.deliver()
		run(t, "pki rotate switch")
		refuses(t, "pki rotate finish", "node n1 does not use its new peer certificate yet")
		n.deliver()
		run(t, "pki rotate finish")
		refuses(t, "pki rotate switch", `the next phase is "finish"`)
		refuses(t, "pki rotate finish", "node n1 does not serve a certificate from the new CA yet")
		n.deliver()
		run(t, "pki rotate finish")
		refuses(t, "pki rotate finish", `the next phase is "start"`)
	})
}

func TestRotationFinishesOnlyIfNobodyUsesTheOldCA(t *testing.T) {
	withStandIn(t, 1, func(t *testing.T, n *standIn) {
		run(t, "kubeconfig --user app")
		for _, command := range []string{
			"pki rotate start", "pki rotate switch",
			"kubeconfig --user app --lock job --out spare --force", "pki revoke spare", // its other certificate stays valid
		} {
			run(t, command)
			n.deliver()
		}
		n.locked(func() { n.failing = true })
		refuses(t, "pki rotate finish", "the check for users of the old CA failed")
		n.locked(func() { n.failing, n.users = false, []admin.User{{Name: "app", Connected: true, LastUsed: time.Now()}} })
		refuses(t, "pki rotate finish", "these users still use the old CA")
		n.locked(func() { n.users = []admin.User{{Name: "app", LastUsed: time.Now().Add(-12 * time.Hour)}} })
		refuses(t, "pki rotate finish", `user "app" (last used at`)
		run(t, "pki revoke --user app")
		n.locked(func() { n.partial = true })
		refuses(t, "pki rotate finish", "too many users to list")
		n.locked(func() { n.partial = false })
		run(t, "pki rotate finish")
	})
}

func TestRotationWithoutTheOldKeySwitchesOnlyIfNobodyUsesTheOldCA(t *testing.T) {
	withStandIn(t, 1, func(t *testing.T, n *standIn) {
		require.NoError(t, os.Remove("pki/ca.key"))
		run(t, "pki rotate start --lost-keys")
		n.deliver()
		n.locked(func() { n.users = []admin.User{{Name: "app", Connected: true, LastUsed: time.Now()}} })
		refuses(t, "pki rotate switch", "these users still use the old CA")
	})
}
