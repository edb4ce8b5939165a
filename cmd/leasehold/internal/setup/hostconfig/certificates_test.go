package hostconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

func TestRevocationReachesTheHostsAndSparesOtherCertificates(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	for _, c := range []struct {
		target  string
		renewed bool // is revoked too
	}{{"X509SHA256=", false}, {"--user u --keep-newest", false}, {"--user u", true}} {
		s.run("kubeconfig --user u --lock job -n default --force")
		s.sh("cp u.kubeconfig lost")
		assert.Contains(t, program.Messages(t, "kubeconfig", "--user", "u", "--lock", "job", "--force"), "stays valid")
		lost, renewed := s.chain("lost"), s.chain("u.kubeconfig")
		if c.target == "X509SHA256=" {
			c.target += revocation.Fingerprint(lost[0])
		}
		s.sh("rm u.kubeconfig")
		s.deliver("pki revoke " + c.target)
		s.run("kubeconfig --user u --lock job --force")
		list := s.revoked("c")
		assert.Error(t, list.CheckClient(lost), c.target)
		assert.Equal(t, c.renewed, list.CheckClient(renewed) != nil, c.target)
		assert.NoError(t, list.CheckClient(s.chain("u.kubeconfig")), c.target)
		assert.NoError(t, list.CheckClient(s.chain("admin.kubeconfig")), c.target)
	}
	s.sh("cp admin.kubeconfig lost")
	s.deliver("pki revoke --user admin")
	assert.Error(t, s.revoked("c").CheckClient(s.chain("lost")))
	assert.NoError(t, s.revoked("c").CheckClient(s.chain("admin.kubeconfig")))
}

func TestMistakenRevocationChangesNothing(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	ca := revocation.Fingerprint(bundle.Certificates([]byte(s.read("a", "ca.crt")))[0])
	for args, message := range map[string]string{
		"": "specify --user", "admin": "neither a file", ca[:40]: "64 hex digits", "--user admn": "no recorded", "--user n1": "no recorded",
		"pki/n2/peer.crt": "node n2 uses it", "pki/ca.crt": "has 0", ca: "uses it", "--dir none " + ca: "none does not exist",
	} {
		s.refuses("pki revoke "+args, message)
	}
	s.run("init --remove n3")
	s.refuses("init --join d --replace n3", "already marked as retired")
	s.refuses("init --join d --replace n1 --replace n2", "exactly one node")
	s.refuses("pki revoke pki/n3/peer.crt", "node n3 is retired")
	s.refuses("init --remove n2 d", "repeat the flag for each node")
	s.refuses("init --remove n1 --remove n2", "the only node")
	s.refuses("init --remove n2 --keep b", "both name the node n2")
	s.refuses("pki node --id n3 --force", "already be revoked")
}

func TestFilesOfEachRotationPhaseWorkWithThoseOfTheNext(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.run("kubeconfig --user app --lock prod/app --group team --days 9 --local-proxy")
	s.run("kubeconfig --user moved --group system:masters")
	s.run("kubeconfig --user moved --group few --force")
	s.run("kubeconfig --user gone --group system:masters")
	s.run("pki user --user prometheus --group system:monitoring")
	s.deliver("pki revoke gone.kubeconfig")
	app, gone, oldCAs := s.chain("app.kubeconfig")[0], s.sh("cat gone.kubeconfig"), s.sh("cat pki/ca.crt pki/peer-ca.crt")

	links := func() [][2]string { // each has CAs, and a certificate that they must verify
		cert, cas := s.client("app.kubeconfig")
		return [][2]string{
			{s.read("a", "peer-ca.crt"), s.read("b", "peer.crt")}, {s.read("a", "ca.crt"), string(cert)}, {string(cas), s.read("a", "server.crt")},
			{s.read("a", "ca.crt"), s.sh("cat pki/users/prometheus.crt")}, {s.read("a", "../"+bundle.ProxyCA), s.read("b", "server.crt")},
		}
	}
	first := links()
	s.refuses("pki rotate switch --force", `the next phase is "start"`)
	for _, phase := range []string{"start", "start", "switch", "switch", "finish", "finish"} {
		before := links()
		if phase != "finish" {
			s.sh("rm moved.kubeconfig")
		}
		s.deliver("pki rotate --force " + phase)
		for k, now := range links() {
			for _, pair := range [][2]string{now, {before[k][0], now[1]}, {now[0], before[k][1]}} {
				assert.True(t, bundle.Trusts([]byte(pair[0]), []byte(pair[1])), "%s: link %d", phase, k)
			}
		}
		assert.Equal(t, []string{"few"}, s.chain("moved.kubeconfig")[0].Subject.Organization)
	}
	for k, now := range links() {
		assert.False(t, bundle.Trusts([]byte(now[0]), []byte(first[k][1])) || bundle.Trusts([]byte(oldCAs), []byte(now[1])), "link %d", k)
	}
	next := s.chain("app.kubeconfig")[0]
	assert.Equal(t, []any{app.RawSubject, app.NotAfter}, []any{next.RawSubject, next.NotAfter})
	assert.NotEqual(t, app.PublicKey, next.PublicKey)
	assert.Equal(t, gone, s.sh("cat gone.kubeconfig"))
	assert.Equal(t, "admin.kubeconfig app.kubeconfig gone.kubeconfig moved.kubeconfig\n", s.sh("echo *.kubeconfig; find pki -name 'old-*'"))
	assert.Equal(t, s.read("a", "../"+bundle.ProxyKubeconfig), s.sh("tar -xOf app-proxy.tar "+bundle.ProxyKubeconfig))
	assert.Regexp(t, `(?s)app +old-ca.*app +valid`, s.run("pki list"))
}

func TestRevokingTheAdminAsksForTheCA(t *testing.T) {
	skip.Slow(t)
	s := newSite(t)
	s.sh("mv pki/ca.crt pki/ca.key .")
	s.refuses("pki revoke --user admin", "specify --ca-cert")
	s.run("pki revoke --user admin --ca-cert ca.crt --ca-key ca.key")
}

func TestRevokingAUserWhoKeepsAStaticTokenFailsAfterRevokingTheCertificates(t *testing.T) {
	s := newSite(t)
	s.add("pki/config/tokens.csv", token)
	s.refuses("pki revoke --user app", "delete its line in pki/config/tokens.csv")

	s.run("kubeconfig --user app")
	s.add("pki/config/serve.yaml", "token-auth-file: robots.csv")
	s.sh("mv pki/config/tokens.csv pki/config/robots.csv")
	_, err := program.Run(t, "pki", "revoke", "--user", "app")
	require.ErrorContains(t, err, "delete its line in pki/config/robots.csv")
	out, _ := program.Run(t, "config", "install", "--dry-run", "--root", "a", "a.bundle") // it fails because there are changes
	assert.Contains(t, out, `revokes certificates of user "app", who KEEPS a static token`)
	s.install(".bundle", "a")
	assert.True(t, s.revokes("a", "app"))
	s.run("pki revoke --user app --force")
}

func TestRevokingTheAdminOfAnotherDirectorySaysHowToReplaceItsFile(t *testing.T) {
	for _, hosts := range []string{"d e f", "a b c"} {
		s := newSite(t)
		t.Chdir(s.sh("mkdir other; printf %s $PWD/other"))
		s.run("init " + hosts)
		before := s.sh("cat admin.kubeconfig")
		messages := program.Messages(t, "pki", "revoke", "--user", "admin", "--dir", "../pki")
		assert.Equal(t, before, s.sh("cat admin.kubeconfig"))
		assert.NotContains(t, messages, "replaced")

		_, command, found := strings.Cut(messages, "this cluster's, run: leasehold ")
		require.True(t, found, messages)
		t.Chdir("..")
		s.run(strings.Split(command, "\n")[0])
		s.deliver("config bundle")
		assert.False(t, s.revokes("a", "admin"))
	}
}
