package site

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// clientRotation rewrites the clients' files for one phase.
type clientRotation struct {
	*Rotation
	revoked *revocation.List
	present map[string]bool // by raw subject, whether a file has such a certificate
}

// rotateClients rewrites the files that the record names and the kubeconfigs here, and re-creates those that were moved to their clients.
func (r *Rotation) rotateClients() error {
	records, err := r.records()
	if err != nil {
		return err
	}
	c := clientRotation{Rotation: r, present: map[string]bool{}}
	if _, c.revoked, err = r.revocations(); err != nil {
		return err
	}
	records = slices.DeleteFunc(records, func(record ca.Record) bool { return record.Kind() != revocation.User })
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
		key := [2]string{record.Name(), record.File}
		if !replaced[key] && !c.present[string(record.Chain[0].RawSubject)] && c.isValid(record) {
			if err := c.replaceMissing(record); err != nil {
				return fmt.Errorf("%s: %w", record.File, err)
			}
		}
		replaced[key] = true
	}
	return nil
}

func (c *clientRotation) isOurs(record ca.Record) bool {
	return len(record.Chain) > 0 && record.SignedBy(ca.Encode([]*x509.Certificate{c.clients.old.Cert, c.clients.next.Cert}))
}

func (c *clientRotation) isValid(record ca.Record) bool {
	return c.isOurs(record) && !record.Revoked(c.revoked) && time.Now().Before(record.Chain[0].NotAfter)
}

// rewrite updates a kubeconfig or a pair of PEM files, unless it is missing or belongs to another cluster.
func (c *clientRotation) rewrite(path string) error {
	if !fileset.Exists(path) {
		return nil
	}
	data, err := c.Out.Read(path)
	if err != nil {
		return err
	}
	if base, ok := strings.CutSuffix(path, ".crt"); ok {
		key, _ := c.Out.Read(ca.KeyPairAt(base).Key) // without it, the pair is re-created
		changed, err := c.resign(&data, &key)
		if changed {
			ca.KeyPairAt(base).AddTo(&c.Out, data, key)
			c.note("copy %s and its key to the client", path)
		}
		return err
	}
	if _, err := kubeconfig.Parse(path, data); err != nil {
		c.note("warning: skipped %s: %v", path, err)
		return nil
	}
	if all := ca.IssuedIn(path, data); len(all) == 1 && c.isOurs(all[0]) && !c.isValid(all[0]) {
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
		if slices.ContainsFunc(ca.CertificatesIn(cluster.CertificateAuthorityData), func(authority *x509.Certificate) bool {
			return authority.Equal(c.clients.old.Cert) || authority.Equal(c.clients.next.Cert)
		}) {
			cluster.CertificateAuthorityData = c.retrust(cluster.CertificateAuthorityData, c.clients)
			ours, proxied = true, proxied || cluster.Server == c.cluster.LoopbackProxy().URL()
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
	c.Out.Put(path, data, 0o600)
	if proxy := (LocalProxy{c.cluster, path}); proxied && !c.cluster.NoPackage && c.phase != PhaseSwitch {
		c.note("copy %s to its client, and update that client's proxy with %s", path, proxy.bundlePath())
		return proxy.AddBundle(&c.Out, c.signer(c.clients), c.retrust(nil, c.clients))
	}
	c.note("copy %s to its client", path)
	return nil
}

// resign replaces a valid certificate and its key if another CA signs in this phase. A certificate is public, so it needs its key as proof.
func (c *clientRotation) resign(cert, key *[]byte) (changed bool, err error) {
	record, by := ca.Record{Chain: ca.CertificatesIn(*cert)}, c.signer(c.clients)
	if _, err := tls.X509KeyPair(*cert, *key); err != nil || !c.isValid(record) {
		return false, nil
	}
	c.present[string(record.Chain[0].RawSubject)] = true
	if c.phase == PhaseStart && by == c.clients.next || record.Chain[0].CheckSignatureFrom(by.Cert) == nil { // the nodes do not trust next yet
		return false, nil
	}
	*cert, *key, err = by.Reissue(record.Chain[0])
	return err == nil, err
}

// replaceMissing issues a recorded certificate again, and writes its file.
func (c *clientRotation) replaceMissing(record ca.Record) error {
	cert, key, err := c.signer(c.clients).Reissue(record.Chain[0])
	if err != nil {
		return err
	}
	path, data, err := c.recreate(record, cert, key, c.clients.next.PEM)
	if data == nil {
		c.present[string(record.Chain[0].RawSubject)] = true
		return err
	}
	return c.rewriteKubeconfig(path, data)
}

// recreate chooses a path for a client's missing file, below the working directory and without replacing another. It adds a pair of PEM
// files there, or returns the content of a kubeconfig.
func (d *Dir) recreate(record ca.Record, cert, key, cas []byte) (path string, data []byte, err error) {
	if path = record.File; !filepath.IsLocal(path) || d.Out.Has(path) {
		path = substitute(record)
	}
	d.note("re-created the missing %s of user %q as %s; if that user is gone, revoke it", record.File, record.Name(), path)
	if record.Server == "" {
		ca.KeyPairAt(strings.TrimSuffix(path, ".crt")).AddTo(&d.Out, cert, key)
		return path, nil, nil
	}
	server := record.Server
	if d.cluster != nil && slices.ContainsFunc(d.cluster.retired, func(node Node) bool { return node.URL() == server }) {
		server = d.cluster.url()
	}
	contexts, err := ChooseServers([]string{server}, nil, d.cluster)
	if err == nil {
		data, err = kubeconfig.EncodeCertificateIn(record.Namespace, contexts, cas, record.Name(), cert, key)
	}
	return path, data, err
}
