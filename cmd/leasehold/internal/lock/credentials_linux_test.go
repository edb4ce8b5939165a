package lock

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
)

// renewals are the scenes in which credentials change or expire.
var renewals = map[string]func(*scene){
	"ARenewedKubeconfigIsReloaded":        func(s *scene) { s.renewal(false) },
	"ARenewedTokenFileIsReloaded":         func(s *scene) { s.renewal(true) },
	"AKubeconfigThatDoesNotWorkIsNotUsed": (*scene).badRenewal,
	"AKubeconfigInAPipeIsReadOnce":        (*scene).pipedKubeconfig,
	"AnExpiringCertificateIsReported":     (*scene).expiry,
	"TwoDefaultKubeconfigsAreAnError":     (*scene).twoKubeconfigs,
	"LostFailoverIsReported":              (*scene).lostFailover,
}

// gate returns the flag for a server that accepts only the token that was last passed to accept.
func (s *scene) gate() (flag string, accept func(token string)) {
	var valid atomic.Value
	valid.Store("")
	return s.through(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Header.Get("Authorization") != fmt.Sprint("Bearer ", valid.Load()) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		r.Header.Del("Authorization")
		server.ServeHTTP(w, r)
	}), func(token string) { valid.Store(token) }
}

// edit changes the kubeconfig that a flag names.
func (s *scene) edit(flag string, change func(*api.Config)) {
	name := strings.TrimPrefix(flag, "--kubeconfig=")
	config, err := clientcmd.Load([]byte(s.read(name)))
	require.NoError(s.t, err)
	change(config)
	data, err := clientcmd.Write(*config)
	require.NoError(s.t, err)
	s.write(name, string(data))
}

func (s *scene) setUser(flag string, user api.AuthInfo) {
	s.edit(flag, func(config *api.Config) { config.AuthInfos["user"] = &user })
}

// renewal revokes a token at the moment when it writes the next.
func (s *scene) renewal(inFile bool) {
	flag, accept := s.gate()
	issue := func(token string) {
		if accept(token); inFile {
			s.write("token", token)
		} else {
			s.setUser(flag, api.AuthInfo{Token: token})
		}
	}
	s.setUser(flag, api.AuthInfo{TokenFile: "token"})
	issue("first")
	a := s.holder("work A", flag)
	b := s.start(s.shell(`KUBECONFIG=/dev/null:$1 exec leasehold lock $LEASE -- work B`, strings.TrimPrefix(flag, "--kubeconfig=")))
	b.awaitOutput("waiting")
	issue("second")
	a.awaitOutput("reloaded")
	s.awaitWorkUntil("A", guard.Now()+13*time.Second)
	s.signal(syscall.SIGUSR1, s.last("A").pid)
	assert.Zero(s.t, a.status())
	s.handOver("A", "B")
	assert.NotContains(s.t, a.Output()+b.Output(), "warning")
}

func (s *scene) badRenewal() {
	flag, accept := s.gate()
	accept("good")
	good := api.AuthInfo{Token: "good"}
	s.setUser(flag, good)
	a := s.holder("work A", flag)
	repair := func(change func(*api.Config)) {
		reloads := strings.Count(a.Output(), "reloaded")
		s.edit(flag, change)
		s.await("a reload", func() bool { return strings.Count(a.Output(), "reloaded") > reloads })
	}
	s.write("hangs", "#!/bin/sh\necho plugin runs >&2; while [ -e hang ]; do sleep 1; done")
	s.write("hang", "")
	defer os.Remove(filepath.Join(s.dir, "hang"))
	s.setUser(flag, api.AuthInfo{Exec: &api.ExecConfig{APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: "Never", Command: filepath.Join(s.dir, "hangs")}})
	a.awaitOutput("plugin runs")
	s.setUser(flag, api.AuthInfo{TokenFile: "no-such-token"})
	a.awaitOutput("no-such-token")
	s.setUser(flag, api.AuthInfo{Token: "wrong"})
	a.awaitOutput("the server rejected the credentials")
	repair(func(config *api.Config) { // as after kubectl config use-context
		config.AuthInfos["user"], config.CurrentContext = &good, "other"
		config.Contexts["other"] = &api.Context{Cluster: "missing"}
	})
	s.write(strings.TrimPrefix(flag, "--kubeconfig="), s.kubeconfig(s.address())) // it works, but at another address
	a.awaitOutput("may be for another cluster")
	s.signal(syscall.SIGUSR1, s.last("A").pid)
	assert.Zero(s.t, a.status())
}

func (s *scene) lostFailover() {
	flag := s.via(s.address())
	a := s.holder("work A", flag, "-q")
	s.edit(flag, func(config *api.Config) {
		config.Contexts["node-2"] = &api.Context{Cluster: "missing", AuthInfo: "user"}
	})
	const warning = `warning: context "node-1" will not fail over to "node-2"`
	a.awaitOutput(warning)
	s.signal(syscall.SIGUSR1, s.last("A").pid)
	assert.Zero(s.t, a.status())
	s.expect(`$L -q `+flag+` -- true`, 0, warning)
	s.expect(`$L -q --kubeconfig <(cat `+strings.TrimPrefix(flag, "--kubeconfig=")+`) -- true`, 0, warning)
}

func (s *scene) pipedKubeconfig() {
	s.expect(`mkfifo pipe; cat kubeconfig >pipe & $L --kubeconfig pipe -- sleep 5`, 0, `^$`)
	s.expect(`$L --kubeconfig <(cat kubeconfig) -- sleep 3`, 0, `^$`)
}

// certified returns a user with a self-signed certificate.
func (s *scene) certified(token string, from, to time.Duration) api.AuthInfo {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(s.t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "nightly"}, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(s.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(s.t, err)
	return api.AuthInfo{
		Token:                 token,
		ClientCertificateData: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		ClientKeyData:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	}
}

func (s *scene) expiry() {
	flag, accept := s.gate()
	accept("good")
	for _, c := range []struct {
		token    string
		from, to time.Duration
		status   int
		output   string
	}{
		{"good", -300 * day, 31 * day, 0, `^$`},
		{"good", -300 * day, 29*day + time.Hour, 0, `^[^\n]*certificate of user "nightly" expires in 29d[^\n]*\n$`},
		{"good", -time.Hour, time.Hour, 0, `^$`},
		{"", -300 * day, -time.Hour, 125, `^[^\n]*certificate of user "nightly" expired at [^\n]*\n$`},
		{"", time.Hour, 300 * day, 125, `not valid before`},
	} {
		s.setUser(flag, s.certified(c.token, c.from, c.to))
		s.expect(`$L -q `+flag+` -- true`, c.status, c.output)
	}
}

func (s *scene) twoKubeconfigs() {
	for _, dir := range []string{".leasehold", ".kube"} {
		require.NoError(s.t, os.Mkdir(filepath.Join(s.dir, dir), 0o755))
	}
	s.write(".leasehold/kubeconfig", s.read("kubeconfig"))
	s.expect(`KUBECONFIG= $L -q -- true`, 0, `^$`)
	s.write(".kube/config", "not read")
	s.expect(`KUBECONFIG= $L -q -- true`, 125, `two default kubeconfigs exist.*--kubeconfig .leasehold/kubeconfig .*--kubeconfig /\S+/.kube/config,`)
	s.expect(`KUBECONFIG= leasehold leases $LEASE >/dev/null`, 1, `two default kubeconfigs exist`)
	s.expect(`$L -q -- true && KUBECONFIG= $L -q --kubeconfig .leasehold/kubeconfig -- true`, 0, `^$`)
}
