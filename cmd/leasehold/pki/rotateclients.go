package pki

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// clientRotation rewrites the clients' files for one phase.
type clientRotation struct {
	*rotation
	revoked *revocation.List
	present map[string]bool // by raw subject, whether a file has such a certificate
}

// rotateClients rewrites the files that the record names and the kubeconfigs here, and re-creates those that were moved to their clients.
func (r *rotation) rotateClients() error {
	records, err := r.records()
	if err != nil {
		return err
	}
	c := clientRotation{rotation: r, present: map[string]bool{}}
	if _, c.revoked, err = r.revocations(); err != nil {
		return err
	}
	records = slices.DeleteFunc(records, func(record issued) bool { return record.kind() != revocation.User })
	paths := kubeconfigsHere()
	for _, record := range records {
		paths = append(paths, record.File)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if err := c.rewrite(path); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	replaced := map[[2]string]bool{} // an older certificate in the same file may have more permissions
	for _, record := range slices.Backward(records) {
		key := [2]string{record.name(), record.File}
		if !replaced[key] && !c.present[string(record.chain[0].RawSubject)] && c.isValid(record) {
			if err := c.recreate(record); err != nil {
				return fmt.Errorf("%s: %w", record.File, err)
			}
		}
		replaced[key] = true
	}
	return nil
}

func (c *clientRotation) isOurs(record issued) bool {
	return len(record.chain) > 0 && record.signedBy(encode([]*x509.Certificate{c.clients.old.cert, c.clients.next.cert}))
}

func (c *clientRotation) isValid(record issued) bool {
	return c.isOurs(record) && !record.revoked(c.revoked) && time.Now().Before(record.chain[0].NotAfter)
}

// rewrite updates a kubeconfig or a pair of PEM files, unless it is missing or belongs to another cluster.
func (c *clientRotation) rewrite(path string) error {
	if !exists(path) {
		return nil
	}
	data, err := c.out.read(path)
	if err != nil {
		return err
	}
	if base, ok := strings.CutSuffix(path, ".crt"); ok {
		key, _ := c.out.read(KeyPairAt(base).Key) // without it, the pair is re-created
		changed, err := c.resign(&data, &key)
		if changed {
			c.out.pair(KeyPairAt(base), data, key)
			c.note("copy %s and its key to the client", path)
		}
		return err
	}
	if _, err := kubeconfig.Parse(path, data); err != nil {
		c.note("warning: skipped %s: %v", path, err)
		return nil
	}
	if all := issuedIn(path, data); len(all) == 1 && c.isOurs(all[0]) && !c.isValid(all[0]) {
		c.note("skipped %s, whose certificate is revoked or has expired", path)
		return nil
	}
	return c.rewriteKubeconfig(path, data)
}

func (c *clientRotation) rewriteKubeconfig(path string, data []byte) error {
	file, err := clientcmd.Load(data) // unlike kubeconfig.Parse, it keeps relative paths
	if err != nil {
		return err
	}
	ours, proxied := false, false
	for _, cluster := range file.Clusters {
		if slices.ContainsFunc(certificatesIn(cluster.CertificateAuthorityData), func(ca *x509.Certificate) bool {
			return ca.Equal(c.clients.old.cert) || ca.Equal(c.clients.next.cert)
		}) {
			cluster.CertificateAuthorityData = c.retrust(cluster.CertificateAuthorityData, c.clients)
			ours, proxied = true, proxied || cluster.Server == c.site.loopbackProxy().url()
		}
	}
	for _, user := range file.AuthInfos {
		changed, err := c.resign(&user.ClientCertificateData, &user.ClientKeyData)
		if err != nil {
			return err
		}
		ours = ours || changed
	}
	if data, err = clientcmd.Write(*file); err != nil || !ours {
		return err
	}
	c.out.put(path, data, 0o600)
	if proxy := (localProxy{c.site, path}); proxied && !c.site.NoPackage && c.phase != phaseSwitch {
		c.note("copy %s to its client, and update that client's proxy with %s", path, proxy.bundlePath())
		return proxy.addBundle(&c.out, c.signer(c.clients), c.retrust(nil, c.clients))
	}
	c.note("copy %s to its client", path)
	return nil
}

// resign replaces a valid certificate and its key if another CA signs in this phase. A certificate is public, so it needs its key as proof.
func (c *clientRotation) resign(cert, key *[]byte) (changed bool, err error) {
	record, by := issued{chain: certificatesIn(*cert)}, c.signer(c.clients)
	if _, err := tls.X509KeyPair(*cert, *key); err != nil || !c.isValid(record) {
		return false, nil
	}
	c.present[string(record.chain[0].RawSubject)] = true
	if record.chain[0].CheckSignatureFrom(by.cert) == nil {
		return false, nil
	}
	*cert, *key, err = by.reissue(record.chain[0])
	return err == nil, err
}

// recreate writes a client's file again, below the working directory and without replacing another.
func (c *clientRotation) recreate(record issued) error {
	cert, key, err := c.signer(c.clients).reissue(record.chain[0])
	if err != nil {
		return err
	}
	path := record.File
	if !filepath.IsLocal(path) || c.out.has(path) {
		path = record.fingerprint()[:8] + "-" + filepath.Base(path)
	}
	c.note("re-created the missing %s of user %q as %s; if that user is gone, revoke it", record.File, record.name(), path)
	if record.Server == "" {
		c.present[string(record.chain[0].RawSubject)] = true
		c.out.pair(KeyPairAt(strings.TrimSuffix(path, ".crt")), cert, key)
		return nil
	}
	server := record.Server
	if slices.ContainsFunc(c.site.retired, func(node siteNode) bool { return node.url() == server }) {
		server = c.site.url()
	}
	contexts, err := chooseServers([]string{server}, nil, c.site)
	if err != nil {
		return err
	}
	data, err := kubeconfig.EncodeCertificateIn(record.Namespace, contexts, c.clients.next.pem, record.name(), cert, key)
	if err != nil {
		return err
	}
	return c.rewriteKubeconfig(path, data)
}

// reissue returns a new key, and a certificate with the subject and validity of another, as far as the CA is valid.
func (a *Authority) reissue(former *x509.Certificate) (cert, key []byte, err error) {
	template := x509.Certificate{
		RawSubject: former.RawSubject, NotBefore: former.NotBefore, NotAfter: former.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if template.NotAfter.After(a.cert.NotAfter) {
		template.NotAfter = a.cert.NotAfter
	}
	if cert, key, err = signNew(template, a.cert, a.key, time.Now()); err != nil {
		return nil, nil, err
	}
	return append(cert, a.chain...), key, a.verify(certificatesIn(cert)[0], time.Now())
}
