package pkidir

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// clientUpdate rewrites the clients' files for a renewal, a change of the members or a rotation. Every kubeconfig gets the current nodes,
// and keeps everything else. A file that was moved to its client is re-created from its record.
type clientUpdate struct {
	*Dir
	by      *ca.Authority // nil if its key is not here
	cas     []byte        // sign the certificates of this cluster, and perhaps of others
	records []ca.Record   // of the users, oldest first
	revoked *revocation.List
	onNodes func() *revocation.List // their revocations

	extends   bool                 // new certificates start now; otherwise they keep the validity of the record
	replaces  func(ca.Record) bool // whether a certificate gets a successor
	recreates func(ca.Record) bool // whether a missing file is re-created
	retrust   func([]byte) []byte  // changes the CAs of a kubeconfig, unless it is nil

	present map[string]bool // by fingerprint, the certificates that a file has

	unconfirmed error // why no node could tell onNodes its revocations, or nil
}

func (d *Dir) clientUpdate(ctx context.Context, by *ca.Authority, cas []byte) (c *clientUpdate, err error) {
	d.observeMembers(ctx)
	never := func(ca.Record) bool { return false }
	c = &clientUpdate{Dir: d, by: by, cas: cas, replaces: never, recreates: never, present: map[string]bool{}}
	c.onNodes = sync.OnceValue(func() *revocation.List {
		if d.cluster == nil {
			return nil
		}
		revoked, err := askRevocations(ctx, d, by)
		c.unconfirmed = err
		return revoked
	})
	if c.records, err = d.records(); err == nil {
		_, c.revoked, err = d.revocations()
	}
	c.records = slices.DeleteFunc(c.records, func(r ca.Record) bool { return r.Kind() != revocation.User || !r.SignedBy(cas) })
	return c, err
}

// current returns the records that are neither revoked nor replaced. An older certificate in the same file may have more permissions.
func (c *clientUpdate) current() []ca.Record {
	replaced := replacedIn(c.records)
	return slices.DeleteFunc(slices.Clone(c.records), func(r ca.Record) bool { return replaced[r.Fingerprint()] || r.Revoked(c.revoked) })
}

// run rewrites the files that the records name and the kubeconfigs here, and re-creates the missing ones.
func (c *clientUpdate) run() error {
	paths := kubeconfigsHere()
	for _, record := range c.records {
		paths = append(paths, record.File)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if err := c.rewrite(path); err != nil {
			return fmt.Errorf("nothing was changed: %s: %w", path, err)
		}
	}
	for _, record := range c.current() {
		if c.present[record.Fingerprint()] || !c.recreates(record) {
			continue
		}
		if err := c.recreate(record); err != nil {
			return fmt.Errorf("nothing was changed: %s: %w", record.File, err)
		}
	}
	return nil
}

// rewrite updates a kubeconfig or a pair of PEM files, unless it is missing or belongs to another cluster.
func (c *clientUpdate) rewrite(path string) error {
	data, _ := c.Out.Read(path) // a file that cannot be read is re-created, and an empty one has nothing to update
	if base, ok := strings.CutSuffix(path, ".crt"); ok {
		key, _ := c.Out.Read(ca.KeyPairAt(base).Key) // likewise
		if found := ca.IssuedIn(path, data); len(found) == 0 || !hasCertificate(c.records, found[0]) {
			return nil
		}
		changed, err := c.resign(path, &data, &key)
		if changed {
			c.putPair(path, data, key)
		}
		return err
	}
	if all := ca.IssuedIn(path, data); len(all) == 1 && hasCertificate(c.records, all[0]) && all[0].Revoked(c.revoked) {
		if c.retrust != nil {
			c.note("skipped %s, whose certificate is revoked", path)
		}
		return nil
	}
	return c.rewriteKubeconfig(path, data, false)
}

func (c *clientUpdate) putPair(path string, cert, key []byte) {
	ca.KeyPairAt(strings.TrimSuffix(path, ".crt")).AddTo(&c.Out, cert, key)
	c.note("copy %s and its key to the client", path)
}

func (c *clientUpdate) rewriteKubeconfig(path string, data []byte, changed bool) error {
	file, err := kubeconfig.Decode(data) // unlike kubeconfig.Parse, it keeps relative paths
	if err != nil {
		c.note("skipped %s, which is not a valid kubeconfig: %v", path, err)
		return nil
	}
	users := c.ownUsers(file)
	if len(users) == 0 && len(file.Contexts) > 0 && path == adminFile {
		c.note("skipped %s, which belongs to another cluster", path)
	}
	var proxied *api.Cluster
	for _, name := range users {
		if user := file.AuthInfos[name]; user != nil {
			resigned, err := c.resign(path, &user.ClientCertificateData, &user.ClientKeyData)
			if err != nil {
				return err
			}
			changed = changed || resigned
		}
		changed = c.setNodes(file, name) || changed
		for _, context := range file.Contexts {
			cluster := file.Clusters[context.Cluster]
			if context.AuthInfo != name || !c.trustsCA(cluster) {
				continue
			}
			if c.retrust != nil {
				cluster.CertificateAuthorityData = c.retrust(cluster.CertificateAuthorityData)
				changed = true
			}
			if c.cluster.NeedsProxyBundle(cluster.Server) {
				proxied = cluster
			}
		}
	}
	for _, name := range users {
		if chain := certificateOf(file, name); len(chain) > 0 {
			kubeconfig.RenameEntries(file, name, chain[0].Subject.CommonName)
		}
	}
	if data, err = clientcmd.Write(*file); err != nil || !changed {
		return err
	}
	c.Out.Put(path, data, 0o600)
	if proxy := (LocalProxy{c.cluster, path}); proxied != nil {
		c.note("copy %s to its client, and update that client's proxy with %s", path, proxy.bundlePath())
		return proxy.AddBundle(&c.Out, proxied.CertificateAuthorityData)
	}
	c.note("copy %s to its client", path)
	return nil
}

// ownUsers returns the user entries that belong to this cluster. A merged file has others too.
func (c *clientUpdate) ownUsers(file *api.Config) (users []string) {
	for _, context := range file.Contexts {
		r := ca.ContextsOf(file, context.AuthInfo)
		r.Chain = certificateOf(file, context.AuthInfo)
		known := len(r.Chain) > 0 && (hasCertificate(c.records, r) || c.present[r.Fingerprint()])
		if known || c.listsOwnNodes(r) {
			users = append(users, context.AuthInfo)
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}

func certificateOf(file *api.Config, user string) []*x509.Certificate {
	if file.AuthInfos[user] == nil {
		return nil
	}
	return ca.CertificatesIn(file.AuthInfos[user].ClientCertificateData)
}

func (c *clientUpdate) trustsCA(cluster *api.Cluster) bool {
	return cluster != nil && !bytes.Equal(ca.WithoutCAs(cluster.CertificateAuthorityData, c.cas), ca.WithoutCAs(cluster.CertificateAuthorityData, nil))
}

// setNodes updates a user's contexts cluster and node-*, and reports whether they have changed. New ones are copies of the context cluster.
func (c *clientUpdate) setNodes(file *api.Config, user string) bool {
	main := file.Contexts["cluster"]
	if main == nil || main.AuthInfo != user || !c.trustsCA(file.Clusters[main.Cluster]) {
		return false
	}
	former := slices.DeleteFunc(ca.ServersIn(file, main.AuthInfo), addedByHand)
	next, _ := ChooseServers(nil, former, c.withUndone(former)) // former is not empty
	if sameAddresses(former, next) {
		return false
	}
	template, contexts := *file.Clusters[main.Cluster], maps.Clone(file.Contexts)
	for _, server := range former {
		delete(file.Clusters, contexts[server.Name].Cluster)
		delete(file.Contexts, server.Name)
	}
	for _, server := range next {
		cluster, context := template, *cmp.Or(contexts[server.Name], main)
		if context.AuthInfo != user { // in a merged file, another cluster has this name
			c.note("did not add %s to a merged kubeconfig, in which another user has the context %s", server.URL, server.Name)
			continue
		}
		cluster.Server, context.Cluster = server.URL, kubeconfig.EntryBeside(main.Cluster, server.Name)
		file.Clusters[context.Cluster], file.Contexts[server.Name] = &cluster, &context
	}
	if file.Contexts[file.CurrentContext] == nil {
		file.Contexts["cluster"].Namespace, file.CurrentContext = cmp.Or(contexts[file.CurrentContext], main).Namespace, "cluster"
	}
	return true
}

// sameAddresses reports whether two lists of contexts lead to the same servers, as after a replacement under the same name.
func sameAddresses(a, b []kubeconfig.Server) bool {
	addresses := func(servers []kubeconfig.Server) (all []string) {
		for _, server := range servers {
			all = append(all, fmt.Sprint(kubeconfig.IsNode(server.Name), server.URL))
		}
		slices.Sort(all)
		return all
	}
	return slices.Equal(addresses(a), addresses(b))
}

// withUndone returns the cluster, in which a server counts as retired if it is a node whose addition was undone by deleting its entry.
func (c *clientUpdate) withUndone(servers []kubeconfig.Server) *Cluster {
	if c.cluster == nil {
		return nil
	}
	all := *c.cluster
	for _, server := range servers {
		if node := (Node{ID: "n" + strings.TrimPrefix(server.Name, "node-"), API: addressOf(server)}); !all.knows(node.ID) && c.Out.Has(c.kept(node, "peer.crt")) {
			all.retired = append(slices.Clip(all.retired), node)
		}
	}
	return &all
}

// resign replaces a certificate and its key if it gets a successor. A certificate is public, so it needs its key as proof.
func (c *clientUpdate) resign(path string, cert, key *[]byte) (changed bool, err error) {
	record := ca.Record{File: path, Chain: ca.CertificatesIn(*cert)}
	if _, err := tls.X509KeyPair(*cert, *key); err != nil || !record.SignedBy(c.cas) {
		return false, nil
	}
	if c.present[record.Fingerprint()] = true; !c.replaces(record) || !c.mayIssue(record) {
		return false, nil
	}
	*cert, *key, err = c.issue(record)
	return err == nil, err
}

// mayIssue reports whether a certificate may get a successor. It asks the nodes, because this copy of the directory may
// be outdated. If none responds, only adminFile is renewed, which the operator needs after the certificates have expired.
func (c *clientUpdate) mayIssue(record ca.Record) bool {
	if record.Revoked(c.revoked) {
		return false
	}
	if record.Revoked(c.onNodes()) {
		c.note("skipped %s, whose certificate is revoked on the nodes; the local revocation list %s is outdated", record.File, c.revokedPath())
		return false
	}
	return c.unconfirmed == nil || c.extends && isAdminFile(record.File, record.Name())
}

func (c *clientUpdate) issue(record ca.Record) (cert, key []byte, err error) {
	next, now := *record.Chain[0], time.Now()
	if c.extends {
		if err := c.checkAuthority(c.by, &next); err != nil {
			return nil, nil, err
		}
		next.NotBefore, next.NotAfter = time.Time{}, now.Add(time.Duration(c.Place.Lifetime(&next, c.by.Cert.NotAfter, now))*ca.Day)
	}
	return c.by.Reissue(&next)
}

// recreate writes a client's missing file with a new key, here or beside --dir, and without replacing another file.
func (c *clientUpdate) recreate(record ca.Record) error {
	if c.by == nil {
		c.noteNotRecreated(record, "that requires the CA's key")
		return nil
	}
	if !c.mayIssue(record) {
		if c.unconfirmed != nil {
			c.noteNotRecreated(record, "no node could confirm that its certificate is not revoked")
		}
		return nil
	}
	cert, key, err := c.issue(record)
	if err != nil {
		return err
	}
	path := c.pathFor(record)
	c.note("the file %s of user %q was missing, so it was re-created as %s; if that user no longer needs access, revoke the user with `leasehold pki revoke --user NAME`", record.File, record.Name(), path)
	if record.Server == "" {
		c.putPair(path, cert, key)
		return nil
	}
	data, err := kubeconfig.EncodeCertificateIn(record.Namespace, c.cluster.recordedServers(record), c.by.PEM, record.Name(), cert, key)
	if err != nil {
		return err
	}
	next := ca.IssuedIn(path, data)[0]
	c.present[next.Fingerprint()] = true
	if err := c.addSuccessor(next, record); err != nil {
		return err
	}
	return c.rewriteKubeconfig(path, data, true)
}

// pathFor returns where a missing file is re-created. A user's only kubeconfig gets the default name if its own is outside
// the working directory.
func (c *clientUpdate) pathFor(record ca.Record) string {
	if c.sharesPath(record) {
		return substitute(record)
	}
	besideDir := relative(filepath.Dir(record.File), filepath.Join(c.Place.Dir, "..")) == "."
	if (filepath.IsLocal(record.File) || besideDir) && !c.Out.Has(record.File) {
		return record.File
	}
	name, err := (&ca.Person{User: record.Name()}).FileName()
	path := name + ".kubeconfig"
	history := historyOf(record, c.records)
	ambiguous := slices.ContainsFunc(c.records, func(other ca.Record) bool {
		return (other.Name() == record.Name() || other.File == path) && !hasCertificate(history, other)
	})
	foreign := !filepath.IsLocal(relative(".", c.Place.Dir)) // the name may be that of another cluster's client
	if err != nil || record.Server == "" || ambiguous || foreign || c.Out.Has(path) {
		return substitute(record)
	}
	return path
}

func (c *clientUpdate) noteNotRecreated(record ca.Record, reason string) {
	c.note("the file %s of user %q is missing, and was not re-created because %s; renew it with `leasehold kubeconfig --force`",
		record.File, record.Name(), reason)
}

// sharesPath reports whether a client in another namespace has a valid file of the same name, which v0.7.0 accepted.
// That client must not get this one's file, so a note names it.
func (c *clientUpdate) sharesPath(record ca.Record) (shared bool) {
	for _, other := range historyOf(record, c.records) {
		if namespaceOf(other) == namespaceOf(record) || !isUnexpired(other) || other.Revoked(c.revoked) {
			continue
		}
		shared = shared || other.File == record.File
		c.note("user %q also had %s for the namespace %q, and only the file for %q is re-created; create the other with `leasehold kubeconfig --out`",
			record.Name(), other.File, namespaceOf(other), namespaceOf(record))
	}
	return shared
}

func isUnexpired(record ca.Record) bool { return time.Now().Before(record.Chain[0].NotAfter) }
