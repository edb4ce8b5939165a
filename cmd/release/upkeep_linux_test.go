package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// renewAutomatically runs the daily job before and after a certificate is due, beside an unfinished edit and with a host down.
func (s *site) renewAutomatically() {
	job := s.blocks("certificates.md", "Renew automatically")[0].Text
	s.run(`printf %s "$1" >renew-job.sh`+"\n"+grant("unfinished", "heidi", "view"), job)
	before := s.files(threeHosts...)
	s.run("sh -e renew-job.sh")
	s.checkUnchanged(before, threeHosts...)

	s.age("/home/ann/pki/n1/server.crt")
	s.powerOff("host3")
	assert.Contains(s.t, s.fails("sh -e renew-job.sh >/dev/null"), "NOT UPDATED: "+s.nodeOn("host3")+": ")
	s.powerOn("host3")
	s.awaitHealthy()
	s.run("sh -e renew-job.sh")
	for host, files := range s.files(threeHosts...) {
		assert.NotEqual(s.t, before[host], files)
		s.checkServingCertificate(host)
	}
	s.checkAllowed("heidi", false, threeHosts...)
	before = s.files(threeHosts...)
	s.run("sh -e renew-job.sh")
	s.checkUnchanged(before, threeHosts...)
	s.run("rm pki/config/rights/unfinished.yaml; " + bundled + " --dry-run; " + deliver)
	s.holdOn("host3")
}

// age signs a serving certificate again, as if it had been issued 300 days ago.
func (s *site) age(file string) {
	ca, err := tls.LoadX509KeyPair("/home/ann/pki/ca.crt", "/home/ann/pki/ca.key")
	require.NoError(s.t, err)
	text, err := os.ReadFile(file)
	require.NoError(s.t, err)
	block, _ := pem.Decode(text)
	require.NotNil(s.t, block)
	cert, err := x509.ParseCertificate(block.Bytes)
	require.NoError(s.t, err)
	const age = 300 * 24 * time.Hour
	cert.NotBefore, cert.NotAfter = cert.NotBefore.Add(-age), cert.NotAfter.Add(-age)
	block.Bytes, err = x509.CreateCertificate(rand.Reader, cert, ca.Leaf, cert.PublicKey, ca.PrivateKey)
	require.NoError(s.t, err)
	require.NoError(s.t, os.WriteFile(file, pem.EncodeToMemory(block), 0o644))
}

func (s *site) losePKI() {
	laptop := s.lend("ivan")
	s.run("leasehold pki revoke --user ivan; " + deliver + "; rm -r pki; mv admin.kubeconfig admin.lost")
	before := s.files(threeHosts...)
	s.follow("certificates.md", "1. Rebuild the directory")
	s.checkUnchanged(before, threeHosts...)
	s.follow("certificates.md", "2. Trust new CAs")
	s.checkRejected(laptop, threeHosts...)
	assert.Contains(s.t, s.fails("leasehold pki rotate switch"), "direct", "a holder still has a certificate from the old CA")
	s.run("leasehold kubeconfig --user checker -n default --force --lock " + devtest.HolderLease)
	for name, host := range s.holders {
		s.run(issue(name, host) + " -n default --force")
	}
	s.copyKubeconfigs()
	refusal, _ := s.try("leasehold pki rotate switch") // it names the idle users, and can be repeated
	assert.NotContains(s.t, refusal, "ivan", "a revoked user needs no new kubeconfig")
	for _, idle := range regexp.MustCompile(`last used at .*\n +(leasehold kubeconfig --user (\S+).*)`).FindAllStringSubmatch(refusal, -1) {
		command := strings.Replace(idle[1], "NAMESPACE", "default", 1)
		s.run(command+"; kubectl --kubeconfig $1.kubeconfig --context node-1 get --raw /apis >/dev/null", idle[2])
	}
	s.follow("certificates.md", "3. Replace the old CAs")
	s.checkRejected("admin.lost", threeHosts...)
	s.checkAllowed("worker", true, threeHosts...)
}

// workWithGit delivers from clean checkouts and from the directory with the keys, and undoes a change and a revocation.
func (s *site) workWithGit() {
	const page = "settings.md"
	s.run("git config --global user.name Ann; git config --global user.email ann@example.org; git init --quiet --bare origin.git")
	s.run(s.blocks("settings.md", "Keep pki in git")[0].Text + "git -C pki remote add origin ~/origin.git; git -C pki push --set-upstream origin HEAD")
	assert.Empty(s.t, s.run("git -C pki grep -l -e 'PRIVATE KEY' -e client-key-data || test $? = 1"))
	job := "export REPOSITORY=file://$HOME/origin.git KUBECONFIG=~/admin.kubeconfig; cd $(mktemp -d)\n" + s.blocks(page, "Deliver from git")[0].Text
	const push = "git -C pki add --all; git -C pki commit --message change; git -C pki push\n"

	s.follow(page, "Preview a change")
	s.run(job)
	s.run("git clone origin.git stale/pki; " + grant("judy", "judy", "view") + push)
	before := s.files(threeHosts...)
	_, status := s.exit(s.blocks(page, "Preview a change")[0].Text)
	assert.Equal(s.t, 3, status)
	s.checkUnchanged(before, threeHosts...)
	s.run(job)
	s.checkAllowed("judy", true, threeHosts...)
	before = s.files(threeHosts...)
	s.fails("export KUBECONFIG=~/admin.kubeconfig; cd stale; " + bundled)
	s.checkUnchanged(before, threeHosts...)

	s.follow(page, "Undo a change")
	s.checkAllowed("judy", false, threeHosts...)

	laptop := s.lend("karl")
	s.run(push + "leasehold pki revoke --user karl; " + push)
	s.run(job)
	s.checkRejected(laptop, threeHosts...)
	s.fails(s.blocks(page, "Undo a change")[0].Text)
	s.checkRejected(laptop, threeHosts...)
	s.run(bundled + " --unrevoke karl; git -C pki push")
	for _, host := range threeHosts { // a node keeps another member's revocations until it next asks that member
		s.await("kubectl --kubeconfig "+laptop+" --server https://"+host+":7443 get leases >/dev/null && echo accepted", "(?m)^accepted$")
	}
	s.run(job)
}
