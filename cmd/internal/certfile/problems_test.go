package certfile

import (
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCertificatesThatClientsRejectAreReported(t *testing.T) {
	cas := make(map[string]*authority)
	for _, name := range []string{"users", "peers", "etcd", "other"} {
		cas[name] = new(authority).below(t, name)
	}
	cas["intermediate"] = cas["etcd"].below(t, "intermediate")
	early := func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }
	forClients := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }
	for name, c := range map[string]struct {
		certificate, signer, mainEtcdCA string
		change                          func(*x509.Certificate)
		want                            string
		likely                          bool
	}{
		"etcd's CA":                   {certificate: "etcd", signer: "etcd"},
		"an intermediate":             {certificate: "etcd", signer: "intermediate"},
		"the main etcd's server CA":   {certificate: "etcd", signer: "other", mainEtcdCA: "other"},
		"perhaps a server CA":         {certificate: "etcd", signer: "other", want: `only if its --etcd-cafile contains the issuer "CN=other"`},
		"not the main etcd's CA":      {certificate: "etcd", signer: "other", mainEtcdCA: "etcd", want: "(--move-etcd-cacert)"},
		"the API's on the etcd port":  {certificate: "etcd", signer: "users", want: "certificate of the API port"},
		"a peer's on the etcd port":   {certificate: "etcd", signer: "peers", want: "certificate of the peer port"},
		"a client's on the etcd port": {certificate: "etcd", signer: "etcd", change: forClients, want: "extended key usage", likely: true},
		"no names":                    {certificate: "etcd", signer: "etcd", change: func(c *x509.Certificate) { c.DNSNames = nil }, want: "no DNS name", likely: true},
		"etcd's is not valid yet":     {certificate: "etcd", signer: "etcd", change: early, want: "not valid until", likely: true},
		"a peer's is not valid yet":   {certificate: "peer", signer: "peers", change: early, want: "not valid until", likely: true},
		"the API has a server CA":     {certificate: "server", signer: "other"},
		"etcd's on the API port":      {certificate: "server", signer: "etcd", want: "(--etcd-client-ca-file)"},
		"a client's on the API port":  {certificate: "server", signer: "users", change: forClients, want: "extended key usage", likely: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := &desk{dir: t.TempDir(), log: &journal{}}
			config := d.settings()
			file := func(flag, name string) File { return File{flag, filepath.Join(d.dir, name)} }
			config.EtcdCert, config.EtcdKey = file("etcd-cert-file", "etcd.crt"), file("etcd-key-file", "etcd.key")
			config.EtcdClientCA = file("etcd-client-ca-file", "etcd-ca.crt")
			if c.mainEtcdCA != "" {
				config.MainEtcdCA = file("move-etcd-cacert", "main.crt")
				d.write(t, "main.crt", cas[c.mainEtcdCA].pem)
			}
			d.write(t, "ca.crt", cas["users"].pem)
			d.write(t, "peer-ca.crt", cas["peers"].pem)
			d.write(t, "etcd-ca.crt", cas["etcd"].pem)
			d.writePair(t, "server", cas["users"], "localhost", 100*day)
			d.writePair(t, "peer", cas["peers"], "n1", 100*day)
			d.writePair(t, "etcd", cas["etcd"], "localhost", 100*day)

			template := &x509.Certificate{DNSNames: []string{"n1"}, NotAfter: time.Now().Add(100 * day)}
			if c.change != nil {
				c.change(template)
			}
			cert, key := cas[c.signer].sign(t, template)
			der, err := x509.MarshalPKCS8PrivateKey(key)
			require.NoError(t, err)
			d.write(t, c.certificate+".crt", slices.Concat(cert, cas[c.signer].pem))
			d.write(t, c.certificate+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))

			keeper, err := Open(config)
			require.NoError(t, err, "the node starts")
			problems := keeper.Problems()
			if c.want == "" {
				assert.Empty(t, problems)
				return
			}
			require.Len(t, problems, 1)
			assert.Equal(t, c.certificate, problems[0].Certificate)
			assert.Equal(t, c.likely, problems[0].Likely)
			assert.Contains(t, problems[0].Reason, c.want)
			assert.Equal(t, c.likely, strings.Contains(d.log.String(), c.want), "a correct setup has a clean log")
		})
	}
}
