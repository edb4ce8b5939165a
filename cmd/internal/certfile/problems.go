package certfile

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Problem is a reason for which clients or peers may reject a certificate of the node. The node uses the certificate all the same.
type Problem struct {
	Certificate string // server, peer or etcd
	Reason      string // with the fix
	// Likely is false if a correct setup with a separate CA for servers looks the same: a node cannot see which CAs its clients trust.
	Likely bool
}

// Problems returns at most one Problem for each certificate in use. Expiries reports those that have expired.
func (k *Keeper) Problems() []Problem {
	var all []Problem
	for _, c := range []struct {
		name   string
		file   File
		pair   *tls.Certificate
		issuer func([]*x509.Certificate) (reason string, likely bool) // nil for the peer certificate, which checkPeer has verified
	}{
		{"server", k.config.Cert, k.server.value(), k.checkAPIIssuer},
		{"peer", k.config.PeerCert, k.PeerCertificate(), nil},
		{"etcd", k.config.EtcdCert, k.etcd.value(), k.checkEtcdIssuer},
	} {
		chain, now := certificates(c.pair), k.now()
		if len(chain) == 0 || now.After(chain[0].NotAfter) {
			continue
		}
		reason, likely := "", true
		switch leaf := chain[0]; {
		case now.Before(leaf.NotBefore):
			reason = fmt.Sprintf("is not valid until %s: check the clocks of this host and of the issuer", leaf.NotBefore.UTC().Format(time.RFC3339))
		case c.issuer == nil:
		case !allowsServerAuth(leaf):
			reason = "lacks the extended key usage for servers, so clients reject it: replace it with a serving certificate"
		case len(leaf.DNSNames)+len(leaf.IPAddresses) == 0:
			reason = "has no DNS name or IP address as a subject alternative name, so clients reject it. Issue a certificate with the names that clients connect to"
		default:
			reason, likely = c.issuer(chain)
		}
		if reason != "" {
			all = append(all, Problem{c.name, fmt.Sprintf("%s %s", c.file, reason), likely})
		}
	}
	return all
}

// checkAPIIssuer finds the certificate of another port. A setup may share that CA on purpose.
func (k *Keeper) checkAPIIssuer(chain []*x509.Certificate) (reason string, likely bool) {
	var other File
	switch users := k.client.value(); {
	case users == nil || k.signedBy(chain, users):
		return "", false
	case k.signedBy(chain, k.etcdClient.value()):
		other = k.config.EtcdClientCA
	case k.signedBy(chain, k.peer.value().authorities):
		other = k.config.PeerCA
	default:
		return "", false
	}
	return fmt.Sprintf("is signed by a CA in %s, not by a CA in %s, so it may be meant for another port. If API clients do not trust its issuer, replace this certificate with one issued for the API port",
		other, k.config.ClientCA), false
}

// checkEtcdIssuer estimates kube-apiserver's --etcd-cafile. That one file verifies the main etcd too, and usually holds the CA of
// kube-apiserver's own client certificate.
func (k *Keeper) checkEtcdIssuer(chain []*x509.Certificate) (reason string, likely bool) {
	mainEtcd := k.mainCA.value()
	if k.signedBy(chain, k.etcdClient.value()) || k.signedBy(chain, mainEtcd) {
		return "", false
	}
	files := k.config.EtcdClientCA.String()
	if mainEtcd != nil {
		files += " or " + k.config.MainEtcdCA.String()
	}
	reason = "is not signed by a CA in " + files
	switch {
	case chain[0].Equal(certificates(k.server.value())[0]), k.signedBy(chain, k.client.value()):
		reason += ", and looks like a certificate of the API port"
	case k.signedBy(chain, k.peer.value().authorities):
		reason += ", and looks like a certificate of the peer port"
	}
	return fmt.Sprintf("%s. kube-apiserver accepts this certificate only if its --etcd-cafile contains the issuer %q. If that file lacks the issuer, replace this certificate with one from etcd's CA",
		reason, chain[0].Issuer), false
}

// signedBy reports whether a chain leads to one of the CAs, which may be nil or have expired.
func (k *Keeper) signedBy(chain []*x509.Certificate, by *Authorities) bool {
	if by == nil {
		return false
	}
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: by.pool, Intermediates: intermediates, CurrentTime: k.now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return err == nil || ok && invalid.Reason == x509.Expired
}

func allowsServerAuth(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 ||
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}
