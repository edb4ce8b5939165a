package setup

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func TestRenewReplacesEveryCertificateOfANodeAndNoConfiguration(t *testing.T) {
	for _, signer := range []string{"k/etcd/ca.crt", "pki/ca.crt"} {
		t.Chdir(t.TempDir())
		run(t, "pki init --dir k/etcd")
		run(t, "pki user --dir k/etcd --user apiserver")
		if signer == "pki/ca.crt" {
			require.NoError(t, os.Remove("k/etcd/ca.key"))
		}
		run(t, "init a b c --kubeadm=k --name lb --days 30")
		before, _ := unpack(t, "b.tar")
		admin := certificateAt(t, adminFile)
		assert.Equal(t, "leasehold config deliver\n", run(t, "pki renew"))
		assert.NotEqual(t, admin.SerialNumber, certificateAt(t, adminFile).SerialNumber)

		staged := func(name string) bool { return strings.HasPrefix(name, "leasehold/.staged/") }
		after, listing := unpack(t, "b-renewed.tar")
		assert.ElementsMatch(t, []string{
			"leasehold/server.key 600 leasehold", "leasehold/server.crt 644 root", "leasehold/peer.key 600 leasehold", "leasehold/peer.crt 644 root",
			"leasehold/etcd/ 755 root", "leasehold/etcd/server.key 600 leasehold", "leasehold/etcd/server.crt 644 root",
		}, slices.DeleteFunc(listing, staged))
		for name, text := range after {
			if strings.HasSuffix(name, ".crt") && !staged(name) {
				former, next := ca.CertificatesIn([]byte(before[name]))[0], ca.CertificatesIn([]byte(text))[0]
				assert.NotEqual(t, former.SerialNumber, next.SerialNumber, name)
				assert.Equal(t, []any{certfile.Names(former), former.Subject, former.Issuer, former.ExtKeyUsage, former.NotAfter.Sub(former.NotBefore)},
					[]any{certfile.Names(next), next.Subject, next.Issuer, next.ExtKeyUsage, next.NotAfter.Sub(next.NotBefore)}, name)
			}
		}
		assert.Equal(t, string(fileData(t, "pki/etcd-n2/server.key")), after["leasehold/etcd/server.key"])
		handshake(t, ca.KeyPairAt("pki/etcd-n2/server"), signer, ca.KeyPairAt("k/etcd/users/apiserver"), "pki/etcd-n2/ca.crt", "127.0.0.1")
	}
}

func TestRenewWithAnotherCAChangesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := program.Run(t, "pki", "renew")
	assert.ErrorContains(t, err, "where you ran `leasehold init`")
	run(t, "pki init --dir k/etcd")
	run(t, "pki init --dir other/etcd")
	run(t, "init a b c --kubeadm=k")
	before := filesHere(t)
	_, err = program.Run(t, "pki", "renew", "--kubeadm", "other")
	assert.ErrorContains(t, err, "was not signed by other/etcd/ca.crt")
	assert.Equal(t, before, filesHere(t))
}

func TestANewControlPlaneHostGetsItsProxyBeforeTheJoinAndItsNodeAfterIt(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "pki init --dir k/etcd")
	run(t, "init a b c --kubeadm=k")
	assert.Regexp(t, `config deliver d.tar\n.*--now leasehold-etcd-proxy'\n# Now run kubeadm join.*\nleasehold config deliver\n`, run(t, "init --join d"))
	files, _ := unpack(t, "d.tar")
	assert.Contains(t, files, "leasehold-proxy/etcd-proxy.env")
	assert.Contains(t, files, "leasehold/etcd/server.crt")
}
