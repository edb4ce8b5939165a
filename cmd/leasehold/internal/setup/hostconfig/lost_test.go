package hostconfig

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// fetch writes the exports of hosts as the steps of init --adopt do, and returns the command that adopts them.
func (s site) fetch(hosts string) string {
	s.Helper()
	command := strings.ReplaceAll(s.adopt(hosts), ".json", ".leasehold-export")
	s.sh(`for f in ?.json; do mv $f ${f%.json}.leasehold-export; done`)
	return command
}

func TestRebuiltDirectoryChangesNothingOnTheHosts(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("pki init --dir k/etcd")
	s.run("init --kubeadm=k --name lb:6443 a e b")
	s.run("init --replace n2 c")
	cert, _, err := ca.NewAuthority("partner", 9, time.Now())
	require.NoError(t, err)
	for name, line := range map[string]string{
		"rights/team.yaml": binding("ann"), "tokens.csv": token, "serve.yaml": "log-level: debug", "n3/serve.yaml": "max-watches: 7", "ca.crt": string(cert),
	} {
		s.add("pki/config/"+name, line)
	}
	s.deliver("pki revoke --user gone --force")
	revoked := s.revoked("a").Entries()
	const files = "find ?/etc -type f ! -name bundle.json ! -name revoked.txt ! -name serve.yaml ! -name '*.tar' -exec cksum {} + | sort; sort ?/etc/*/serve.yaml"
	before := s.sh(files)

	s.sh("rm -r pki admin.kubeconfig")
	s.run("init --adopt --kubeadm=k --name lb:6443 c ops@b a")
	s.run(s.fetch("abc"))
	s.run(s.fetch("abc"))
	assert.NotContains(t, s.deliver("config bundle"), "RESTART")
	assert.Equal(t, before, s.sh(files))
	assert.Equal(t, revoked, s.revoked("a").Entries())
	assert.Contains(t, s.sh("cat pki/config/ca.crt"), string(cert), "a rotation keeps this CA")
	assert.Contains(t, s.sh("cat pki/cluster.yaml"), "sshUser: ops")
	s.refuses("init --join x --replace n2", "already marked as retired")
}

func TestRebuildRefusesToGuessOrOverwrite(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.refuses("init --adopt a b c", "pki/cluster.yaml exists")
	s.sh("rm -r pki admin.kubeconfig")
	s.refuses("init --adopt --join a", "can be combined only with")
	s.run("init d")
	s.install(".tar", "d")
	s.sh("rm -r pki")
	s.run("init --adopt a d")
	s.refuses(s.fetch("a"), "d:7443 has not exported its settings")
	s.refuses(s.fetch("ad"), "not in the same cluster")

	s.run("init --adopt a b")
	s.edit("b", "rights/team.yaml", binding("ann"))
	s.refuses(s.fetch("ab"), "rights/team.yaml: version 1 in n2; missing in n1")
	s.run(s.fetch("ab") + " --prefer n2")
	assert.FileExists(t, "pki/config/rights/team.yaml")
}

func TestRotationWithoutTheOldKeysCutsNobodyOff(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.run("kubeconfig --user app --lock app")
	old, _ := s.client("app.kubeconfig")
	trusts := func(cas string, cert []byte) bool { return bundle.Trusts([]byte(cas), cert) }
	s.sh("rm -r pki admin.kubeconfig")
	s.run("init --adopt a b") // c is down
	s.run(s.fetch("ab"))
	s.refuses("kubeconfig --user new", "see `leasehold pki rotate")
	s.refuses("pki rotate start", "add --lost-keys")

	s.run("pki rotate start --lost-keys")
	app, _ := s.client("app.kubeconfig")
	assert.Equal(t, old, app, "the nodes do not trust the new CA yet")
	s.install(".bundle", "ab")
	admin, cas := s.client("admin.kubeconfig")
	assert.True(t, trusts(s.read("a", "ca.crt"), admin) && trusts(s.read("a", "ca.crt"), old) && trusts(string(cas), []byte(s.read("a", "server.crt"))))

	server := s.read("c", "server.crt")
	s.deliver(s.adopt("abc"))
	assert.Equal(t, server, s.read("c", "server.crt"), "the clients do not trust the new CA yet")
	s.deliver("pki rotate switch --force")
	s.deliver("pki rotate finish --force")
	app, cas = s.client("app.kubeconfig")
	assert.True(t, trusts(s.read("c", "ca.crt"), app) && trusts(string(cas), []byte(s.read("c", "server.crt"))))
	assert.False(t, trusts(s.read("c", "ca.crt"), old))
	s.run("pki renew")
}

func TestNodeThatIsLostWithTheDirectoryCanBeReplaced(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh("rm -r pki admin.kubeconfig")
	s.run("init --adopt a b")
	s.run(s.fetch("ab"))
	s.run("pki rotate start --lost-keys")
	s.install(".bundle", "ab")
	s.run("init --replace n3 d")
	s.install(".bundle", "ab")
	s.install(".tar", "d")
	assert.True(t, bundle.Trusts([]byte(s.read("a", "peer-ca.crt")), []byte(s.read("d", "peer.crt"))))
	assert.True(t, bundle.Trusts([]byte(s.read("d", "peer-ca.crt")), []byte(s.read("a", "peer.crt"))))
}

func TestAdoptionFindsTheDirectoryOfANodeWithoutThePackage(t *testing.T) {
	skip.Slow(t)
	t.Chdir(t.TempDir())
	s := site{t}
	s.run("init --no-package 127.0.0.1:7443 127.0.0.1:7444")
	s.run("init --replace n1 127.0.0.1:7443")
	s.sh(`for f in *.tar; do tar -xf $f; done; cp -r leasehold-n3 leasehold-n1; touch -t 200101010000 leasehold-n1/serve.yaml; rm -r pki`)
	s.run("init --adopt --no-package 127.0.0.1:7443 127.0.0.1:7444")
	s.run("config deliver")
	assert.Regexp(t, `(?s)7444\n  id: n2\n.*7443\n  id: n3\n`, s.sh("cat pki/cluster.yaml"))
}
