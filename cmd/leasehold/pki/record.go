package pki

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/fsm/durable"
)

// recordDir is the directory, in --dir, with a file FINGERPRINT.json for each client and peer certificate. It has no keys.
const recordDir = "issued"

// issued is the record of one certificate.
type issued struct {
	Time        time.Time `json:"time"`
	File        string    `json:"file"`             // where it was written; stored relative to --dir
	Server      string    `json:"server,omitempty"` // of a kubeconfig's current context
	Namespace   string    `json:"namespace,omitempty"`
	Certificate string    `json:"certificate"` // PEM, with intermediate CAs

	chain []*x509.Certificate
}

func (r issued) name() string        { return r.chain[0].Subject.CommonName }
func (r issued) fingerprint() string { return revocation.Fingerprint(r.chain[0]) }

// kind returns revocation.Node or revocation.User.
func (r issued) kind() string {
	if filepath.Base(r.File) == "peer.crt" && slices.Contains(r.chain[0].ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
		return revocation.Node
	}
	return revocation.User
}

func (r issued) revoked(list *revocation.List) bool {
	if r.kind() == revocation.Node {
		return list.CheckPeer(r.chain) != nil
	}
	return list.CheckClient(r.chain) != nil
}

func (r issued) status(list *revocation.List, removedCAs []byte) string {
	switch {
	case time.Now().After(r.chain[0].NotAfter):
		return "expired"
	case r.revoked(list):
		return "revoked"
	case r.signedBy(removedCAs):
		return "old-ca"
	}
	return "valid"
}

// issuedIn returns the certificates for client authentication in a PEM file or a kubeconfig.
func issuedIn(path string, data []byte) (found []issued) {
	add := func(r issued, text []byte) {
		if r.chain = certificatesIn(text); len(r.chain) == 0 || r.chain[0].IsCA {
			return
		}
		if uses := r.chain[0].ExtKeyUsage; !slices.Equal(uses, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}) {
			r.File, r.Time, r.Certificate = path, r.chain[0].NotBefore.Add(backdated), string(encode(r.chain))
			found = append(found, r)
		}
	}
	if slices.Contains([]string{firstBundle, updateBundle}, filepath.Ext(path)) {
		return nil
	}
	file, err := kubeconfig.Parse(path, data)
	if err != nil {
		add(issued{}, data)
		return found
	}
	var r issued
	if context := file.Contexts[file.CurrentContext]; context != nil && file.Clusters[context.Cluster] != nil {
		r.Server, r.Namespace = file.Clusters[context.Cluster].Server, context.Namespace
	}
	for _, user := range slices.Sorted(maps.Keys(file.AuthInfos)) {
		add(r, file.AuthInfos[user].ClientCertificateData)
	}
	return found
}

// issuedAt is issuedIn for a file, which need not exist.
func issuedAt(path string) []issued {
	data, _ := new(output).read(path)
	return issuedIn(path, data)
}

// writeAndRecord writes all files, and records their certificates and those that they replace. A directory that has none of Leasehold's
// own files gets no record.
func (o *output) writeAndRecord(dir string, stderr io.Writer) error {
	var all []issued
	for _, file := range o.files {
		for _, next := range issuedIn(file.path, file.data) {
			next.Time = time.Now().UTC()
			all = append(append(all, issuedAt(file.path)...), next)
		}
	}
	if err := o.write(); err != nil || !exists(filepath.Join(dir, "peer-ca.crt")) && !exists(filepath.Join(dir, siteFile)) {
		return err
	}
	for _, r := range all {
		if err := r.save(dir); err != nil {
			fmt.Fprintf(stderr, "warning: leasehold pki list will not show the certificate %s: %v\n", r.fingerprint(), err)
		}
	}
	return nil
}

func (r issued) save(dir string) error {
	path := filepath.Join(dir, recordDir, r.fingerprint()+".json")
	if exists(path) {
		return nil
	}
	r.File = relative(dir, r.File)
	data, err := json.MarshalIndent(r, "", "  ")
	if err := errors.Join(err, durable.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return durable.WriteSecret(path, append(data, '\n'))
}

// relative returns the path that leads from a directory to a file.
func relative(dir, file string) string {
	dir, _ = filepath.Abs(dir) // it fails only without a working directory
	file, _ = filepath.Abs(file)
	path, _ := filepath.Rel(dir, file)
	return path
}

// records returns the recorded certificates, oldest first, and any others of this cluster in --dir and in the kubeconfigs here.
func (i *installation) records() ([]issued, error) {
	if !exists(i.place.dir) {
		return nil, fmt.Errorf("%s does not exist; run this command where you ran leasehold init, or specify --dir", i.place.dir)
	}
	all := map[string]issued{}
	names, err := i.out.list(i.place.dir)
	if err != nil {
		return nil, err
	}
	var cas []byte
	for _, name := range names {
		path := filepath.Join(i.place.dir, name)
		switch top, _, _ := strings.Cut(name, "/"); {
		case isHidden(name):
		case top == recordDir && filepath.Ext(name) == ".json":
			r, err := readRecord(path)
			if err != nil {
				return nil, err
			}
			r.File = relative(".", filepath.Join(i.place.dir, r.File))
			all[r.fingerprint()] = r
		case filepath.Base(name) == "ca.crt":
			data, _ := i.out.read(path) // it only selects kubeconfigs
			cas = withCAs(cas, data)
		case top != configDir && filepath.Ext(name) == ".crt":
			addMissing(all, issuedAt(relative(".", path)))
		}
	}
	for _, path := range kubeconfigsHere() {
		addMissing(all, slices.DeleteFunc(issuedAt(path), func(r issued) bool { return !r.signedBy(cas) }))
	}
	return slices.SortedFunc(maps.Values(all), func(a, b issued) int {
		if order := a.Time.Compare(b.Time); order != 0 {
			return order
		}
		return strings.Compare(a.File, b.File)
	}), nil
}

func addMissing(all map[string]issued, found []issued) {
	for _, r := range found {
		if _, known := all[r.fingerprint()]; !known {
			all[r.fingerprint()] = r
		}
	}
}

func (r issued) signedBy(cas []byte) bool {
	return slices.ContainsFunc(certificatesIn(cas), func(ca *x509.Certificate) bool { return r.chain[0].CheckSignatureFrom(ca) == nil })
}

func readRecord(path string) (r issued, err error) {
	data, err := smallfile.Read(path)
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(data, &r)
	if r.chain = certificatesIn([]byte(r.Certificate)); err != nil || len(r.chain) == 0 {
		return r, fmt.Errorf("%s is corrupt; restore it from a backup, or delete it", path)
	}
	return r, nil
}

func kubeconfigsHere() (names []string) {
	entries, _ := os.ReadDir(".") // they only add to the record
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".kubeconfig" {
			names = append(names, entry.Name())
		}
	}
	return names
}
