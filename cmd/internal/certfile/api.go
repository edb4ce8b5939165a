package certfile

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"strings"
)

// API returns the TLS configuration of the API port. Each handshake uses the certificates that are in use at that time. As in
// kube-apiserver, a handshake accepts any client certificate. Each request verifies it, so that a client with a bad certificate
// gets 401, or can use a token instead.
func (k *Keeper) API() *tls.Config {
	config := &tls.Config{
		MinVersion: k.config.MinVersion,
		NextProtos: protocols(k.config.PreferHTTP2),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return k.server.current.Load(), nil
		},
		// Each connection must prove that the client has the key. Hardly any client of Kubernetes resumes sessions.
		SessionTicketsDisabled: true,
	}
	if k.client == nil && k.frontProxy == nil {
		return config
	}
	plain := config.Clone()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		asking := plain.Clone()
		asking.ClientAuth, asking.ClientCAs = tls.RequestClientCert, k.announced() // tells the client which certificates to send
		if k.frontProxy != nil && strings.HasSuffix(hello.ServerName, ".svc") {
			// An aggregator calls the name of the Service. It has many requests under way, and keeps only 25 idle connections.
			asking.NextProtos = protocols(true)
		}
		return asking, nil
	}
	return config
}

// protocols returns the versions of HTTP in the order of preference. With net/http, HTTP/1.1 takes half the CPU time for a request.
func protocols(preferHTTP2 bool) []string {
	if preferHTTP2 {
		return []string{"h2", "http/1.1"}
	}
	return []string{"http/1.1", "h2"}
}

// ClientAuthorities returns the present authorities of client certificates, nil if the node accepts no client certificates.
func (k *Keeper) ClientAuthorities() *x509.CertPool { return poolOf(k.client) }

// announced returns the authorities of users and of front proxies together. Nothing may be verified against this pool.
func (k *Keeper) announced() *x509.CertPool {
	if k.client == nil || k.frontProxy == nil {
		return poolOf(cmp.Or(k.client, k.frontProxy))
	}
	both := k.ClientAuthorities().Clone()
	for _, authority := range k.frontProxy.value().certificates {
		both.AddCert(authority)
	}
	return both
}

func poolOf(s *source[Authorities]) *x509.CertPool {
	if s == nil {
		return nil
	}
	return s.value().pool
}
