package etcd_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// tenMinuteTLS returns a configuration for both sides, whose self-signed certificate expires in ten minutes.
func tenMinuteTLS(t *testing.T, subject pkix.Name) *tls.Config {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: subject, DNSNames: []string{"node"}, NotAfter: time.Now().Add(10 * time.Minute)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}}, RootCAs: pool, ClientCAs: pool, ServerName: "node"}
}

func TestAConnectionEndsWithItsCertificate(t *testing.T) {
	for _, expires := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			config := tenMinuteTLS(t, pkix.Name{CommonName: "apiserver"})
			config.ClientAuth = tls.RequireAndVerifyClientCert
			var authorities atomic.Pointer[x509.CertPool]
			authorities.Store(config.ClientCAs)
			c := serve(t, etcd.Config{TLS: config, ClientNames: []string{"apiserver"}, Authorities: authorities.Load},
				newLoneNode(t, fsm.FirstRevision), grpc.WithTransportCredentials(credentials.NewTLS(config)))
			w := c.watch(allLeasesFrom(0))
			authorities.Store(config.ClientCAs.Clone())
			time.Sleep(5 * time.Minute)
			c.put("ns/a", 0, "")
			assert.Len(t, w.next().Events, 1)

			if expires {
				time.Sleep(5 * time.Minute)
			} else {
				authorities.Store(x509.NewCertPool())
				_, err := c.Txn(t.Context(), txn(leases+"ns/b", 0, leaseValue("ns/b", "")))
				assertStatus(t, "Unavailable: there is no connection available", err)
			}
			time.Sleep(time.Minute)
			require.NotEqual(t, connectivity.Ready, c.conn.GetState())
			_, err := w.Recv()
			assert.Equal(t, codes.Unavailable, status.Code(err), "etcd's client resumes its watches after this code")
		})
	}
}
