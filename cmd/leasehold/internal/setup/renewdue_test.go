package setup

import (
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

// age replaces the certificate in a kubeconfig or PEM file by one of 90 days, of which so many are left, and records it.
func age(t *testing.T, dir, path string, left int) {
	by, err := ca.OpenAuthority(ca.KeyPairAt(dir + "/ca"))
	require.NoError(t, err)
	former := *certificateAt(t, path)
	former.NotAfter = time.Now().Add(time.Duration(left) * ca.Day)
	former.NotBefore = former.NotAfter.Add(-90*ca.Day - ca.Backdated)
	cert, key, _ := by.Reissue(&former) // it reports an expired one
	require.NotNil(t, cert)
	out := fileset.Set{Force: true}
	if base, ok := strings.CutSuffix(path, ".crt"); ok {
		ca.KeyPairAt(base).AddTo(&out, cert, key)
	} else {
		file, err := clientcmd.Load(fileData(t, path))
		require.NoError(t, err)
		for _, user := range file.AuthInfos {
			user.ClientCertificateData, user.ClientKeyData = cert, key
		}
		data, err := clientcmd.Write(*file)
		require.NoError(t, err)
		out.Put(path, data, 0o600)
	}
	require.NoError(t, pkidir.WriteAndRecord(&out, dir))
}

func certificateAt(t *testing.T, path string) *x509.Certificate {
	found := ca.IssuedAt(path)
	require.Len(t, found, 1, path)
	return found[0].Chain[0]
}

func TestRenewClientsRenewsOnlyCurrentCertificatesThatAreDue(t *testing.T) {
	respondingNode(t)
	run(t, "pki init --dir other")
	run(t, "kubeconfig --dir other --user foreign --server https://x")
	run(t, "pki user --user pem --group sre")
	for _, user := range []string{"due", "expired", "moved", "early", "revoked", "replaced"} {
		run(t, "kubeconfig --lock prod/job --server https://lb --user "+user)
		age(t, "pki", user+".kubeconfig", map[string]int{"due": 29, "expired": -1, "early": 31, "moved": 5, "revoked": 5, "replaced": -5}[user])
	}
	age(t, "pki", "pki/users/pem.crt", 5)
	age(t, "other", "foreign.kubeconfig", 5)
	run(t, "pki revoke --user revoked")
	run(t, "kubeconfig --user replaced --force")
	require.NoError(t, os.Rename("moved.kubeconfig", "elsewhere"))
	assert.Regexp(t, `expired +expired`, run(t, "pki list"))
	assert.NotRegexp(t, `replaced +expired`, run(t, "pki list"))

	before := filesHere(t)
	listed := run(t, "pki renew --clients --dry-run")
	assert.Equal(t, before, filesHere(t))
	assert.Regexp(t, `^due.kubeconfig: .*\nexpired.kubeconfig: .*\nmoved.kubeconfig: .*\npki/users/pem.crt: .*\n$`, listed)

	subject := certificateAt(t, "due.kubeconfig").Subject
	messages := program.Messages(t, "pki", "renew", "--clients")
	for _, path := range []string{"due.kubeconfig", "expired.kubeconfig", "moved.kubeconfig", "pki/users/pem.crt"} {
		assert.Contains(t, messages, "copy "+path)
		assert.WithinDuration(t, time.Now().Add(90*ca.Day), certificateAt(t, path).NotAfter, time.Minute, path)
	}
	for _, user := range []string{"due", "moved"} {
		renewed := ca.IssuedAt(user + ".kubeconfig")[0]
		assert.Equal(t, []any{subject.Organization, "https://lb", "prod"}, []any{renewed.Chain[0].Subject.Organization, renewed.Server, renewed.Namespace})
	}
	for _, user := range []string{"admin", "early", "revoked", "replaced", "foreign"} {
		assert.Equal(t, before[user+".kubeconfig"], string(fileData(t, user+".kubeconfig")), user)
	}
	assert.Contains(t, run(t, "pki renew --clients"), "no certificate is due for renewal before")
	assert.NotRegexp(t, `expired +expired`, run(t, "pki list"))
}

func TestAClientFileOutsideTheDirectoryIsRecreatedOnlyOnce(t *testing.T) {
	respondingNode(t)
	path := t.TempDir() + "/job.kubeconfig"
	run(t, "kubeconfig --user job --lock job --out "+path)
	age(t, "pki", path, 5)
	require.NoError(t, os.Remove(path))
	assert.Regexp(t, `copy job.kubeconfig`, program.Messages(t, "pki", "renew", "--clients"))
	assert.Contains(t, run(t, "pki renew --clients"), "no certificate is due")
}

// redate gives a certificate in pki another validity, in days from now. It keeps the key.
func redate(t *testing.T, base, signer string, from, to int) {
	pair, err := tls.LoadX509KeyPair("pki/"+base+".crt", "pki/"+base+".key")
	require.NoError(t, err)
	by, err := tls.LoadX509KeyPair("pki/"+signer+".crt", "pki/"+signer+".key")
	require.NoError(t, err)
	next := *pair.Leaf
	next.NotBefore, next.NotAfter = time.Now().Add(time.Duration(from)*ca.Day), time.Now().Add(time.Duration(to)*ca.Day)
	der, err := ca.Sign(next, next.PublicKey, by.Leaf, by.PrivateKey, time.Now())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("pki/"+base+".crt", ca.Encode([]*x509.Certificate{{Raw: der}}), 0o644))
}

// siteWithNode runs init for one node. Its stand-in serves the certificate that pki has after prepare.
func siteWithNode(t *testing.T, prepare func()) {
	t.Chdir(t.TempDir())
	node := httptest.NewUnstartedServer(&standIn{})
	t.Cleanup(node.Close)
	run(t, "init --no-package "+node.Listener.Addr().String())
	prepare()
	pair, err := tls.LoadX509KeyPair("pki/n1/server.crt", "pki/n1/server.key")
	require.NoError(t, err)
	node.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	node.StartTLS()
}

// respondingNode runs init for one node, whose stand-in has no revocations.
func respondingNode(t *testing.T) { siteWithNode(t, func() {}) }

func TestRenewIfDueIssuesOnceAndKeepsAPendingScript(t *testing.T) {
	siteWithNode(t, func() { redate(t, "n1/peer", "peer-ca", -59, 31) })
	require.NoError(t, os.WriteFile("pki/deliver.sh", []byte("pending"), 0o700))
	before := filesHere(t)
	assert.Contains(t, run(t, "pki renew --if-due"), "no certificate is due for renewal before "+time.Now().UTC().Add(ca.Day).Format("2006-01"))
	assert.Equal(t, before, filesHere(t))

	age(t, "pki", adminFile, 29)
	run(t, "pki renew --if-due")
	assert.WithinDuration(t, time.Now().Add(90*ca.Day), certificateAt(t, adminFile).NotAfter, time.Minute)
	assert.NoFileExists(t, "pki/renew.sh")

	redate(t, "n1/peer", "peer-ca", -61, 29)
	run(t, "pki renew --if-due")
	assert.WithinDuration(t, time.Now().Add(90*ca.Day), certificateAt(t, "pki/n1/peer.crt").NotAfter, time.Minute)
	renewed := filesHere(t)
	assert.Contains(t, renewed["pki/renew.sh"], "leasehold config deliver --only certificates ")
	assert.Equal(t, "pending", renewed["pki/deliver.sh"])
	assert.Contains(t, run(t, "pki renew --if-due"), "sh pki/renew.sh")
	assert.Equal(t, renewed, filesHere(t))
}

func TestRenewIfDueDeliversWhatWasRenewedByHand(t *testing.T) {
	siteWithNode(t, func() { redate(t, "n1/server", "ca", -80, 10) })
	run(t, "pki renew")
	renewed := fileData(t, "pki/n1/server.crt")
	run(t, "pki renew --if-due")
	assert.FileExists(t, "pki/renew.sh")
	assert.Equal(t, renewed, fileData(t, "pki/n1/server.crt"))
}

func TestRenewIfDueGoesAsFarAsTheCA(t *testing.T) {
	siteWithNode(t, func() {})
	redate(t, "peer-ca", "peer-ca", -1000, 40)
	redate(t, "n1/peer", "peer-ca", -80, 10)
	assert.Contains(t, program.Messages(t, "pki", "renew", "--if-due"), "shorter validity")
	assert.WithinDuration(t, time.Now().Add(39*ca.Day), certificateAt(t, "pki/n1/peer.crt").NotAfter, time.Minute)

	redate(t, "n1/peer", "peer-ca", -100, 40)
	before := filesHere(t)
	_, err := program.Run(t, "pki", "renew", "--if-due")
	assert.ErrorContains(t, err, "leasehold pki rotate")
	assert.Equal(t, before, filesHere(t))
}
