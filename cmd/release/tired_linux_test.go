package main

import (
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// procedure is a command that prepares a change for a delivery.
type procedure struct {
	name    string
	prepare func()
	command string
	hosts   []string // those that it changes, in order; default threeHosts
	down    string   // default host2
	silent  bool     // the host that is down drops all packets
	// effect checks that a running host has the change.
	effect func(host string)
	// members is the result of roles afterwards, if it changes.
	members string
	// resume runs when the host is back, and finish when the delivery has succeeded.
	resume, finish func()
}

func TestProceduresOfATiredOperator(t *testing.T) {
	onSite(t, func(s *site) {
		s.installCluster("install.md")
		for _, p := range slices.Concat(s.accessProcedures(), s.certificateProcedures(), s.memberProcedures()) {
			t.Log("procedure:", p.name)
			s.stumbleThrough(p)
		}
	})
}

// stumbleThrough interrupts a procedure twice, runs it with a host down, completes it, and repeats it.
func (s *site) stumbleThrough(p procedure) {
	if p.hosts == nil {
		p.hosts = threeHosts
	}
	call(p.prepare)
	before, members := s.files(p.hosts...), s.roles()
	require.Regexp(s.t, "(?m)^"+deliver+"$", s.run(p.command))

	s.interrupt(p.hosts[1], duringCheck)
	s.checkUnchanged(before, p.hosts...)
	assert.Equal(s.t, members, s.roles())

	s.interrupt(p.hosts[1], duringInstall)
	p.effect(p.hosts[0])
	s.checkUnchanged(before, p.hosts[1:]...)

	down := cmp.Or(p.down, "host2")
	s.deliverWithout(down, p)
	s.powerOn(down)
	call(p.resume)
	out, status := s.onTerminal(deliver).finish(question, "y")
	require.Zero(s.t, status)
	assert.Contains(s.t, out, matches)
	s.run(deliver + " --dry-run") // nothing is pending
	for _, home := range []string{"/home/ann", "/hosts/*/home/ann"} {
		bundles, _ := filepath.Glob(home + "/host?.[bt]*") // the pattern is valid
		assert.Empty(s.t, bundles, "bundles contain keys")
	}
	call(p.finish)
	check := func() {
		s.awaitHealthy()
		for _, host := range p.hosts {
			p.effect(host)
		}
		assert.Equal(s.t, cmp.Or(p.members, members), s.roles(), p.name)
	}
	check()
	s.holdOn(down)

	s.run(deliver)
	if _, status := s.exit(p.command); status == 0 {
		s.run(deliver)
	}
	check()
	s.requireHeld()
}

func call(optional func()) {
	if optional != nil {
		optional()
	}
}

// deliverWithout powers off a host, and checks that the delivery changes only the others and says so.
func (s *site) deliverWithout(down string, p procedure) {
	if p.silent {
		s.silence(down)
	} else {
		s.powerOff(down)
	}
	before := s.files(down)
	out, status := s.exit(deliver)
	assert.Contains(s.t, out, "NOT UPDATED", p.name)
	assert.Equal(s.t, 1, status, p.name)
	s.checkUnchanged(before, down)
	for _, host := range p.hosts {
		if host != down {
			p.effect(host)
		}
	}
	if down == "host2" {
		out, _ = s.exit("leasehold status --kubeconfig admin.kubeconfig")
		assert.NotRegexp(s.t, "(?m)^healthy:", out)
	}
}

// inFile returns the effect that a host's file matches a pattern.
func (s *site) inFile(file, pattern string) func(host string) {
	return func(host string) {
		assert.True(s.t, s.has(host, file, pattern), "%s on %s lacks %s", file, host, pattern)
	}
}

func (s *site) accessProcedures() []procedure {
	return []procedure{{
		name:    "change a setting",
		prepare: func() { s.run("echo 'audit-log-path: /var/log/leasehold/audit.log' >>pki/config/serve.yaml") },
		command: "leasehold config bundle",
		effect:  s.inFile("/etc/leasehold/serve.yaml", "audit-log-path"),
		finish: func() {
			s.follow("settings.md", "Restart the nodes")
			for _, host := range threeHosts {
				assert.FileExists(s.t, s.roots[host]+"/var/log/leasehold/audit.log")
			}
		},
	}, {
		name:    "grant a permission",
		prepare: func() { s.run(grant("bob", "bob", "view")) },
		command: "leasehold config bundle",
		effect:  func(host string) { s.checkAllowed("bob", true, host) },
	}, {
		name:    "revoke a certificate",
		prepare: func() { s.lend("alice") },
		command: "leasehold pki revoke --user alice",
		silent:  true,
		effect:  func(host string) { s.checkRejected("alice.lost", host) },
	}, {
		name: "adopt an edit",
		prepare: func() {
			s.run(`echo "$1" | ssh host3 sudo tee /etc/leasehold/rights/carol.yaml`, binding("carol", "carol", "view"))
			s.await("kubectl --kubeconfig admin.kubeconfig --server https://host3:7443 auth can-i list leases --as carol", "(?m)^yes$")
		},
		command: "leasehold config adopt",
		effect:  func(host string) { s.checkAllowed("carol", true, host) },
	}}
}

func (s *site) certificateProcedures() []procedure {
	trusts := func(cas int) func(string) {
		return func(host string) {
			for _, file := range []string{"ca.crt", "peer-ca.crt"} {
				assert.Equal(s.t, cas, strings.Count(s.onDisk(host, "cat /etc/leasehold/$1", file), "BEGIN CERTIFICATE"), "%s on %s", file, host)
			}
		}
	}
	useNewFile := func() {
		assert.Contains(s.t, s.fails("leasehold pki rotate finish"), `user "dave"`, "an idle user has not used the new CA")
		s.useKubeconfigs()
	}
	return []procedure{
		{name: "renew the certificates", command: "leasehold pki renew", effect: s.checkServingCertificate},
		{name: "trust the new CAs", prepare: func() { s.lend("dave") }, command: "leasehold pki rotate start", effect: trusts(2), finish: s.copyKubeconfigs},
		{name: "switch to new certificates", command: "leasehold pki rotate switch", effect: s.checkPeerCertificate, finish: s.copyKubeconfigs},
		{name: "remove the old CAs", prepare: useNewFile, command: "leasehold pki rotate finish", finish: s.copyKubeconfigs, effect: func(host string) {
			trusts(1)(host)
			s.checkServingCertificate(host)
			s.checkRejected("dave.lost", host)
		}},
	}
}

// checkPeerCertificate checks that a host has the peer certificate that pki/ has for its node.
func (s *site) checkPeerCertificate(host string) {
	want, err := os.ReadFile("/home/ann/pki/" + s.nodeOn(host) + "/peer.crt")
	require.NoError(s.t, err)
	assert.Contains(s.t, s.onDisk(host, "cat /etc/leasehold/peer.crt"), strings.TrimSpace(string(want)), host)
}

// checkServingCertificate checks that a host's node presents the certificate that pki/ has for it.
func (s *site) checkServingCertificate(host string) {
	want, err := os.ReadFile("/home/ann/pki/" + s.nodeOn(host) + "/server.crt")
	require.NoError(s.t, err)
	connection, err := tls.Dial("tcp", host+":7443", &tls.Config{InsecureSkipVerify: true})
	require.NoError(s.t, err)
	defer connection.Close()
	got := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: connection.ConnectionState().PeerCertificates[0].Raw})
	assert.Contains(s.t, string(want), string(got), host)
}

// memberProcedures are in an order in which the loss of a further host leaves a quorum.
func (s *site) memberProcedures() []procedure {
	const two, three = "n1 host1:7543 voter\nn2 host2:7543 voter\n", "n3 host3:7543 voter"
	fourHosts := append(slices.Clone(threeHosts), "host4")
	revokes := func(node string) func(string) { return s.inFile("/etc/leasehold/revoked.txt", `node "`+node+`"`) }
	awaitVoter := func(node string) func() {
		return func() {
			s.await("leasehold cluster members --kubeconfig admin.kubeconfig", "(?m)^"+node+` +\S+ +(voter|leader) +yes`)
		}
	}
	return []procedure{{
		name:    "add a node",
		prepare: func() { s.install("host4") },
		command: "leasehold init --join host4",
		hosts:   fourHosts,
		effect:  s.inFile("/etc/leasehold-proxy/kubeconfig", "host4:7443"),
		members: two + three + "\nn4 host4:7543 voter",
		finish:  awaitVoter("n4"),
	}, {
		name:    "replace a node on its own host",
		command: "leasehold init --join host4 --replace n4",
		hosts:   fourHosts,
		effect:  revokes("n4"),
		members: two + three + "\nn5 host4:7543 voter",
		finish:  awaitVoter("n5"),
	}, {
		name:    "remove a node",
		command: "leasehold init --remove n5",
		effect:  revokes("n5"),
		members: two + three,
	}, {
		name: "replace a node on another host",
		prepare: func() {
			s.reinstall("host4")
			s.install("host4")
			s.powerOff("host3")
			s.await("leasehold cluster members --kubeconfig admin.kubeconfig", "voter +no")
		},
		command: "leasehold init --join host4 --replace n3",
		hosts:   []string{"host1", "host2", "host4"},
		down:    "host4",
		effect:  revokes("n3"),
		members: two + "n6 host4:7543 voter",
		resume: func() { // a host whose node responds is not lost
			defer s.rejectKey("host2")()
			for range 2 { // the first may complete the change of the members
				assert.Contains(s.t, s.fails(deliver), "NOT UPDATED: n2.")
			}
		},
		finish: awaitVoter("n6"),
	}}
}
