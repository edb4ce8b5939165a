package ca

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// Record is the record of one certificate.
type Record struct {
	Time        time.Time `json:"time"`
	File        string    `json:"file"`             // where it was written; stored relative to --dir
	Server      string    `json:"server,omitempty"` // of the user's first context; see ServersIn
	Namespace   string    `json:"namespace,omitempty"`
	Certificate string    `json:"certificate"` // PEM, with intermediate CAs
	// Nodes has the servers of the contexts node-*, by name. v0.6.0 did not record them.
	Nodes map[string]string `json:"nodes,omitempty"`
	// Replaces is the fingerprint of the certificate that this one has renewed. v0.7.0 did not record it.
	Replaces string `json:"replaces,omitempty"`

	Chain []*x509.Certificate `json:"-"`
}

func (r Record) Name() string        { return r.Chain[0].Subject.CommonName }
func (r Record) Groups() []string    { return r.Chain[0].Subject.Organization }
func (r Record) Fingerprint() string { return revocation.Fingerprint(r.Chain[0]) }

// Kind returns revocation.Node or revocation.User.
func (r Record) Kind() string {
	if filepath.Base(r.File) == "peer.crt" && slices.Contains(r.Chain[0].ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
		return revocation.Node
	}
	return revocation.User
}

func (r Record) Revoked(list *revocation.List) bool {
	if r.Kind() == revocation.Node {
		return list.CheckPeer(r.Chain) != nil
	}
	return list.CheckClient(r.Chain) != nil
}

func (r Record) Status(list *revocation.List, removedCAs []byte) string {
	switch {
	case time.Now().After(r.Chain[0].NotAfter):
		return "expired"
	case r.Revoked(list):
		return "revoked"
	case r.SignedBy(removedCAs):
		return "old-ca"
	}
	return "valid"
}

// IssuedIn returns the certificates for client authentication in a PEM file or a kubeconfig.
func IssuedIn(path string, data []byte) (found []Record) {
	add := func(r Record, text []byte) {
		if r.Chain = CertificatesIn(text); len(r.Chain) == 0 || r.Chain[0].IsCA {
			return
		}
		if uses := r.Chain[0].ExtKeyUsage; !slices.Equal(uses, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}) {
			r.File, r.Time, r.Certificate = path, r.Chain[0].NotBefore.Add(Backdated), string(Encode(r.Chain))
			found = append(found, r)
		}
	}
	if slices.Contains([]string{".tar", ".bundle"}, filepath.Ext(path)) { // a bundle
		return nil
	}
	file, err := kubeconfig.Parse(path, data)
	if err != nil {
		add(Record{}, data)
		return found
	}
	for _, user := range slices.Sorted(maps.Keys(file.AuthInfos)) {
		add(ContextsOf(file, user), file.AuthInfos[user].ClientCertificateData)
	}
	return found
}

// ContextsOf returns a record with only the servers and the namespace of a kubeconfig's user entry.
func ContextsOf(file *api.Config, user string) Record {
	r := Record{Nodes: map[string]string{}}
	for i, server := range ServersIn(file, user) {
		if i == 0 {
			r.Server, r.Namespace = server.URL, file.Contexts[server.Name].Namespace
		}
		if kubeconfig.IsNode(server.Name) {
			r.Nodes[server.Name] = server.URL
		}
	}
	return r
}

// IssuedAt is IssuedIn for a file, which need not exist.
func IssuedAt(path string) []Record {
	data, _ := new(fileset.Set).Read(path)
	return IssuedIn(path, data)
}

func (r Record) SignedBy(cas []byte) bool {
	return slices.ContainsFunc(CertificatesIn(cas), func(authority *x509.Certificate) bool { return r.Chain[0].CheckSignatureFrom(authority) == nil })
}

func ReadRecord(path string) (r Record, err error) {
	data, err := smallfile.Read(path)
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(data, &r)
	if r.Chain = CertificatesIn([]byte(r.Certificate)); err != nil || len(r.Chain) == 0 {
		return r, fmt.Errorf("the certificate record %s is corrupt; restore it from a backup, or delete it", path)
	}
	return r, nil
}
